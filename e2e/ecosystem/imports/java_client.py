"""Sends commands to java/ImportClient.java."""

import subprocess
import threading

from harness.checks import Failure
from harness.packages import KAFKA_VERSION, SLF4J_1_BINDING, compile_java, java, maven
from harness.processes import LIMIT_SECONDS


def libraries():
    return maven("streams", [f"org.apache.kafka:kafka-streams:{KAFKA_VERSION}", SLF4J_1_BINDING])


class JavaClient:
    def __init__(self, run):
        self.run = run
        self.log = run.folder / "java-client.log"
        command = java(compile_java("ImportClient", libraries()), "-Dfile.encoding=UTF-8", "ImportClient")
        with self.log.open("w") as log:
            self.child = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, encoding="utf-8")
        run.enter_context(self.child)
        run.callback(self.child.kill)

    def call(self, broker, *words):
        """Returns the lines of the answer."""
        print(broker.address, *("-" if word is None else word for word in words), file=self.child.stdin, flush=True)
        deadline = threading.Timer(LIMIT_SECONDS, self.child.kill)
        deadline.start()
        try:
            lines = []
            for line in self.child.stdout:
                if line == "done\n":
                    return lines
                lines.append(line.removesuffix("\n"))
        finally:
            deadline.cancel()
        raise Failure(f"Java's client failed at {words}, or took {LIMIT_SECONDS} s:\n{self.log.read_text()[-3000:]}")

    def table(self, broker, command):
        return dict(line.split("\t") for line in self.call(broker, command))

    def wait_for_idle_groups(self, broker):
        self.run.wait_for("states of the groups", lambda: set(self.table(broker, "groups").values()), {"Empty"})
