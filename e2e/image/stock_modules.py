"""The image for tests, under the stock Kafka modules of Testcontainers.

Each program starts a container, commits a transaction, and reads its record. It prints the milliseconds from the call
that starts the container to the commit.
"""

import re
import sys

from engine import ROOT, TEST_IMAGE, WORK, run

MODULES = ROOT / "e2e/image/modules"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{WORK}/java/test-classes:{WORK}/java/dependency/*", f"-Dimage={TEST_IMAGE}"]
JUNIT = [*JAVA, "org.junit.platform.console.ConsoleLauncher", "execute", "--fail-if-no-tests", "--select-class"]


def report(*words, count=1):
    times = re.findall(r"^(.*): committed after (\d+) ms$", run(*words), re.M)
    assert len(times) == count, times
    for name, milliseconds in times:
        print(f"      {name}: {milliseconds} ms")


def java():
    report(*JUNIT, "image.ModulesTest", count=2)


def spring_boot():
    run(*JUNIT, "image.ServiceConnectionTest")


def quarkus():
    output = run("mvn", "--offline", "-B", "-f", MODULES / "quarkus", "test", f"-Dbuild.folder={WORK}/quarkus")
    assert "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0" in output, output


def python():
    report(sys.executable, "-B", MODULES / "python/main.py", TEST_IMAGE, count=2)


def go():
    report(WORK / "go-module", TEST_IMAGE)


def node():
    report("node", MODULES / "node/main.mjs", TEST_IMAGE)


CHECKS = [python, go, node, java, spring_boot, quarkus]
