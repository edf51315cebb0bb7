"""The folder or bucket that receives an import, and the commands of Ottla on it."""

import signal
import subprocess

from harness.brokers import AUTHORIZER, LAUNCHER
from harness.checks import check, equal
from harness.packages import ROOT
from harness.processes import LIMIT_SECONDS, free_port, listens, output_of
from harness.run import Broker

# Those of e2e/bucket/store.
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "ottla", "AWS_SECRET_ACCESS_KEY": "ottla-secret", "NO_PROXY": "127.0.0.1"}


def contains(folder, value):
    """Whether a file has an uncompressed value. This shows the progress of an import without relying on its output."""
    return subprocess.run(["grep", "-rqsF", value, folder], env={"LC_ALL": "C"}, timeout=LIMIT_SECONDS).returncode == 0


def interrupt(process):
    process.child.send_signal(signal.SIGINT)
    equal(process.wait(), 0, f"exit code of {process.log.stem} after SIGINT")


class Target:
    def __init__(self, run, name, source_arguments):
        self.run = run
        self.folder = run.folder / name
        self.source_arguments = source_arguments
        self.arguments = ["--data", self.folder]
        self.port = None

    def use_bucket(self):
        store = [ROOT / "e2e/bucket/store", "versitygw"]
        output_of(store, ROOT)
        port = free_port()
        self.run.start("store", [*store, port, self.folder])
        self.run.wait_for("the store listens", lambda: listens(port))
        self.arguments = ["--bucket", "s3://events/copy", "--bucket-endpoint", f"http://127.0.0.1:{port}"]

    def _start(self, program, *words):
        name = f"{len(self.run.processes):02}-{words[0]}-{self.folder.name}"
        return self.run.start(name, [program, *words, *self.arguments], CREDENTIALS)

    def start_import(self, *flags):
        return self._start(self.run.binary, "import", "kafka", *self.source_arguments, *flags)

    def run_import(self, *flags, code=0, naming=()):
        """Requires this exit code, and these words in the output."""
        process = self.start_import(*flags)
        equal(process.wait(), code, f"exit code of {process.log.stem} with {flags}")
        equal([word for word in naming if word not in process.output()], [], f"missing in the output of {process.log.stem}")

    def wait_for_value(self, value):
        self.run.wait_for(f"the import has stored {value}", lambda: contains(self.folder, value))

    def _start_broker(self, settings):
        # At another address it would be another node, and a cluster names its killed leader in Metadata for a while.
        self.port = self.port or free_port()
        # Some sources require a login, but the checks read the copy without one.
        security = AUTHORIZER | {"ottla.security.off": "authentication"}
        flags = [f"--set={key}={value}" for key, value in (security | settings).items()]
        flags += [f"--binary={self.run.binary}", f"--dir={self.run.folder}", f"--port={self.port}", "--custom-storage"]
        process = self._start(LAUNCHER, "launch", "ottla", *flags, "--", "--http=off")
        self.run.ottla_logs.append(process.log)
        return Broker(process, self.port)

    def serve(self, compacts=False):
        """Compaction is off by default, because it would change what is compared. Retention runs at once."""
        prompt = {"log.retention.check.interval.ms": 200, "log.cleaner.backoff.ms": 200, "ottla.retention.grace.ms": 0}
        # The copy remembers that the cleaner was off. A cluster accepts changed settings only with a higher version.
        cleaner = {"log.cleaner.enable": "true", "ottla.cluster.settings.version": 1} if compacts else {"log.cleaner.enable": "false"}
        broker = self._start_broker(prompt | cleaner)
        self.run.wait_for("Ottla serves", lambda: "Ottla serves" in broker.process.output())
        return broker

    def check_not_servable(self):
        process = self._start_broker({}).process
        check(process.wait() > 0 and "--finish" in process.output(), "ottla serve does not refuse the unfinished copy and name --finish")
