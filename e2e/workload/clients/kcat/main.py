"""The workload with kcat. It only produces and consumes, and ends if one of its processes does."""

import os
import re
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1]))

from activities import BOOTSTRAP, INPUT, NAME, PARTITIONS, repeat, report, run

# kcat reads its input in blocks, so a short line would wait for later ones.
LINE = "k" * 4093 + ":0\n"


def start(*arguments):
    command = ["kcat", "-b", BOOTSTRAP, *arguments]
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, bufsize=1)
    threading.Thread(target=translate, args=[process], daemon=True).start()
    return process


def translate(process):
    for line in map(str.rstrip, process.stdout):
        if line.startswith("consume "):
            report(line)
        elif delivered := re.search(r"Message delivered to partition (\d+)", line):
            report(f"produce {delivered[1]}")
        elif "Delivery failed" in line:
            report(f"failed {line}")
        else:
            print(line, file=sys.stderr, flush=True)
    os._exit(1)


def produce():
    for partition in range(PARTITIONS):
        process = start("-P", "-vvv", "-K:", "-t", INPUT, "-p", str(partition))
        repeat("produce", 1, lambda process=process: process.stdin.write(LINE))


def consume():
    rack = os.environ.get("WORKLOAD_RACK", "")
    settings = ["-X", "auto.offset.reset=earliest", "-X", f"client.rack={rack}"]
    start(*settings, "-u", "-f", r"consume %p %s\n", "-G", f"{NAME}-consume", INPUT)


run(produce=produce, consume=consume)
