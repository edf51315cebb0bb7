"""Child processes, their ports and their configuration files."""

import json
import os
import random
import socket
import subprocess
import urllib.request
from http.client import HTTPException

from .checks import Failure, check

# The limit of every wait. It only ends a run that hangs, so it is far above what a loaded machine needs.
LIMIT_SECONDS = 600

# Below the range of ephemeral ports, so that no outgoing connection takes a port while its server restarts.
PORTS = iter(random.sample(range(20000, 32000), 1000))


def free_port():
    for port in PORTS:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
                return port
            except OSError:
                continue
    raise Failure("no free port between 20000 and 32000")


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def http_json(port, path, put=None):
    """Returns the response to a GET or a PUT, or None if the request fails. Callers poll."""
    body, method = (json.dumps(put).encode(), "PUT") if put else (None, "GET")
    headers = {"Content-Type": "application/json"}
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", body, headers, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
            return json.load(response)
    except (OSError, HTTPException):
        return None


def write_properties(path, properties):
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    return path


def output_of(command, folder, env=None):
    """Runs a command that must succeed and returns its standard output."""
    try:
        result = subprocess.run(command, cwd=folder, env=os.environ | (env or {}), text=True, capture_output=True,
                                stdin=subprocess.DEVNULL, timeout=2 * LIMIT_SECONDS)
    except FileNotFoundError:
        raise Failure(f"{command[0]} is not installed; e2e/ecosystem/README.md lists the required programs") from None
    check(result.returncode == 0, f"{' '.join(map(str, command))} failed:\n{(result.stdout + result.stderr)[-4000:]}")
    return result.stdout


class Process:
    """A background process that can be killed and started again. All its output is appended to one log."""

    def __init__(self, command, log, env=None, folder=None):
        self.command, self.log = [str(word) for word in command], log
        self.env, self.folder = os.environ | (env or {}), folder or log.parent
        self.child = None

    def start(self):
        with self.log.open("a") as log:
            self.child = subprocess.Popen(self.command, cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL,
                                          stdout=log, stderr=log)

    def kill(self):
        """Sends SIGKILL."""
        if self.child:
            self.child.kill()
            self.child.wait()
            self.child = None

    def crashed(self):
        return self.child is not None and self.child.poll() is not None

    def wait(self, limit_seconds=LIMIT_SECONDS):
        """Waits until the process ends and returns its exit code."""
        try:
            code = self.child.wait(limit_seconds)
        except subprocess.TimeoutExpired:
            raise Failure(f"{self.log.stem} did not end within {limit_seconds} s") from None
        self.child = None
        return code

    def output(self):
        return self.log.read_text(errors="replace")
