"""Runs the `console` blocks of docs/guide/migrating.md in their order and as printed, in an empty folder.

`kafka:9092` stands for the source, and Ottla gets a free port in place of its default. If the guide prints the output of a command,
the standard output must equal it, where `…` stands for any text. A command with `--follow` is interrupted when it has copied a new record.
"""

import os
import re

from harness import client
from harness.checks import check, equal
from harness.packages import ROOT, empty_folder
from harness.processes import free_port
from harness.run import Broker

from .admin import Admin
from .target import contains, interrupt

GUIDE = ROOT / "docs/guide/migrating.md"
TOPICS = ["orders", "payments"]
GROUP = "billing"
OFFSETS = [40] * client.PARTITIONS


class Terminal:
    def __init__(self, run, source):
        self.run = run
        self.source = source
        self.copy = Broker(None, free_port())
        self.folder = empty_folder(run.folder / "terminal")
        programs = empty_folder(run.folder / "bin")
        (programs / "ottla").symlink_to(run.binary)
        self.environment = {"PATH": f"{programs}:{os.environ['PATH']}", "OTTLA_BOOTSTRAP_SERVER": self.copy.address}

    def execute(self, command, expected):
        name = f"command-{len(self.run.processes)}"
        output = self.run.folder / f"{name}.out"
        output.touch()
        serves = command.endswith(" &")
        script = 'exec >"$0"; exec ' + command.removesuffix(" &").replace("kafka:9092", self.source.address)
        environment = self.environment | ({"OTTLA_LISTEN": self.copy.address, "OTTLA_HTTP": "off"} if serves else {})
        process = self.run.start(name, ["bash", "-o", "pipefail", "-c", script, output], environment, self.folder)
        if serves:
            self.copy.process = process
            self.run.ottla_logs.append(process.log)
            self.run.wait_for(f"the first line of `{command}`", lambda: "\n" in output.read_text())
        elif "--follow" in command:
            client.produce(self.source, TOPICS[0], [f"during-{name}"])
            self.run.wait_for(f"`{command}` has copied a new record", lambda: contains(self.folder, f"during-{name}"))
            interrupt(process)
        else:
            equal(process.wait(), 0, f"exit code of `{command}`")
        actual = output.read_text().replace(self.source.address, "kafka:9092").replace(self.copy.address, "127.0.0.1:9092")
        pattern = ".*".join(map(re.escape, expected.split("…")))
        check(not expected or re.fullmatch(pattern, actual, re.S), f"for `{command}` the guide has\n{expected}but the output is\n{actual}")


def exercise(run):
    blocks = re.findall(r"^```console\n(.*?)^```", GUIDE.read_text(), re.M | re.S)
    steps = [step for block in blocks for step in re.split(r"^\$ ", block.replace("\\\n", ""), flags=re.M)[1:]]
    check(steps, f"{GUIDE.name} has no commands")
    source = run.start_kafka()
    admin = Admin(run, source)
    for topic in TOPICS:
        admin.create(topic, client.PARTITIONS)
        client.produce(source, topic, client.numbered(topic, 0, 300))
    admin.commit(GROUP, TOPICS[0], OFFSETS)
    terminal = Terminal(run, source)
    for step in steps:
        terminal.execute(*step.split("\n", 1))
    check(terminal.copy.process, "the guide does not serve the copy")
    for topic in TOPICS:
        equal(client.read(terminal.copy, topic), client.read(source, topic), f"records of {topic}")
    equal(client.committed_offsets(terminal.copy, GROUP, TOPICS[0]), OFFSETS, f"offsets of {GROUP}")
    return f"{len(steps)} commands of {GUIDE.name} work as printed"
