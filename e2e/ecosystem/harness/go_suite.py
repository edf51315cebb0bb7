"""Builds and runs the tests of a Go package."""

import re
import shutil

from .checks import check, equal
from .packages import PACKAGES, go_module
from .processes import LIMIT_SECONDS, output_of


def editable_copy(name, module):
    """Copies a module to a fixed path, so that Go's build cache applies to the next run."""
    folder = PACKAGES / name
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(go_module(module), folder)
    output_of(["chmod", "-R", "u+w", "."], folder)
    return folder


def substitute(files, pattern, replacement):
    total = 0
    for file in files:
        text, count = re.subn(pattern, replacement, file.read_text())
        file.write_text(text)
        total += count
    check(total > 0, f"the suite no longer contains {pattern!r}; adapt the check to this version")


def build(run, package, *flags):
    output_of(["go", "test", "-c", "-vet=off", "-o", run.folder / "suite", *flags], package)


def execute(run, package, env, flags, passes):
    """Requires that no test fails and that `passes` top-level tests pass, so a test that skips itself is noticed."""
    command = [run.folder / "suite", "-test.v", f"-test.timeout={2 * LIMIT_SECONDS}s", *flags]
    suite = run.start("suite", command, env, package)
    code = suite.wait(3 * LIMIT_SECONDS)
    equal(re.findall(r"--- FAIL: (\S+)", suite.output()), [], "failed tests")
    equal(code, 0, "exit code of the suite")
    results = re.findall(r"^--- (PASS|SKIP):", suite.output(), re.M)
    equal(results.count("PASS"), passes, "passed tests")
    return f"{passes} tests passed, {results.count('SKIP')} skipped"


def skip_flag(exclusions):
    """`exclusions` maps a reason to the names of tests. A name is a regular expression; `/` selects a subtest."""
    names = [name for names in exclusions.values() for name in names]
    return "-test.skip=" + "|".join("/".join(f"^{part}$" for part in name.split("/")) for name in names)
