"""Runs the checks of the parts that the arguments name, or of all. e2e/image/run starts it in namespaces of its own."""

import sys
import traceback

import cluster
import single
import stock_modules
from engine import engine

PARTS = {"single": single.CHECKS, "cluster": cluster.CHECKS, "modules": stock_modules.CHECKS}

failures = 0
with engine():
    for part in sys.argv[1:] or PARTS:
        for check in PARTS[part]:
            try:
                check()
                print(f"ok    {part}: {check.__name__}", flush=True)
            except Exception:
                failures += 1
                print(f"FAIL  {part}: {check.__name__}\n{traceback.format_exc()}", flush=True)
sys.exit(failures > 0)
