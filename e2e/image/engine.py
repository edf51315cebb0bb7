"""Podman in the place of a Docker daemon, and the clients that talk to its containers."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import threading
import time
import uuid

from confluent_kafka import Consumer, Producer

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / "target/e2e/image"
STATE = WORK / "state"
IMAGE = "ottla"
# Two of the modules read the tag as a version of Confluent's image.
TEST_IMAGE = "ottla-testcontainers:8.0.0"
LIMIT_SECONDS = 120

CONTAINERS_CONF = f"""
[containers]
cgroups = "disabled"
default_ulimits = []
[engine]
runtime = "crun"
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "/run/libpod"
[network]
network_backend = "netavark"
network_config_dir = "{STATE}/networks"
"""
STORAGE_CONF = f"""
[storage]
driver = "vfs"
graphroot = "{STATE}/storage"
runroot = "/run/containers"
"""


def run(*words, fails=False, **options):
    """Returns standard output, or both outputs of a program that has to fail."""
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, timeout=LIMIT_SECONDS, **options)
    assert (done.returncode != 0) == fails, f"{' '.join(map(str, words))}: {done.stdout}{done.stderr}"
    return (done.stdout + done.stderr * fails).strip()


def wait_until(condition, what):
    deadline = time.monotonic() + LIMIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"not within {LIMIT_SECONDS} s: {what}"
        time.sleep(0.05)


def succeeds(*words, **options):
    return subprocess.run(words, capture_output=True, **options).returncode == 0


def inspect(container, template):
    return run("podman", "inspect", "--format", template, container)


def check_health(has_ended):
    """Without systemd, nothing else runs the health checks."""
    while not has_ended.wait(1):
        running = subprocess.run(["podman", "ps", "--quiet"], capture_output=True, text=True).stdout
        for container in running.split():
            succeeds("podman", "healthcheck", "run", container)


@contextlib.contextmanager
def health_checks():
    has_ended = threading.Event()
    thread = threading.Thread(target=check_health, args=(has_ended,))
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


@contextlib.contextmanager
def engine():
    """Builds the images, and serves Docker's API. The end of the PID namespace ends all containers."""
    assert os.getpid() == 1, "start this check with e2e/image/run"
    run("ip", "link", "set", "lo", "up")
    run("mount", "-t", "tmpfs", "run", "/run")
    # This crun does not support a hybrid layout of cgroups.
    succeeds("umount", "/sys/fs/cgroup/unified")
    shutil.rmtree(STATE, ignore_errors=True)
    STATE.mkdir(parents=True)
    (STATE / "containers.conf").write_text(CONTAINERS_CONF)
    (STATE / "storage.conf").write_text(STORAGE_CONF)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ |= {
        "CONTAINERS_CONF": f"{STATE}/containers.conf",
        "CONTAINERS_STORAGE_CONF": f"{STATE}/storage.conf",
        "DOCKER_HOST": "unix:///run/podman.sock",
        "TESTCONTAINERS_RYUK_DISABLED": "true",
        "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
        "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
    }
    build = [WORK / "buildah/bin/buildah", "build", "--format=docker", "--isolation=chroot", "--pull=never"]
    build += [f"--build-context=files={ROOT}/target/image", f"--file={ROOT}/Dockerfile"]
    (STATE / "context").mkdir()
    run(*build, f"--tag=docker.io/library/{IMAGE}", STATE / "context")
    run(*build, f"--tag=docker.io/library/{TEST_IMAGE}", "--target=testcontainers", STATE / "context")
    with (STATE / "podman.log").open("w") as log:
        service = subprocess.Popen(["podman", "system", "service", "--time=0", os.environ["DOCKER_HOST"]], stderr=log)
    try:
        wait_until(lambda: os.path.exists("/run/podman.sock"), "Podman listens")
        yield
    finally:
        succeeds("podman", "rm", "--all", "--force", "--time=0")
        service.kill()
        shutil.rmtree(STATE / "storage", ignore_errors=True)


@contextlib.contextmanager
def compose(*files):
    """Yields a function that runs Compose, and removes its containers and volumes afterwards."""
    words = [ROOT / "packaging/tool", "docker-compose", "--project-name=check", *(f"--file={file}" for file in files)]
    try:
        with health_checks():
            yield lambda *arguments: run(*words, *arguments)
    except BaseException:
        print(subprocess.run([*words, "logs", "--tail=30"], capture_output=True, text=True).stdout)
        raise
    finally:
        run(*words, "down", "--volumes", "--timeout=1")


def commit(bootstrap, value, topic="orders"):
    """Writes an aborted record, and then this one."""
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "check", "log_level": 0})
    producer.init_transactions(LIMIT_SECONDS)
    for text, end in [("aborted", producer.abort_transaction), (value, producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce(topic, text, partition=0)
        producer.flush(LIMIT_SECONDS)
        end(LIMIT_SECONDS)


def committed(bootstrap, count, topic="orders"):
    """The first `count` committed values."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest", "log_level": 0})
    with contextlib.closing(consumer):
        consumer.subscribe([topic])
        return [message.value().decode() for message in consumer.consume(count, LIMIT_SECONDS)]
