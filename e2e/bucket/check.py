"""Uses the binary with S3-compatible servers, Azurite and a mock of Google, as docs/guide/buckets.md describes.

    python3 e2e/bucket/check.py versitygw|moto|azurite|gcs-mock [CHECK...]
"""

import json
import math
import pathlib
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time

from harness import HERE, Node, Proxy, World, leader_of, start_cluster, wait_until
from services import AZURE, AZURE_KEY, SECRET, container_sas

# More than ottla.cluster.inline.max.bytes.
LARGE_RECORD_BYTES = 200_000


class Topic:
    """Remembers the acknowledged records."""

    def __init__(self, world, node):
        self.world, self.lines = world, []
        world.ottla(f"topic create orders -b {node.address}")

    def flags(self, node):
        (self.world.folder / "topic.properties").write_text(f"client.id={node.client_id}")
        return f"-b {node.address} --command-config topic.properties"

    def produce(self, node, count, size=10):
        lines = [f"{len(self.lines) + number}\n".zfill(size) for number in range(count)]
        self.world.ottla(f"produce orders {self.flags(node)} --timeout 90", "".join(lines))
        self.lines += lines

    def check(self, node):
        found = self.world.ottla(f"consume orders --exit-at-end {self.flags(node)}").splitlines(keepends=True)
        assert found == self.lines, f"{len(found)} records were read, {len(self.lines)} acknowledged"


def refusals(world):
    def refused(text, flags=f"--bucket {world.url}", **variables):
        said = world.ottla(f"serve --listen 0 --http off {flags}", fails=True, **variables)
        assert text in said, said
        print("   ", said.splitlines()[-1])

    assert "can hold a log" in world.ottla(f"bucket probe {world.url}")
    refused("is not s3://", "--bucket events")
    refused("is not an endpoint", f"--bucket {world.url} --bucket-endpoint localhost:9000")
    refused("add --archive", f"--bucket {world.url} --data data")
    refused("only applies to cluster nodes", "--zone a")
    refused("does not exist", f"--bucket {world.service.scheme}://missing")
    if world.store != "moto":  # It accepts any credentials and any checksum.
        refused("access is denied", **{world.service.secret_variable: "d3Jvbmc="})
        world.proxy.changes_bodies = True
        refused("Crc64Mismatch" if world.service is AZURE else "BadDigest")
        world.proxy.changes_bodies = False
    for text, headers in ({"clock": {"Date": "Thu, 01 Jan 2015 00:00:00 GMT"}} | world.service.harmful_headers).items():
        world.proxy.extra_headers = headers
        refused(text)
    world.proxy.extra_headers, world.proxy.hides_conflicts = {}, True
    refused("could lose acknowledged records")


def tls(world):
    subprocess.run(["bash", "-ec", ". .ci/steps; need openssl openssl"], cwd=HERE.parents[1], check=True)
    request = "req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out store.pem -subj /CN=store"
    extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    subprocess.run(f"openssl {request} {extensions}".split(), cwd=world.folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(world.folder / "store.pem", world.folder / "key.pem")
    proxy = Proxy(world.proxy.store_port, context)
    proxy.lock = world.proxy.lock
    world.environment |= world.service.endpoint(f"https://127.0.0.1:{proxy.server_port}")
    assert "certificate" in world.ottla(f"bucket probe {world.url}", fails=True)
    world.environment["SSL_CERT_FILE"] = "store.pem"
    world.ottla(f"demo -b {leader_of(Node(world, f'--bucket {world.url}')).address}")


def takeovers(world):
    """A kill, a pause and a stop of the leader."""
    nodes = [Node(world, f"--bucket {world.url}") for _ in range(3)]
    leader = leader_of(*nodes)
    topic = Topic(world, leader)
    for event in [signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM]:
        old, others = leader, [node for node in nodes if node is not leader]
        wait_until(lambda: all(node.is_replica() for node in others), "the others have joined")
        topic.produce(others[0], 100)
        old.process.send_signal(event)
        leader = leader_of(*others)
        topic.check(leader)
        if event == signal.SIGSTOP:
            old.process.send_signal(signal.SIGCONT)
        else:
            assert old.process.wait(30) == (0 if event == signal.SIGTERM else -event)
            old.start()
        wait_until(old.is_replica, "the old leader has joined")
    old.process.terminate()
    assert old.process.wait(30) == 0


def zones(world):
    """Each node serves the clients of its zone. A node with the address of a replica only stands by."""
    nodes = {zone: Node(world, f"--bucket {world.url} --zone {zone}") for zone in "abc"}
    wait_until(lambda: all(node.role() for node in nodes.values()), "all nodes serve")
    cluster = json.loads(world.ottla(f"cluster describe -o json -b {nodes['c'].address}"))
    assert sorted(broker["rack"] for broker in cluster["brokers"]) == list(nodes), cluster
    topic = Topic(world, nodes["a"])
    topic.produce(nodes["b"], 100)
    for zone, node in nodes.items():
        (world.folder / "client.properties").write_text(f"client.id=shop,zone={zone}")
        read = world.ottla(f"consume orders --exit-at-end -b {nodes['a'].address} --command-config client.properties")
        assert read == "".join(topic.lines)
        assert node.metric("ottla_topic_fetched_records_total") == 100
        assert (node.metric("kafka_brokers"), node.metric("ottla_is_leader")) == (3, node.leads())
        assert all(f"PLAINTEXT://{other.address}" in node.page("/") for other in nodes.values())
    replica = next(node for node in nodes.values() if not node.leads())
    clone = Node(world, f"--bucket {world.url} --advertise {replica.address}")
    wait_until(lambda: "advertises the same address" in clone.log.read_text(), "the clone is refused")


def isolation(world):
    """A leader whose replicas are frozen keeps serving, because no other node could."""
    leader = leader_of(Node(world, f"--bucket {world.url}"))
    replicas = [Node(world, f"--bucket {world.url}") for _ in range(2)]
    wait_until(lambda: all(node.is_replica() for node in replicas), "the replicas have joined")
    topic = Topic(world, leader)
    topic.produce(leader, 10)
    for node in replicas:
        node.process.send_signal(signal.SIGSTOP)
    wait_until(lambda: leader.metric("kafka_brokers") == 1, "the replicas have left")
    time.sleep(10)
    topic.produce(leader, 10)
    assert "no longer serving clients" not in leader.log.read_text()
    for node in replicas:
        node.process.send_signal(signal.SIGCONT)
    wait_until(lambda: sum(node.is_replica() for node in [leader, *replicas]) == 2 and leader.role(), "all have joined")
    topic.produce(leader, 10)
    topic.check(leader)


def faults_and_restore(world):
    """Enough data for runs with multipart uploads, while every tenth request has a fault."""
    node = leader_of(Node(world, f"--bucket {world.url} --set ottla.tail.max.bytes=1 --set ottla.bucket.delete.delay.ms=0"))
    topic, world.proxy.fault_rate = Topic(world, node), 0.1
    topic.produce(node, 800, 100_000)
    wait_until(lambda: "freed log segments" in node.log.read_text(), "the log is rewritten")
    node.kill()
    world.ottla(f"restore {world.url} copy")
    topic.check(leader_of(Node(world, "--data copy")))
    world.proxy.fault_rate = 0
    node.start()
    topic.check(leader_of(node))


def data_objects(world):
    """Replicas write large batches to the bucket themselves, and rewrite them to runs for the leader."""
    leader, *replicas = nodes = start_cluster(world, f"--bucket {world.url} --set ottla.tail.max.batches=32")
    topic, world.proxy.fault_rate = Topic(world, leader), 0.1
    for node in replicas * 2:
        topic.produce(node, 2, LARGE_RECORD_BYTES)
    assert all(node.metric("ottla_uploaded_bytes_total") > 0 for node in replicas)
    for node in nodes:
        topic.check(node)
    world.proxy.fault_rate = 0
    world.ottla(f"restore {world.url} copy")
    assert leader.metric("ottla_runs") == 0, "the batches have left their data objects before the restore"
    topic.check(leader_of(Node(world, "--data copy")))

    leader.kill()
    topic.check(leader_of(*replicas))
    leader.start()
    wait_until(lambda: sum(node.is_replica() for node in nodes) == 2, "two replicas have joined")

    def produce_and_count_jobs():
        topic.produce(leader, 8, LARGE_RECORD_BYTES)
        return sum(node.metric("ottla_jobs_for_leader_total") for node in nodes)

    wait_until(produce_and_count_jobs, "a replica runs a job")
    wait_until(lambda: leader_of(*nodes).metric("ottla_runs"), "the leader has recorded the run")
    for node in nodes:
        topic.check(node)


def level(world):
    """A rolling upgrade. The operator can raise the level only once all nodes support it."""
    old_version = "--set ottla.cluster.level.max=11"
    nodes = start_cluster(world, f"--bucket {world.url} {old_version}")
    topic, command = Topic(world, nodes[0]), f"cluster level -o json -b {nodes[1].address}"
    for node in reversed(nodes):
        world.ottla(f"{command} 12", fails=True)
        node.process.terminate()
        assert node.process.wait(30) == 0
        leader_of(*(other for other in nodes if other is not node))
        node.flags = node.flags.replace(old_version, "")
        node.start()
        wait_until(lambda: sum(node.is_replica() for node in nodes) == 2, "two replicas have joined")
        topic.produce(node, 1, LARGE_RECORD_BYTES)
    [highest] = json.loads(world.ottla("config ottla.cluster.level.max -o json"))
    assert json.loads(world.ottla(command)) == {"level": 11, "highest": int(highest["value"])}
    world.ottla(f"{command} 12")
    wait_until(lambda: json.loads(world.ottla(command))["level"] == 12, "the level is raised")
    topic.check(nodes[1])
    world.ottla(f"{command} 11", fails=True)
    said = world.ottla(f"serve --listen 0 --http off --bucket {world.url} {old_version}", fails=True)
    assert "level" in said, said
    print("   ", said.splitlines()[-1])
    check_cost(world, nodes)


def check_cost(world, nodes):
    addresses = " ".join(f"--http 127.0.0.1:{node.http}" for node in nodes)
    counted = json.loads(world.ottla(f"cost {addresses} --seconds 3 -o json"))
    assert {"put", "get"} <= {row["class"] for row in counted["requests"]} and counted["per_month"] > 0, counted
    estimate, prices = "cost --rate 50MB/s --nodes 3", world.folder / "prices.toml"
    assert "data objects" in world.ottla(estimate)
    prices.write_text("put = 10\nlist = 10\nget = 0.8")
    default, doubled = (json.loads(world.ottla(f"{estimate} -o json {flag}")) for flag in ["", "--prices prices.toml"])
    assert math.isclose(doubled["per_month"], 2 * default["per_month"]) and default["per_month"] > 0
    for content, text in [("post = 1", "post is not one of"), ("put = free", "--prices prices.toml")]:
        prices.write_text(content)
        assert text in world.ottla(f"{estimate} --prices prices.toml", fails=True)


def outage(world):
    """The bucket is away for longer than a request is repeated."""
    nodes = [Node(world, f"--bucket {world.url}") for _ in range(2)]
    topic = Topic(world, leader := leader_of(*nodes))
    topic.produce(leader, 10)
    replica = nodes[nodes[0] is leader]
    wait_until(replica.is_replica, "a replica has joined")
    world.proxy.is_down = True
    wait_until(lambda: "nothing is acknowledged" in leader.log.read_text(), "the leader warns")
    leader.process.terminate()
    assert leader.process.wait(60) == 1
    world.proxy.is_down = False
    topic.check(leader_of(replica))


def archive(world):
    node = leader_of(Node(world, f"--data data --bucket {world.url} --archive --set ottla.tail.max.batches=4"))
    topic = Topic(world, node)
    for _ in range(6):
        topic.produce(node, 100)
    wait_until(lambda: node.metric("ottla_runs"), "a run exists")
    assert not list(world.folder.glob("data/run-*"))
    world.proxy.is_down = True
    topic.produce(node, 1)
    assert node.metric("ottla_archive_lag_bytes") > 0
    node.kill()
    world.proxy.is_down = False
    node.start()
    wait_until(lambda: leader_of(node).metric("ottla_archive_lag_bytes") == 0, "the archive catches up")
    node.kill()
    shutil.rmtree(world.folder / "data")
    world.ottla(f"restore {world.url} data --resume")
    node.start()
    topic.produce(leader_of(node), 100)
    topic.check(node)
    node.process.terminate()
    assert node.process.wait(30) == 0
    world.ottla(f"restore {world.url} copy")
    topic.check(leader_of(Node(world, "--data copy")))


def commands(world):
    """The commands that use a bucket while no node runs."""
    node = leader_of(Node(world, "--data data"))
    topic = Topic(world, node)
    topic.produce(node, 100)
    node.kill()
    world.ottla(f"import folder data --bucket {world.url}")
    world.ottla(f"user add admin --bucket {world.url}", "password\n")
    assert "admin" in world.ottla(f"user list --bucket {world.url}")
    node = leader_of(Node(world, f"--bucket {world.url} --set ottla.history.ms=3600000"))
    topic.check(node)
    world.ottla(f"topic delete orders -b {node.address}")
    node.process.terminate()
    assert node.process.wait(30) == 0
    assert "orders" in world.ottla(f"history {world.url}")
    assert "--bucket" in world.ottla(f"serve --data {world.url}", fails=True)


def secrets(world):
    """The most detailed log has no credentials, also if requests fail."""
    hidden, variants = [SECRET, AZURE_KEY], [{}]
    if world.service is AZURE:
        sas = container_sas()
        hidden.append(sas.partition("sig=")[2])
        variants += [
            {"AZURE_STORAGE_ACCOUNT_KEY": "", "AZURE_STORAGE_CONNECTION_STRING": f"AccountName=ottla;AccountKey={AZURE_KEY}"},
            {"AZURE_STORAGE_CONNECTION_STRING": "", "AZURE_STORAGE_SAS_TOKEN": sas},
        ]
    for number, variables in enumerate(variants):
        world.environment |= variables
        world.proxy.is_down = False
        node = leader_of(Node(world, f"--bucket {world.url}-{number} --log trace"))
        world.proxy.is_down = True
        said = world.ottla(f"bucket probe {world.url}", fails=True)
        node.kill()
        said += node.log.read_text()
        assert "credentials for the bucket" in said and "503" in said, said
        assert not any(secret in said for secret in hidden), said


SETUP_CHECKS = [refusals, tls, commands, secrets]
SERVING_CHECKS = [takeovers, zones, isolation, faults_and_restore, data_objects, level, outage, archive]
CHECKS = {check.__name__: check for check in SETUP_CHECKS + SERVING_CHECKS}

if __name__ == "__main__":
    store, *names = sys.argv[1:] or sys.exit(__doc__)
    for name in names or CHECKS:
        with tempfile.TemporaryDirectory() as folder, World(store, pathlib.Path(folder)) as world:
            begun = time.monotonic()
            try:
                CHECKS[name](world)
            except Exception:
                print(*(log.read_text()[-3000:] for log in world.folder.glob("*.log")), sep="\n")
                raise
            print(f"{store}: {name} passed in {time.monotonic() - begun:.0f} s", flush=True)
