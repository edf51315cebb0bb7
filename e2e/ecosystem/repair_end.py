"""A version that compacts a trailing tombstone away writes the changelogs of stateful.py, and this one repairs them."""

import json

from harness import compacted
from harness.checks import check, equal
from harness.packages import ROOT
from stateful import CHANGELOGS, restart_after_compaction

OLD_BINARY = ROOT / "target/baselines/3cf92695/ottla"


def exercise(run):
    check(OLD_BINARY.is_file(), "run `.ci/nightly build-3cf92695` first")
    new_binary, run.binary = run.binary, OLD_BINARY
    broker = run.start_broker(compacted.BROKER_SETTINGS)
    run.binary = new_binary

    def upgrade_and_repair():
        broker.process.command = [word.replace(str(OLD_BINARY), str(new_binary)) for word in broker.process.command]
        run.kill_and_restart(broker.process)
        for expected in [sorted(CHANGELOGS.values()), []]:
            rows = json.loads(compacted.ottla(run, broker, "topic", "repair-end", "-o", "json"))
            equal(sorted(row["topic"] for row in rows), expected, "the repaired topics")

    restart_after_compaction(run, broker, [0], upgrade_and_repair)
    return "Faust and Quix Streams have restored their state from repaired changelogs"
