"""Runs programs of the Kafka ecosystem against Ottla. e2e/ecosystem/README.md describes each check."""

import argparse
import importlib
import os
import random
import signal
import sys
import time
import traceback
from pathlib import Path

from harness.brokers import LAUNCHER
from harness.checks import Failure
from harness.packages import ROOT
from harness.run import Run

# Each name is a module with a function `exercise(run)`, which returns a summary or raises an exception.
CHECKS = ["connect", "spring", "spark", "burrow", "flink", "tool-calls", "mirror-maker", "franz-go", "sarama", "kafka-go"]
CHECKS += ["stateful", "tombstones", "flink-ids", "apply-kafka", "export-kafka"]
# These are modules of `imports`. They always run on both brokers.
CHECKS += ["import-guide", "import-records", "import-cluster", "import-applications", "import-running", "import-old"]
# This one tests the harness.
CHECKS += ["false-alarms"]


def parse_options():
    parser = argparse.ArgumentParser(prog=".ci/ecosystem", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(CHECKS)} (default: all)")
    parser.add_argument("--binary", type=Path, default=ROOT / "target/release/ottla", metavar="PATH",
                        help="the build of Ottla (default: target/release/ottla)")
    parser.add_argument("--against", choices=["ottla", "kafka"], default="ottla",
                        help="the broker under test (default: ottla)")
    parser.add_argument("--seed", type=int, default=random.randrange(2**32), help="for random data (default: a random one)")
    options = parser.parse_args()
    for name in options.names:
        if name not in CHECKS:
            parser.error(f"no check {name}; there are {', '.join(CHECKS)}")
    if options.against == "ottla" and not options.binary.is_file():
        parser.error(f"{options.binary} does not exist; run `cargo build --release -p ottla` or give --binary")
    if not LAUNCHER.is_file():
        parser.error(f"{LAUNCHER} does not exist; run `cargo build -p xtask`")
    return options


def cpu_seconds():
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def passes(name, options):
    start_seconds, start_cpu_seconds = time.monotonic(), cpu_seconds()
    run = Run(name, options.against, options.binary.resolve(), options.seed)
    module = name.replace("import-", "imports.").replace("-", "_")
    try:
        with run:
            passed, detail = True, importlib.import_module(module).exercise(run)
            run.check_no_warnings()
    except Exception as error:
        reason = error if isinstance(error, Failure) else traceback.format_exc()
        passed, detail = False, f"{reason}\n{run.log_tails()}"
    cost = f"{time.monotonic() - start_seconds:.0f} s, {cpu_seconds() - start_cpu_seconds:.0f} s of CPU"
    print(f"{name}: {'passed' if passed else 'FAILED'} ({cost}): {detail}", flush=True)
    return passed


def main():
    options = parse_options()
    # Unwinding ends the processes of the current check.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    names = options.names or CHECKS
    print(f"against {options.against}, seed {options.seed}: {' '.join(names)}", flush=True)
    failures = [name for name in names if not passes(name, options)]
    print(f"{len(names) - len(failures)} passed, {len(failures)} failed", *failures)
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
