"""Runs the scenarios of README.md that are named on the command line, or all of them. `cargo xtask tools` starts it."""

import sys
import time
import traceback
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1] / "python"))

import administration
import groups
import security
from contract import Cannot

SCENARIOS = {
    "acls": security.acls,
    "users": security.users,
    "delegation-tokens": security.delegation_tokens,
    "oauthbearer": security.oauthbearer,
    "reauthentication": security.reauthentication,
    "keystore": security.keystore,
    "quotas": administration.quotas,
    "broker-loggers": administration.broker_loggers,
    "client-metrics": administration.client_metrics,
    "telemetry": administration.telemetry,
    "cluster": administration.cluster,
    "share-groups": groups.share_groups,
    "offsets-topic": groups.offsets_topic,
}


def run(name):
    started = time.monotonic()
    try:
        SCENARIOS[name]()
        result, detail = "passed", ""
    except Cannot as reason:
        result, detail = "skipped", f": {reason}"
    except Exception:
        result, detail = "failed", f"\n{traceback.format_exc()}"
    print(f"{name}: {result} ({time.monotonic() - started:.0f} s){detail}", flush=True)
    return result


def main(names):
    for name in names:
        if name not in SCENARIOS:
            sys.exit(f"no scenario {name}; there are {', '.join(SCENARIOS)}")
    results = Counter(map(run, names))
    print(f"{results['passed']} passed, {results['failed']} failed, {results['skipped']} skipped")
    sys.exit(1 if results["failed"] else 0)


if __name__ == "__main__":
    main(sys.argv[1:] or SCENARIOS)
