"""Paths, ports, waits, and child processes that end with their check."""

import contextlib
import itertools
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / "target/e2e/outbox"
# Only a failing check waits this long.
PATIENCE = 120
# Below the ephemeral ports, so that no outgoing connection takes the port of a server that is restarting.
PORTS = itertools.count(random.randrange(20000, 30000))

signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))


def free_port():
    for port in PORTS:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def wait_until(condition, what, patience=PATIENCE):
    deadline = time.monotonic() + patience
    while not (result := condition()):
        assert time.monotonic() < deadline, f"it never happened that {what() if callable(what) else what}"
        time.sleep(0.1)
    return result


def stat_fields(pid):
    """The fields of /proc/PID/stat from the state on; none if the process is gone."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return []


def cpu_seconds(process):
    return sum(map(int, stat_fields(process.pid)[11:13])) / os.sysconf("SC_CLK_TCK")


def memory_mib(process, field="VmHWM"):
    return int(pathlib.Path(f"/proc/{process.pid}/status").read_text().split(f"{field}:")[1].split()[0]) / 1024


def kill(process):
    process.kill()
    process.wait()


class Scope(contextlib.ExitStack):
    """The folder and the processes of one check."""

    def __init__(self, name):
        super().__init__()
        self.folder = WORK / name
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)

    def spawn(self, name, command, **options):
        with open(self.folder / f"{name}.log", "a") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **options)
        self.callback(kill, process)
        return process
