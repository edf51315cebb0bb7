"""Checks what the commands do only on a terminal: the progress bar, the view of `ottla top`, and escaped records.

It runs OTTLA_BINARY, else the debug build, on a pseudo-terminal. It needs no fixed port.
"""

import contextlib
import os
import pty
import select
import subprocess
import tempfile
import termios
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

DEBUG_BUILD = Path(__file__).resolve().parent.parent / "target/debug"
BINARY = os.environ.get("OTTLA_BINARY", DEBUG_BUILD / "ottla")
# A limit for a command that hangs; no check depends on it.
TIMEOUT_SECONDS = 120
ENVIRONMENT = {"TERM": "xterm", "NO_COLOR": "1"}
ENTER_SCREEN, LEAVE_SCREEN, ERASE_LINE = b"\x1b[?1049h", b"\x1b[?1049l", b"\x1b[2K"


@contextlib.contextmanager
def process(arguments, program=BINARY, **streams):
    # In a session of its own, a command cannot open the terminal of the developer.
    with subprocess.Popen([program, *arguments], env=ENVIRONMENT, start_new_session=True, **streams) as child:
        try:
            yield child
        finally:
            child.kill()


def run(*arguments, records=b""):
    options = {"env": ENVIRONMENT, "stdout": subprocess.PIPE, "timeout": TIMEOUT_SECONDS}
    return subprocess.run([BINARY, *arguments], input=records, check=True, **options).stdout


class Terminal:
    """A pseudo-terminal. `output` has the bytes that were read from it."""

    def __init__(self):
        self.controller, self.device = pty.openpty()
        termios.tcsetwinsize(self.device, (40, 120))
        self.streams = {"stdin": self.device, "stdout": self.device, "stderr": self.device}
        self.output = b""

    def wait_for(self, text):
        while text not in self.output:
            assert select.select([self.controller], [], [], TIMEOUT_SECONDS)[0], f"no {text} in {self.output}"
            self.output += os.read(self.controller, 65536)

    def finish(self, child):
        """Waits for the success of the command, and reads its remaining output."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while child.poll() is None:
            assert time.monotonic() < deadline, f"the command does not end: {self.output}"
            if select.select([self.controller], [], [], 0.05)[0]:
                self.output += os.read(self.controller, 65536)
        os.write(self.device, b"<end>")
        self.wait_for(b"<end>")
        assert child.returncode == 0, self.output


def consume_escapes_only_on_a_terminal():
    record = "a\x1b]0;title\x07\u202eb\n".encode()
    run("produce", "odd", records=record)
    assert run("consume", "odd", "-e") == record
    terminal = Terminal()
    with process(["consume", "odd", "-e"], **terminal.streams) as child:
        terminal.finish(child)
    assert rb"a\u{1b}]0;title\u{7}\u{202e}b" in terminal.output, terminal.output


def top_draws_new_samples_and_quits_on_q():
    terminal = Terminal()
    modes = termios.tcgetattr(terminal.device)
    with process(["top", "--interval", "100ms"], **terminal.streams) as child:
        terminal.wait_for(ENTER_SCREEN)
        terminal.wait_for(b"quit")
        # The view draws only the cells that change, and no other text has these characters.
        run("topic", "create", "ZZZZ")
        terminal.wait_for(b"ZZZZ")
        os.write(terminal.controller, b"q")
        terminal.wait_for(LEAVE_SCREEN)
        terminal.finish(child)
    assert termios.tcgetattr(terminal.device) == modes, "the modes of the terminal were not restored"


def the_progress_bar_appears_and_is_erased():
    terminal, count = Terminal(), 20_000
    with tempfile.NamedTemporaryFile() as file:
        Path(file.name).write_bytes(b"x\n" * count)
        # The offsets fill the pipe, so the command cannot end before they are read.
        streams = terminal.streams | {"stdout": subprocess.PIPE}
        with process(["produce", "many", "-v", "-f", file.name], **streams) as child:
            terminal.wait_for(b"sending")
            terminal.wait_for(b"of 39.06 KiB")
            offsets = ThreadPoolExecutor().submit(child.stdout.readlines)
            terminal.finish(child)
            assert len(offsets.result()) == count
    assert ERASE_LINE in terminal.output.rpartition(b"remaining")[2], terminal.output


def main():
    launch = ["launch", "ottla", f"--binary={BINARY}", "--port=0", "--", "--http=off", "--log=warn"]
    with process(launch, program=DEBUG_BUILD / "xtask", stdout=subprocess.PIPE) as broker:
        banner = broker.stdout.readline().decode()
        ENVIRONMENT["OTTLA_BOOTSTRAP_SERVER"] = banner.removeprefix("Ottla serves on ").split(",")[0]
        for check in consume_escapes_only_on_a_terminal, top_draws_new_samples_and_quits_on_q, the_progress_bar_appears_and_is_erased:
            check()
            print("passed:", check.__name__.replace("_", " "))


if __name__ == "__main__":
    main()
