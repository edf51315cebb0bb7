"""Runs the activities of a Python client. ../README.md describes them."""

import os
import sys
import threading
import time

PARTITIONS = 3


def report(progress):
    # One write, so that the lines of two threads do not mix.
    os.write(sys.stdout.fileno(), f"{progress}\n".encode())


def repeat(name, pause_seconds, action):
    """Calls the action in a thread until the process ends, whether or not it fails."""

    def loop():
        while True:
            try:
                action()
            except Exception as error:
                print(f"{time.strftime('%X')} {name}: {error!r}", file=sys.stderr, flush=True)
            time.sleep(pause_seconds)

    threading.Thread(target=loop, daemon=True).start()


def run_until_input_ends():
    sys.stdin.read()
    os._exit(0)
