"""Processes for the checks of buckets: a store, a proxy with faults in front of it, and nodes of Ottla."""

import collections
import contextlib
import http.client
import http.server
import os
import pathlib
import random
import socket
import subprocess
import threading
import time
import urllib.request

from services import FOREIGN_VARIABLES, SERVICES, account_sas

HERE = pathlib.Path(__file__).resolve().parent
OTTLA = os.environ.get("OTTLA_BINARY", HERE.parents[1] / "target/release/ottla")
LAUNCH = [HERE.parents[1] / "target/debug/xtask", "launch", "ottla", f"--binary={OTTLA}", "--dir=.", "--custom-storage"]
# Below the ports that the system gives to outgoing connections: a node leaves its port unbound while it replays.
PORTS = iter(random.sample(range(20_000, 30_000), 1000))


def wait_until(condition, what, seconds=60):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.01)
    return result


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def free_port():
    return next(port for port in PORTS if not listens(port))


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def relay(self):
        proxy, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        proxy.requests[self.command] += 1
        fault = random.choice(["503", "409", "lost", "twice", "slow"]) if random.random() < proxy.fault_rate else None
        if proxy.is_down or fault == "503":
            return self.reply(503)
        if fault == "409" and ("If-None-Match" in self.headers or "x-goog-if-generation-match" in self.headers):
            return self.reply(409)
        if proxy.changes_bodies and self.command == "PUT":
            body = body[::-1]
        time.sleep(0.4 if fault == "slow" else proxy.delay)
        for _ in range(2 if fault == "twice" and self.command == "PUT" else 1):
            with proxy.lock, contextlib.closing(http.client.HTTPConnection("127.0.0.1", proxy.store_port)) as store:
                store.request(self.command, self.path, body, dict(self.headers))
                response = store.getresponse()
                content = response.read()
        if fault == "lost":
            self.close_connection = True
        elif response.status in (409, 412) and proxy.hides_conflicts:
            self.reply(200, {"ETag": '"0"'})
        else:
            headers = [*response.getheaders(), *proxy.extra_headers.items()]
            self.reply(response.status, {name.lower(): value for name, value in headers}, content)

    def reply(self, status, headers=(), content=b""):
        self.send_response_only(status)
        for name, value in dict(headers).items():
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", len(content))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = relay


class Proxy(http.server.ThreadingHTTPServer):
    request_queue_size = 256
    lock = contextlib.nullcontext()
    fault_rate, delay, is_down, hides_conflicts, extra_headers = 0, 0, False, False, {}
    changes_bodies = False

    def __init__(self, store_port, tls=None):
        super().__init__(("127.0.0.1", 0), Relay)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.store_port, self.requests = store_port, collections.Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        """Killed nodes and hedged requests close connections at any time."""


class World(contextlib.ExitStack):
    """A store with the empty bucket `events`. Leaving the context kills all processes."""

    def __init__(self, store, folder):
        super().__init__()
        self.store, self.folder, port = store, folder, free_port()
        self.proxy = Proxy(port)
        self.service = SERVICES[store]
        self.url = f"{self.service.scheme}://events/shop"
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith(FOREIGN_VARIABLES)}
        self.environment |= self.service.credentials | self.service.endpoint(f"http://127.0.0.1:{self.proxy.server_port}")
        self.environment["NO_PROXY"] = "127.0.0.1"
        subprocess.run([HERE / "store", store], check=True)
        self.spawn(folder / "store.out", HERE / "store", store, port, folder / "store")
        wait_until(lambda: listens(port), f"{store} listens")
        if store == "moto":
            # moto checks If-None-Match and writes in two steps. Without this lock it sometimes fails the probe.
            self.proxy.lock = threading.Lock()
            urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}/events", method="PUT"))
        if store == "azurite":
            container = f"http://127.0.0.1:{port}/ottla/events?restype=container&{account_sas()}"
            urllib.request.urlopen(urllib.request.Request(container, method="PUT"))

    def spawn(self, log, *words):
        with open(log, "a") as out:
            process = subprocess.Popen(map(str, words), env=self.environment, cwd=self.folder, stdout=out, stderr=out)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def ottla(self, command, stdin="", fails=False, **variables):
        """Returns standard output, or standard error of a command that has to fail."""
        options = {"env": self.environment | variables, "cwd": self.folder, "text": True, "timeout": 180}
        done = subprocess.run([OTTLA, *command.split()], input=stdin, capture_output=True, **options)
        assert (done.returncode != 0) == fails, f"ottla {command}: {done.stderr}"
        return done.stderr if fails else done.stdout


class Node:
    # In a cluster with zones, a client with this id uses only this node.
    client_id = "test"

    def __init__(self, world, flags):
        self.world, self.flags, self.port, self.http = world, flags, free_port(), free_port()
        self.address, self.log = f"127.0.0.1:{self.port}", world.folder / f"node-{self.port}.log"
        self.start()

    def start(self):
        addresses = ["--port", self.port, "--", "--http", f"127.0.0.1:{self.http}"]
        self.log_start = self.log.stat().st_size if self.log.exists() else 0
        self.process = self.world.spawn(self.log, *LAUNCH, *addresses, *self.flags.split())

    def role(self):
        """The line with which the process has announced its present role, or an empty text."""
        assert self.process.poll() is None, "a node has ended"
        _, found, rest = self.log.read_bytes()[self.log_start :].decode().rpartition("Ottla serves")
        return rest.partition("\n")[0] if found and "the role of this node has ended" not in rest else ""

    def leads(self):
        role = self.role()
        return bool(role) and "a replica of" not in role

    def is_replica(self):
        return "a replica of" in self.role()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def page(self, path):
        return urllib.request.urlopen(f"http://127.0.0.1:{self.http}{path}").read().decode()

    def metric(self, name):
        lines = self.page("/metrics").splitlines()
        values = [float(line.split()[-1]) for line in lines if line.startswith((f"{name} ", f"{name}{{"))]
        assert values, f"no metric {name}"
        return sum(values)


def start_cluster(world, flags, count=3):
    """Returns the nodes when all serve, the leader first. Each node has its own zone."""
    nodes = []
    for zone in "abc"[:count]:
        nodes.append(node := Node(world, f"{flags} --zone {zone}"))
        node.client_id = f"test,zone={zone}"
        wait_until(node.role, "the node serves")
    return nodes


def leader_of(*nodes):
    return wait_until(lambda: next((node for node in nodes if node.leads()), None), "a node leads")
