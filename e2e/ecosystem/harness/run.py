"""One run of one check: its folder, its processes and its brokers."""

import random
import time
from contextlib import ExitStack
from dataclasses import dataclass

from .brokers import LAUNCHER, launch_command
from .checks import check
from .packages import JVM_FLAGS, ROOT, empty_folder
from .processes import LIMIT_SECONDS, Process, free_port, listens, output_of


@dataclass
class Broker:
    process: Process
    port: int

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"


class Run(ExitStack):
    """Kills its processes when the `with` block ends. Logs and data stay in the folder until the next run."""

    def __init__(self, name, against, binary, seed):
        super().__init__()
        self.against, self.binary = against, binary
        self.random = random.Random(seed)
        self.folder = empty_folder(ROOT / "target/ecosystem" / against / name)
        self.processes, self.brokers = [], []
        # A check that starts Ottla without `start_broker` adds the log here.
        self.ottla_logs = []

    def start(self, name, command, env=None, folder=None):
        process = Process(command, self.folder / f"{name}.log", env, folder)
        self.processes.append(process)
        self.callback(process.kill)
        process.start()
        return process

    def complete(self, name, command, env=None):
        """Runs a program that must succeed and returns its output."""
        process = self.start(name, command, env)
        code = process.wait()
        check(code == 0, f"{name} ended with exit code {code}")
        return process.output()

    def start_broker(self, settings=None):
        """Starts the broker under test."""
        return self._start_node("broker", self.against, settings or {})

    def start_kafka(self, settings=None):
        """Starts Apache Kafka in addition to the broker under test."""
        return self._start_node("apache-kafka", "kafka", settings or {})

    def _start_node(self, name, kind, settings):
        port = free_port()
        broker = self.spawn_node(name, launch_command(kind, self.binary, empty_folder(self.folder / name), port, settings), port)
        if kind == "ottla":
            self.ottla_logs.append(broker.process.log)
        self.wait_for(f"{name} listens", lambda: listens(port))
        return broker

    def spawn_node(self, name, command, port):
        """Starts a command of the launcher, and does not wait for the broker."""
        broker = Broker(self.start(name, command, {"JDK_JAVA_OPTIONS": " ".join(JVM_FLAGS)}), port)
        self.brokers.append(broker)
        return broker

    def kill_and_restart(self, *processes):
        for process in processes:
            process.kill()
        for process in processes:
            process.start()
        self.wait_for("the brokers listen", lambda: all(listens(broker.port) for broker in self.brokers))

    def wait_for(self, what, probe, expected=True):
        """Polls until `probe` returns `expected`. Fails at once if a process has ended unexpectedly."""
        deadline = time.monotonic() + LIMIT_SECONDS
        while (actual := probe()) != expected:
            for process in self.processes:
                check(not process.crashed(), f"{process.log.stem} ended while the check waited for: {what}")
            check(time.monotonic() < deadline, f"{what}: {actual!r} after {LIMIT_SECONDS} s, expected {expected!r}")
            time.sleep(0.3)

    def warnings(self) -> list[str]:
        """The warnings about applications in Ottla's logs. The search fails if there is no log."""
        return output_of([LAUNCHER, "false-alarms", "search", *self.ottla_logs], self.folder).splitlines()

    def check_no_warnings(self) -> None:
        """The programs are correct, so a warning of `ottla doctor` about them is a false alarm."""
        if self.against == "kafka" and not self.ottla_logs:
            return
        warnings = self.warnings()
        check(not warnings, f"false alarms: {warnings}")

    def log_tails(self):
        lines = []
        for process in self.processes:
            lines.append(f"--- the end of {process.log.relative_to(ROOT)}")
            lines += [line[:240] for line in process.output().splitlines()[-15:]]
        return "\n".join(lines)
