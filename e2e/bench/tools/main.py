"""Times the commands and the console, and prints a table for each part. A figure that misses its goal is bold."""

import json
import multiprocessing
import random
import shlex
import sys
import time
from collections.abc import Callable, Iterable
from multiprocessing.connection import Connection

import frames
from harness.packages import KAFKA_VERSION, SLF4J_1_BINDING, java, maven
from world import FOLDER, OTTLA, ROUNDS, Cost, World, measure, subject

SIZES = [300, 3_000]
MAX_GROWTH = 15
TURNS = 5
# Each command, and the class below org.apache.kafka.tools that does the same, with its arguments.
GROUPS_TOOL = "consumer.group.ConsumerGroupCommand"
COMMANDS = {
    "topic list": "TopicCommand --list",
    "topic describe": "TopicCommand --describe",
    "topic describe wide": "TopicCommand --describe --topic wide",
    "topic offsets --regex t.*": "GetOffsetShell --topic t.*",
    "topic offsets --regex t.* --at -1h": "GetOffsetShell --topic t.* --time 1000000000000",
    "consume --regex t.* -e": "consumer.ConsoleConsumer --include t.* --from-beginning --max-messages 600",
    "consume --regex t.* -n 1 -e": None,
    "consume wide -e": "consumer.ConsoleConsumer --topic wide --from-beginning --max-messages 600",
    "group list": f"{GROUPS_TOOL} --describe --all-groups",
    "group describe all": f"{GROUPS_TOOL} --describe --group all",
    "group offsets all": f"{GROUPS_TOOL} --describe --offsets --group all",
    "group reset all --all-topics --to earliest --dry-run": f"{GROUPS_TOOL} --reset-offsets --group all --all-topics --to-earliest --dry-run",
    "group config": None,
    "txn list": "TransactionsCommand list",
    "txn find-hanging": "TransactionsCommand find-hanging --broker-id 1",
    "cluster describe": "ClusterTool list-endpoints",
    "cluster log-dirs": "LogDirsCommand --describe",
    "top --once --interval 100ms": None,
    "doctor --http CONSOLE": None,
    "topic describe t0": "TopicCommand --describe --topic t0",
    "txn describe id-0": "TransactionsCommand describe --transactional-id id-0",
    "txn producers wide": None,
    "cluster nodes": None,
    "cluster connections --http CONSOLE": None,
    "cluster config": "ConfigCommand --describe --broker 1",
    "outbox list": None,
    "health": None,
    "schema list": None,
    "schema show t0-value": None,
    "export yaml": None,
    f"apply {FOLDER / 'declarations.yaml'} --dry-run": None,
}
ACCESS_COMMANDS = {
    "user list": "ConfigCommand --describe --entity-type users",
    "quota list": "ConfigCommand --describe --entity-type users",
    "acl list": "AclCommand --list",
    "acl explain --principal User:user0 --operation read --topic user0": None,
}
AUTHORIZER = ("--set=authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set=super.users=User:ANONYMOUS")
PAGES = [
    "/", "/topics", "/topics/t0", "/topics/wide", "/topics/wide/config", "/topics/wide/messages", "/topics/wide/0",
    "/topics/wide/messages?value=absent", "/topics/wide/export?format=xlsx", "/groups", "/groups?sort=lag", "/group?id=g0",
    "/group?id=all", "/group-configs", "/transactions", "/transactions?q=99", "/transaction?id=id-0", "/findings", "/history",
    "/schemas", "/schema?subject=t0-value", "/topics/t0/0/0", "/log-levels", "/config", "/users", "/acls", "/quotas", "/connections", "/clients", "/nodes", "/outboxes", "/frames",
    "/actions/reset-offsets?group=all", "/actions/delete-topic?topic=wide", "/api/v1/groups", "/api/v1/transactions", "/metrics",
]


def table(title: str, columns: list[str], rows: Iterable[list[str]]) -> None:
    print(f"\n## {title}\n\n| {' | '.join(columns)} |\n|{' --- |' * len(columns)}", flush=True)
    for row in rows:
        print(f"| {' | '.join(row)} |", flush=True)


def judged(value: float, goal: float, digits: int = 2) -> str:
    text = f"{value:.{digits}f}"
    return text if value <= goal else f"**{text}**"


def commands() -> None:
    reading("Reading commands", COMMANDS, World.populate, ())


def access() -> None:
    reading("Users, ACLs and quotas", ACCESS_COMMANDS, World.populate_access, AUTHORIZER)


def reading(title: str, tools: dict[str, str | None], populate: Callable[[World, int], None], flags: tuple[str, ...]) -> None:
    class_path = maven("kafka-tools", [f"org.apache.kafka:kafka-tools:{KAFKA_VERSION}", SLF4J_1_BINDING])
    near: dict[str, list[Cost]] = {line: [] for line in tools}
    far: dict[str, list[str]] = {}
    for size in SIZES:
        with World(distance_ms=10, flags=("--memory", *flags)) as world:
            populate(world, size)
            for line in tools:
                near[line].append(measure(world.command(line)))
            for line, tool in tools.items() if size == SIZES[0] else []:
                seconds = measure(world.command(line, is_far=True)).seconds
                far[line] = [judged(seconds, 1), "", ""]
                if tool:
                    name, *arguments = shlex.split(tool)
                    address = ["--bootstrap-server", world.address(is_far=True)]
                    arguments = arguments + address if name == "ClusterTool" else address + arguments
                    peer = measure(java(class_path, f"org.apache.kafka.tools.{name}", *arguments), rounds=1).seconds
                    far[line][1:] = [f"{peer:.1f}", judged(seconds / peer, 0.5)]
    rows = (
        [f"`{line.replace(f'{FOLDER}/', '')}`", *far[line], f"{usual.cpu_seconds:.3f}", judged(large.cpu_seconds / usual.cpu_seconds, MAX_GROWTH, 1)]
        for line, (usual, large) in near.items()
    )
    table(title, ["command", "s at 10 ms", "Kafka's tool", "ratio", "CPU s", "CPU at ten times the size"], rows)


def probe(port: int, pipe: Connection) -> None:
    """Produces every millisecond. Each message on the pipe is answered with the longest wait since the last one."""
    connection = frames.Connection(port)
    request = [frames.produce("probe", 0, frames.batch(b"x", int(time.time() * 1000)))]
    longest = 0.0
    while True:
        begun = time.monotonic()
        connection.send(request)
        longest = max(longest, time.monotonic() - begun)
        if pipe.poll(0.001):
            pipe.recv()
            pipe.send(longest)
            longest = 0.0


def page_costs(worlds: list[World], path: str) -> list[tuple[float, float]]:
    """For each broker, the least seconds and the least CPU seconds. They take turns, because a machine's speed varies."""

    def load(world: World) -> tuple[float, float]:
        begun, cpu = time.monotonic(), world.broker_cpu_seconds()
        world.page(path)
        return time.monotonic() - begun, world.broker_cpu_seconds() - cpu

    rounds = [[load(world) for world in worlds] for _ in range(TURNS)]
    return [(min(seconds for seconds, _ in own), min(cpu for _, cpu in own if cpu > 0)) for own in zip(*rounds, strict=True)]


def far_seconds(world: World, path: str) -> float:
    begun = time.monotonic()
    world.page(path, is_far=True)
    return time.monotonic() - begun


def acknowledgement_delays(world: World) -> dict[str, float]:
    """For each page, the median of several loads, each with its longest wait."""
    pipe, other_end = multiprocessing.Pipe()
    prober = multiprocessing.Process(target=probe, args=(world.port, other_end), daemon=True)
    prober.start()
    world.callback(prober.kill)

    def longest_wait() -> float:
        pipe.send(None)
        return float(pipe.recv())

    def delay(path: str) -> float:
        longest_wait()
        world.page(path)
        return longest_wait()

    return {path: sorted(delay(path) for _ in range(5))[2] for path in PAGES}


def pages() -> None:
    worlds = [World(distance_ms=10) for _ in SIZES]
    with worlds[0], worlds[1]:
        for world, size in zip(worlds, SIZES, strict=True):
            world.populate(size)
        costs = {path: page_costs(worlds, path) for path in PAGES}
        far = {path: far_seconds(worlds[0], path) for path in PAGES}
        delays = acknowledgement_delays(worlds[-1])
    rows = (
        [
            f"`{path}`",
            *(f"{seconds * 1000:.0f}" for seconds in [usual[0], far[path], large[0]]),
            judged(large[1] / usual[1], MAX_GROWTH, 1),
            judged(delays[path] * 1000, 25, 0),
        ]
        for path, (usual, large) in costs.items()
    )
    table("Pages", ["page", "ms", "ms at 10 ms", "ms at ten times the size", "its CPU", "its delay of an acknowledgement, ms"], rows)


def order(number: int, source: random.Random) -> str:
    words = " ".join(source.choices(["ink", "paper", "stamps", "envelopes", "twine", "wax", "labels"], k=16))
    return json.dumps({"order": number, "customer": {"id": f"c-{source.getrandbits(20)}"}, "total": source.random() * 2000, "note": words})


def records() -> None:
    costs: dict[str, list[Cost]] = {}
    for count in [100_000, 1_000_000]:
        with World() as world:
            lines = FOLDER / "orders.jsonl"
            source = random.Random(count)
            with lines.open("w") as file:
                file.writelines(f"{order(number, source)}\n" for number in range(count))
            world.run("topic create orders -p 4")
            measure(world.command("produce orders"), lines, rounds=1)
            kcat = ["kcat", "-b", world.address()]
            programs = [
                ("consume", world.command("consume orders -e"), None),
                ("kcat -C", [*kcat, "-C", "-e", "-q", "-t", "orders"], None),
                ("consume --grep", world.command("consume orders -e --grep c-4164"), None),
                ("consume --where", world.command("consume orders -e --where total>1999"), None),
                ("consume -o json", world.command("consume orders -e -o json"), None),
                ("kcat -C -J", [*kcat, "-C", "-e", "-q", "-J", "-t", "orders"], None),
                ("produce", world.command("produce sink"), lines),
                ("kcat -P", [*kcat, "-P", "-t", "sink"], lines),
            ]
            turns: dict[str, list[Cost]] = {}
            for name, words, stdin in programs * ROUNDS:
                world.run("topic create sink -p 4")
                turns.setdefault(name, []).append(measure(words, stdin, rounds=1))
                world.run("topic delete sink")
            for name, own in turns.items():
                costs.setdefault(name, []).append(min(own, key=lambda cost: cost.cpu_seconds))
    peers = {"consume": ("kcat -C", 1.2), "produce": ("kcat -P", 1.2), "consume -o json": ("kcat -C -J", 1.2), "consume --grep": ("consume", 4)}
    rows = []
    for name, (usual, large) in costs.items():
        peer, goal = peers.get(name, ("", 0))
        ratio = f"{judged(large.cpu_seconds / costs[peer][1].cpu_seconds, goal)} of `{peer}`" if peer else ""
        growth = judged(large.cpu_seconds / usual.cpu_seconds, MAX_GROWTH, 1)
        rows.append([f"`{name}`", f"{large.cpu_seconds:.2f}", growth, ratio, judged(large.peak_megabytes, 128, 0)])
    table("A million records", ["command", "CPU s", "relative to a tenth", "relative to its peer", "MB"], rows)


def storage() -> None:
    lines = {
        "erase": "erase orders --key 7 --dry-run",
        "backup": "backup {0}/backup --data {0}/data",
        "restore": "restore {0}/backup {0}/restored",
        "log verify": "log verify {0}/restored",
        "log dump": "log dump {0}/restored",
        "log salvage": "log salvage {0}/restored --to {0}/salvaged",
    }
    costs: dict[str, list[Cost]] = {name: [] for name in lines}
    for count in [100_000, 1_000_000]:
        with World(flags=(f"--data={FOLDER / 'data'}",)) as world:
            source = random.Random(count)
            world.run("topic create orders -p 4 -c cleanup.policy=compact")
            world.run("produce orders -K :", "".join(f"{number}:{order(number, source)}\n" for number in range(count)))
            for name, line in lines.items():
                costs[name].append(measure(world.command(line.format(FOLDER)), rounds=1))
    rows = (
        [f"`{name}`", f"{large.seconds:.2f}", f"{large.cpu_seconds:.2f}", judged(large.cpu_seconds / usual.cpu_seconds, MAX_GROWTH, 1)]
        for name, (usual, large) in costs.items()
    )
    table("A data directory with a million records", ["command", "s", "CPU s", "relative to a tenth"], rows)


def change_seconds(world: World, prefix: str, count: int) -> dict[str, float]:
    names = [f"{prefix}{number}" for number in range(count)]
    seconds = {}

    def time_once(name: str, arguments: str, lines: Iterable[object] = ()) -> None:
        stdin = FOLDER / "input"
        stdin.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
        seconds[name] = measure(world.command(f"{name} {arguments}"), stdin, rounds=1).seconds

    def letter(partition: int, topic: str) -> object:
        headers = [["__connect.errors.topic", topic], ["__connect.errors.partition", "0"]]
        return {"partition": partition, "value": "x", "headers": headers}

    time_once("topic create", f"{' '.join(names)} -p 1")
    time_once("topic alter", f"{' '.join(names)} -c retention.ms=30d")
    world.run(f"topic create {prefix}-letters -p {count}")
    time_once("produce", f"{prefix}-letters -i json --keep-partitions", (letter(*pair) for pair in enumerate(names)))
    time_once("redrive", f"{prefix}-letters")
    time_once("group reset", f"{prefix} --create -t {','.join(names)} --to end")
    time_once("topic delete-records", f"{' '.join(names)} --before end")
    time_once("topic delete", " ".join(names))
    time_once("apply", str(FOLDER / "input"), [{"topics": [{"name": name, "partitions": 1} for name in names]}])
    seconds["apply of topics"] = seconds.pop("apply")
    time_once("apply", str(FOLDER / "input"), [{"schemas": [subject(name) for name in names]}])
    seconds["apply of subjects"] = seconds.pop("apply")
    return seconds


def changes() -> None:
    with World(store_distance_ms=50) as world:
        ones = [change_seconds(world, f"one{number}-", 1) for number in range(ROUNDS)]
        hundreds = [change_seconds(world, f"many{number}-", 100) for number in range(ROUNDS)]
    rows = []
    for name in ones[0]:
        one, hundred = (min(seconds[name] for seconds in rounds) for rounds in [ones, hundreds])
        rows.append([f"`{name}`", f"{one:.2f}", f"{hundred:.2f}", judged(hundred / one, 5, 1)])
    table("Changes on a bucket at 50 ms", ["command", "s for one item", "s for 100", "ratio"], rows)


if __name__ == "__main__":
    parts = {part.__name__: part for part in [commands, access, pages, records, storage, changes]}
    print(f"# {OTTLA}")
    for part in [parts[name] for name in sys.argv[1:] or parts]:
        part()
