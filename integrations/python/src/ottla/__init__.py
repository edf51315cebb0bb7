"""Starts the Kafka-compatible broker that this package carries."""

import json
import os
import re
import subprocess
import tempfile
from importlib import metadata
from typing import NamedTuple

__all__ = ["Broker", "binary"]


def binary() -> str:
    """The path of the `ottla` program: OTTLA_BINARY, or the one of this package."""
    return os.environ.get("OTTLA_BINARY") or next(str(file.locate()) for file in metadata.files("ottla") if file.name == "ottla")


class _Report(NamedTuple):
    """The findings of one process, and how `ottla doctor` prints them."""

    findings: list[dict[str, object]]
    text: str


class Broker:
    """A broker on a free port of 127.0.0.1 and a temporary folder. It is ready when the constructor returns.

    `settings` has Kafka's broker keys. `bootstrap` is the value of `bootstrap.servers`, and `registry_url` that of
    `schema.registry.url`.
    """

    def __init__(self, settings=None):
        self.bootstrap = "127.0.0.1:0"
        self.registry_url = "http://127.0.0.1:0"
        self._settings = [f"--set={key}={value}" for key, value in (settings or {}).items()]
        # Such variables configure the application under test, or another broker.
        self._environment = {name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "OTTLA_"))}
        self._folder = tempfile.TemporaryDirectory(prefix="ottla-")
        # The broker keeps its findings only in memory.
        self._earlier_reports: list[_Report] = []
        self._unread = ""
        self._start()

    def _start(self):
        flags = [f"--listen={self.bootstrap}", f"--data={self._folder.name}", "--durability=os", "--http=127.0.0.1:0"]
        flags.append(f"--registry={self.registry_url[len('http://'):]}")
        command = [binary(), "serve", *flags, *self._settings]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=self._environment)
        ready = re.match("Ottla serves on ([^,]+).*?, pages at ([^,]+).*?, registry at ([^,]+)", self._process.stdout.readline())
        if not ready:
            self.close()
            raise RuntimeError("the broker did not start; it wrote the reason to standard error")
        self.bootstrap = ready[1]
        self._console_url = ready[2]
        self.registry_url = ready[3]

    def run(self, *arguments, input="") -> str:
        """Runs an `ottla` command against this broker, and returns its output."""
        command = [binary(), *arguments, "--bootstrap-server", self.bootstrap]
        environment = {**self._environment, "OTTLA_REGISTRY_URL": self.registry_url}
        return subprocess.check_output(command, input=input, text=True, env=environment)

    def create_topic(self, name, partitions=1):
        self.run("topic", "create", name, f"--partitions={partitions}")

    def findings(self) -> list[dict[str, object]]:
        """The mistakes with transactions and offsets that the broker has noticed, including those before a restart."""
        return [finding for report in self._reports() for finding in report.findings]

    def assert_no_warnings(self, strict: bool = False) -> None:
        """Fails if a client has made a mistake that breaks exactly-once. With `strict`, notes fail too."""
        __tracebackhide__ = True
        texts = [report.text for report in self._reports() if any(strict or one["severity"] == "warning" for one in report.findings)]
        if texts:
            raise AssertionError("the application may not be exactly-once:\n\n" + "\n".join(texts))

    def _reports(self) -> list[_Report]:
        if self._unread:
            raise RuntimeError(f"the findings from before a restart could not be read: {self._unread}")
        return [*self._earlier_reports, self._report()]

    def _report(self) -> _Report:
        findings = json.loads(self._doctor("--output=json").stdout)["findings"]
        return _Report(findings, self._doctor().stdout if findings else "")

    def _doctor(self, *flags: str) -> "subprocess.CompletedProcess[str]":
        command = [binary(), "doctor", f"--http={self._console_url}", *flags]
        result = subprocess.run(command, capture_output=True, text=True, env=self._environment)
        if result.returncode not in (0, 1):
            raise RuntimeError(result.stderr.strip())
        return result

    def kill(self):
        """Ends the process with SIGKILL. The data and the findings stay."""
        if self._process.returncode is None:
            try:
                self._earlier_reports.append(self._report())
            except RuntimeError as error:
                # A console that requires a login must not keep a test from restarting its broker.
                self._unread = str(error)
        self._end_process()

    def _end_process(self) -> None:
        with self._process:
            self._process.kill()

    def restart(self):
        """Kills the broker if it runs, and starts it with the same address and data."""
        self.kill()
        self._start()

    def close(self):
        """Ends the broker and deletes its data."""
        self._end_process()
        self._folder.cleanup()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
