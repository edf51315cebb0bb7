"""The production image as a single broker."""

import time
import urllib.request

from engine import IMAGE, ROOT, commit, committed, compose, inspect, run, succeeds, wait_until

HOST = "localhost:9092"
KAFKA_VOLUMES = ["/var/lib/kafka/data", "/bitnami/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs"]


def compose_file():
    with compose(ROOT / "compose.yaml") as command:
        up = ["up", "--wait", "--no-build", "--pull=never"]
        command(*up)
        container = command("ps", "--quiet")
        commit(HOST, "first")
        assert run("podman", "run", "--rm", "--network=check_default", IMAGE, "consume", "orders", "-e", "-b", "ottla:19092") == "first"
        assert run("podman", "exec", container, "ottla", "consume", "orders", "-e") == "first"
        for url in ["http://localhost:8081/subjects", "http://localhost:9080/registry/subjects"]:
            assert urllib.request.urlopen(url).read().strip() == b"[]"
        assert "not found" in run("podman", "exec", container, "/bin/sh", fails=True)

        begun = time.monotonic()
        # Podman 4.3 kills at once if a request names no timeout.
        command("stop", "--timeout=10")
        assert inspect(container, "{{.State.ExitCode}}") == "0"
        print(f"      a stop takes {time.monotonic() - begun:.1f} s")
        command(*up)
        commit(HOST, "after a stop")
        command("kill")
        command(*up)
        commit(HOST, "after a kill")
        command("down")
        command(*up)
        assert committed(HOST, 3) == ["first", "after a stop", "after a kill"]


def survives_a_new_container(volume, path, *flags):
    for expected in ["1", "1\n2"]:
        container = run("podman", "run", "--detach", f"--volume={volume}:{path}", *flags, IMAGE)
        wait_until(lambda container=container: succeeds("podman", "healthcheck", "run", container), f"a broker on {path} is healthy")
        run("podman", "exec", "--interactive", container, "ottla", "produce", "orders", input=expected[-1])
        assert run("podman", "exec", container, "ottla", "consume", "orders", "-e") == expected
        run("podman", "stop", container)
        run("podman", "rm", "--volumes", container)


def arbitrary_user():
    added = ["user", "add", "alice", "--data", "ottla-data"]
    run("podman", "run", "--rm", "--interactive", "--user=123456", IMAGE, *added, input="password")
    survives_a_new_container("of-user", "/var/lib/ottla", "--user=123456")


def volumes_of_kafka():
    for number, path in enumerate(KAFKA_VOLUMES):
        survives_a_new_container(f"kafka-{number}", path)


CHECKS = [compose_file, arbitrary_user, volumes_of_kafka]
