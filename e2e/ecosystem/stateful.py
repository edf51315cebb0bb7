"""Faust and Quix Streams restore their state from a changelog that ends with an expired tombstone."""

import json
import sys

from harness import client, compacted
from harness.packages import PACKAGES, SOURCES
from harness.processes import output_of

# Faust does not start with aiokafka 0.15.
REQUIREMENTS = ["aiokafka==0.14.0", "faust-streaming==0.15.3", "quixstreams==3.28.2"]
CHANGELOGS = {"faust": "faust-counts-changelog", "quix": "changelog__quix--quix-input--default"}
# A key, an action, and the count that results. The first tombstone shows when the second one has expired too.
BEFORE = [("a", "add", 1), ("b", "add", 1), ("c", "add", 1), ("c", "delete", 0), ("b", "delete", 0)]
AFTER = [("a", "add", 2), ("b", "add", 1), ("c", "add", 1)]


def start_applications(run, broker):
    venv = PACKAGES / "stateful"
    if not (venv / "bin/faust").exists():
        output_of([sys.executable, "-m", "venv", venv], run.folder)
        output_of([venv / "bin/pip", "install", "-q", "--no-compile", *REQUIREMENTS], run.folder)
    for name in CHANGELOGS:
        compacted.ottla(run, broker, "topic", "create", f"{name}-input", f"{name}-output", "--partitions=1")
    environment = {"BOOTSTRAP": broker.address}
    return [run.start(name, [venv / "bin/python", SOURCES / f"tables/{name}_app.py", "worker"], environment) for name in CHANGELOGS]


def process(run, broker, earlier, steps):
    expected = [json.dumps(f"{key}={count}") for key, _, count in earlier + steps]
    for name in CHANGELOGS:
        compacted.write(broker, f"{name}-input", [(key, json.dumps(action)) for key, action, _ in steps])
    for name in CHANGELOGS:
        run.wait_for(f"the output of {name}", lambda name=name: client.read(broker, f"{name}-output"), expected)
        compacted.await_commit(run, broker, name, f"{name}-input", len(expected))


def await_recovery(run, faust, starts):
    """Faust processes records twice if they arrive during its recovery, on Apache Kafka too."""
    run.wait_for("the completed starts of Faust", lambda: faust.output().count("OK ^"), starts)


def exercise(run):
    broker = run.start_broker(compacted.BROKER_SETTINGS)
    applications = start_applications(run, broker)
    await_recovery(run, applications[0], 1)
    process(run, broker, [], BEFORE)
    for application in applications:
        application.kill()
    for changelog in CHANGELOGS.values():
        compacted.compact(run, broker, changelog, [0, 4])
    run.kill_and_restart(broker.process)
    for application in applications:
        application.start()
    await_recovery(run, applications[0], 2)
    process(run, broker, BEFORE, AFTER)
    return "Faust and Quix Streams have restored their state and continued"
