"""Starts an old version of Apache Kafka with ZooKeeper, and a relay that makes it seem far away."""

import queue
import socket
import socketserver
import threading
import time
from contextlib import suppress
from dataclasses import dataclass

from harness.packages import empty_folder, java, maven
from harness.processes import Process, free_port, listens, write_properties
from harness.run import Broker, Run

ROUND_TRIP_SECONDS = 0.02
USER = "topic-reader"
PASSWORD = "reader-secret"
OFFSETS_RETENTION_MINUTES = 90 * 24 * 60
SETTINGS = {
    "broker.id": 1,
    "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
    "super.users": "User:ANONYMOUS",
    "auto.create.topics.enable": "false",
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.backoff.ms": 200,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "offsets.retention.minutes": OFFSETS_RETENTION_MINUTES,
    "offsets.topic.num.partitions": 3,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "zookeeper.connection.timeout.ms": 120_000,
    "zookeeper.session.timeout.ms": 120_000,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,DISTANT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
    "listener.name.login.sasl.enabled.mechanisms": "PLAIN",
    "listener.name.login.plain.sasl.jaas.config":
        f'org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}="{PASSWORD}";',
}


@dataclass
class OldKafka:
    broker: Broker
    zookeeper: Process
    # The arguments of an import through the relay, and of one as USER.
    distant: list[str]
    login: list[str]

    def stop(self) -> None:
        self.broker.process.kill()
        self.zookeeper.kill()


class DelayedConnection(socketserver.BaseRequestHandler):
    """Delays each request by a round trip. Requests that are in flight together wait together."""

    server: "Relay"

    def handle(self) -> None:
        requests: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
        with socket.create_connection(("127.0.0.1", self.server.broker_port)) as broker, suppress(OSError):
            for each in [broker, self.request]:
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward_requests, args=[requests, broker], daemon=True).start()
            threading.Thread(target=self.forward_responses, args=[broker], daemon=True).start()
            try:
                while data := self.request.recv(1 << 16):
                    requests.put((time.monotonic() + ROUND_TRIP_SECONDS, data))
            finally:
                requests.put((0, b""))

    def forward_requests(self, requests: queue.SimpleQueue[tuple[float, bytes]], broker: socket.socket) -> None:
        with suppress(OSError):
            for due, data in iter(requests.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                broker.sendall(data)

    def forward_responses(self, broker: socket.socket) -> None:
        with suppress(OSError):
            while data := broker.recv(1 << 16):
                self.request.sendall(data)


class Relay(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, run: Run, broker_port: int) -> None:
        super().__init__(("127.0.0.1", 0), DelayedConnection)
        self.broker_port = broker_port
        self.address = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()
        run.enter_context(self)
        run.callback(self.shutdown)


def start_zookeeper(run: Run, name: str, class_path: str, port: int) -> Process:
    settings = write_properties(run.folder / f"{name}.properties", {
        "dataDir": empty_folder(run.folder / name),
        "clientPortAddress": "127.0.0.1",
        "clientPort": port,
        "admin.enableServer": "false",
        "maxSessionTimeout": 120_000,
        "forceSync": "no",
    })
    process: Process = run.start(name, java(class_path, "-Xmx128m", "org.apache.zookeeper.server.ZooKeeperServerMain", settings))
    run.wait_for(f"{name} listens", lambda: listens(port))
    return process


def start(run: Run, version: str) -> OldKafka:
    name = f"kafka-{version}"
    class_path = maven(name, [f"org.apache.kafka:kafka_2.13:{version}", "org.slf4j:slf4j-simple:1.7.36"])
    zookeeper_port, port, distant, login = (free_port() for _ in range(4))
    zookeeper = start_zookeeper(run, f"zookeeper-{version}", class_path, zookeeper_port)
    relay = Relay(run, distant)
    listeners = f"PLAINTEXT://127.0.0.1:{port},LOGIN://127.0.0.1:{login}"
    settings = write_properties(run.folder / f"{name}.properties", SETTINGS | {
        "log.dirs": empty_folder(run.folder / name),
        "zookeeper.connect": f"127.0.0.1:{zookeeper_port}",
        "listeners": f"{listeners},DISTANT://127.0.0.1:{distant}",
        "advertised.listeners": f"{listeners},DISTANT://{relay.address}",
    })
    process = run.start(name, java(class_path, "-Xmx384m", "kafka.Kafka", settings))
    run.wait_for(f"{name} has started", lambda: "[KafkaServer id=1] started" in process.output())
    password = run.folder / "password"
    password.write_text(PASSWORD)
    as_user = [f"127.0.0.1:{login}", "--sasl-mechanism", "PLAIN", "--sasl-user", USER, "--sasl-password-file", str(password)]
    return OldKafka(Broker(process, port), zookeeper, [relay.address], as_user)
