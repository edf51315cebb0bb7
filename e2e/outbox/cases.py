"""Runs each case on servers of its own. The arguments select cases, or whole modules, by name."""

import inspect
import shutil
import sys
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import formats
import guide
import lost_slots
import moving
import neighbours
import objects
import positions
import refused_rows
import storage
import streaming
import wrong_setup
from postgres import PASSWORD
from world import World

# The cases spend most of their time waiting.
JOBS = 4


def passes(case):
    begun = time.monotonic()
    try:
        with World(case.__name__) as world:
            case(world)
        for log in world.folder.glob("broker-*.log"):
            for text in [PASSWORD, "panicked", "\x1b"]:
                assert text not in log.read_text(), f"{log} contains {text!r}"
    except Exception:
        print(f"{case.__name__}: FAILED; its logs are in target/e2e/outbox\n{traceback.format_exc()}", flush=True)
        return False
    shutil.rmtree(world.folder)
    print(f"{case.__name__}: ok, {time.monotonic() - begun:.0f} s", flush=True)
    return True


def main(modules):
    functions = [function for module in modules for function in vars(module).values() if inspect.isfunction(function)]
    cases = [function for function in functions if list(inspect.signature(function).parameters) == ["world"]]
    wanted = set(sys.argv[1:])
    unknown = wanted - {name for case in cases for name in [case.__name__, case.__module__]}
    assert not unknown, f"there is no case {unknown}"
    with ThreadPoolExecutor(JOBS) as pool:
        results = list(pool.map(passes, [case for case in cases if not wanted or wanted & {case.__name__, case.__module__}]))
    print(f"{sum(results)} of {len(results)} cases passed")
    sys.exit(not all(results))


if __name__ == "__main__":
    main([guide, streaming, lost_slots, refused_rows, wrong_setup, storage, neighbours, positions, formats, objects, moving])
