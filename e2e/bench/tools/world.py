"""Brokers with data, and the measurement of a program."""

import contextlib
import json
import os
import shlex
import shutil
import subprocess
import sys
import threading
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import frames
from harness.processes import free_port, listens

HERE = Path(__file__).resolve().parent
FOLDER = HERE.parents[2] / "target/bench/tools"
OTTLA = os.environ["OTTLA_BINARY"]
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
ROUNDS = 3
LIMIT_SECONDS = 90
IDS_PER_TOPIC = 400_000 / 3_000
GROUPS_OF_WIDE_TOPIC = 30
TOPICS_PER_GROUP = 10


@dataclass(frozen=True)
class Cost:
    seconds: float
    cpu_seconds: float
    peak_megabytes: float


def measure(words: list[str], stdin: Path | None = None, rounds: int = ROUNDS) -> Cost:
    """The least times and the most memory of several runs."""
    costs = []
    for _ in range(rounds):
        with open(stdin or os.devnull) as source, (FOLDER / "stderr").open("w") as errors:
            begun = time.monotonic()
            process = subprocess.Popen(words, stdin=source, stdout=subprocess.DEVNULL, stderr=errors)
            watchdog = threading.Timer(LIMIT_SECONDS, process.kill)
            watchdog.start()
            _, status, usage = os.wait4(process.pid, 0)
            watchdog.cancel()
        assert status == 0, f"{shlex.join(words)[:200]}: {(FOLDER / 'stderr').read_text()}"
        costs.append((time.monotonic() - begun, usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e6))
    seconds, cpu_seconds, peaks = zip(*costs, strict=True)
    print(f"{min(seconds):6.2f} s  {shlex.join(words)[-100:]}", file=sys.stderr, flush=True)
    return Cost(min(seconds), min(cpu_seconds), max(peaks))


def subject(topic: str) -> dict[str, str]:
    schema = {"type": "record", "name": f"Of_{topic.replace('-', '_')}", "fields": [{"name": "total", "type": "long"}]}
    return {"subject": f"{topic}-value", "type": "avro", "schema": json.dumps(schema)}


class World(contextlib.ExitStack):
    """One broker, by default in memory. Leaving the context ends its processes."""

    def __init__(self, distance_ms: int = 0, store_distance_ms: int | None = None, flags: tuple[str, ...] = ("--memory",)) -> None:
        super().__init__()
        shutil.rmtree(FOLDER, ignore_errors=True)
        FOLDER.mkdir(parents=True)
        self.distance_ms, self.store_distance_ms, self.flags = distance_ms, store_distance_ms, flags
        self.port, self.http, self.far_listener, self.far_port, self.far_http = (free_port() for _ in range(5))

    def __enter__(self) -> "World":
        with contextlib.ExitStack() as cleanup:
            cleanup.push(self)
            self.start()
            cleanup.pop_all()
        return self

    def start(self) -> None:
        settings = [
            f"listeners=NEAR://127.0.0.1:{self.port},FAR://127.0.0.1:{self.far_listener}",
            f"advertised.listeners=NEAR://127.0.0.1:{self.port},FAR://127.0.0.1:{self.far_port}",
            "listener.security.protocol.map=NEAR:PLAINTEXT,FAR:PLAINTEXT",
        ]
        storage, environment = list(self.flags), {}
        if self.store_distance_ms is not None:
            store, endpoint = free_port(), free_port()
            script = HERE.parents[1] / "bucket/store"
            subprocess.run([script, "versitygw"], check=True)
            self.spawn(store, [script, "versitygw", store, FOLDER / "store"])
            self.relay(endpoint, store, self.store_distance_ms)
            storage = ["--bucket=s3://events/bench", f"--bucket-endpoint=http://127.0.0.1:{endpoint}"]
            environment = {"AWS_ACCESS_KEY_ID": "ottla", "AWS_SECRET_ACCESS_KEY": "ottla-secret"}
        flags = [*storage, f"--http=127.0.0.1:{self.http}", *(f"--set={setting}" for setting in settings)]
        self.broker = self.spawn(self.port, [OTTLA, "serve", *flags], environment)
        self.relay(self.far_port, self.far_listener, self.distance_ms)
        self.relay(self.far_http, self.http, self.distance_ms)
        self.run("topic list")

    def spawn(self, port: int, words: list[Any], environment: dict[str, str] | None = None) -> subprocess.Popen[bytes]:
        with (FOLDER / "servers.log").open("a") as log:
            process = subprocess.Popen([str(word) for word in words], env=environment, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        deadline = time.monotonic() + 60
        while not listens(port):
            assert process.poll() is None and time.monotonic() < deadline, f"see {log.name}"
            time.sleep(0.02)
        return process

    def relay(self, port: int, target: int, round_trip_ms: int) -> None:
        self.spawn(port, [sys.executable, HERE / "relay.py", port, target, round_trip_ms])

    def address(self, is_far: bool = False) -> str:
        return f"127.0.0.1:{self.far_port if is_far else self.port}"

    def command(self, line: str, is_far: bool = False) -> list[str]:
        console = f"127.0.0.1:{self.far_http if is_far else self.http}"
        words = shlex.split(line.replace("CONSOLE", console))
        return ["env", f"OTTLA_HTTP={console}", f"OTTLA_BOOTSTRAP_SERVER={self.address(is_far)}", OTTLA, *words]

    def apply(self, declarations: dict[str, list[Any]]) -> None:
        (FOLDER / "declarations.yaml").write_text(json.dumps(declarations))
        self.run(f"apply {FOLDER / 'declarations.yaml'}")

    def run(self, line: str, text: str = "") -> str:
        return subprocess.run(self.command(line), input=text, text=True, check=True, stdout=subprocess.PIPE).stdout

    def page(self, path: str, is_far: bool = False) -> bytes:
        body: bytes = HTTP.open(f"http://127.0.0.1:{self.far_http if is_far else self.http}{path}", timeout=120).read()
        return body

    def broker_cpu_seconds(self) -> float:
        threads = Path(f"/proc/{self.broker.pid}/task").iterdir()
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e9

    def populate(self, size: int) -> None:
        """Adds `size` topics with two records each and as many groups and subjects, and the topic `wide` with as many partitions."""
        topics = [f"t{number}" for number in range(size)]
        ids = round(size * IDS_PER_TOPIC)
        self.run(f"topic create {' '.join(topics)} probe -p 1")
        self.run(f"topic create wide -p {size}")
        records = frames.batch(b'{"total": 7}', int(time.time() * 1000))
        connection = frames.Connection(self.port)
        connection.send(frames.produce(topic, 0, records) for topic in 2 * topics)
        connection.send(frames.produce("wide", partition, records) for partition in 2 * [*range(size)])
        for number in range(size):
            own = [topics[(number + step) % size] for step in range(TOPICS_PER_GROUP)]
            connection.send([frames.commit(f"g{number}", own + ["wide"] * (number < GROUPS_OF_WIDE_TOPIC))])
        connection.send([frames.commit("all", topics)])
        connection.send(frames.init_producer(f"id-{number}") for number in range(ids))
        self.apply({"schemas": [subject(topic) for topic in topics]})
        totals = json.loads(self.page("/api/v1/"))["state"]
        assert (totals["records"], totals["groups"], totals["transactional_ids"]) == (4 * size, size + 1, ids), totals

    def populate_access(self, size: int) -> None:
        """Adds `size` users, each with a quota and the ACLs of a consumer."""
        names = [f"user{number}" for number in range(size)]
        (FOLDER / "password").write_text("secret")
        self.apply({
            "users": [{"name": name, "password_file": "password"} for name in names],
            "acls": [{"principal": f"User:{name}", "consumer": True, "topics": [name], "groups": [name]} for name in names],
            "quotas": [{"user": name, "limits": {"consumer_byte_rate": "10MiB"}} for name in names],
        })
