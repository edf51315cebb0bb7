"""What the Python programs share. ../README.md describes the arguments and the activities."""

import os
import sys
import threading
import time

PARTITIONS = 3
BOOTSTRAP, NAME = sys.argv[1:3]
ACTIVITIES = sys.argv[3].split(",")
WORKERS, KEY_BYTES, PAUSE_MILLIS = map(int, sys.argv[4:7])
INPUT = f"{NAME}-input"
OUTPUT = f"{NAME}-output"

stopping = threading.Event()


def report(line):
    # One write, so that the lines of two threads do not mix.
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def log(title, error):
    print(f"{time.strftime('%X')} {title}: {error!r}", file=sys.stderr, flush=True)


def repeat(title, pause_seconds, action):
    """Calls the action in a thread until the process ends, whether or not it fails."""

    def loop():
        while True:
            try:
                action()
            except Exception as error:
                log(title, error)
            time.sleep(pause_seconds)

    threading.Thread(target=loop, daemon=True).start()


def run(**starters):
    """Starts each activity of the command line, and ends the process when stdin closes."""
    for activity in ACTIVITIES:
        starters[activity]()
    sys.stdin.readline()
    stopping.set()
    sys.stdin.read()
    os._exit(0)
