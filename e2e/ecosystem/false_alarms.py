"""The positive control of the check that ends every check: it must fail when Ottla has warned about an application."""

import sys
from collections.abc import Callable

from harness.checks import Failure, check
from harness.packages import ROOT
from harness.run import Broker, Run
from imports.target import Target

CODE = "shared-transactional-id"
STARTS: dict[str, Callable[[Run], Broker]] = {
    "launcher": Run.start_broker,
    "import": lambda run: Target(run, "copy", []).serve(),
}


def failure_of_check(run: Run) -> str:
    try:
        run.check_no_warnings()
    except Failure as failure:
        return str(failure)
    return ""


def control(run: Run, start: Callable[[Run], Broker]) -> None:
    check("no broker log" in failure_of_check(run), "the check passes without a log")
    broker = start(run)
    run.check_no_warnings()
    run.complete("provocation", [sys.executable, ROOT / "e2e/doctor/provoke_warning.py", broker.address])
    run.wait_for(f"the check reports {CODE}", lambda: CODE in failure_of_check(run))


def exercise(run: Run) -> str:
    for name, start in STARTS.items():
        with Run(f"false-alarms/{name}", "ottla", run.binary, seed=0) as provoked:
            control(provoked, start)
    # The runner ends this check with the same check, which needs a log without warnings.
    run.start_broker()
    return "the check finds a real warning, and fails without a log"
