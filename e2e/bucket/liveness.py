"""Checks with processes that the nodes of a cluster stay available and observable, as docs/guide/cluster.md says.

python3 e2e/bucket/liveness.py versitygw|moto [CHECK...]
"""

import pathlib
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error

from harness import OTTLA, Node, World, leader_of, start_cluster, wait_until

BUCKET = "--bucket s3://events/shop"


def status(node, path):
    """The status of an HTTP request; 0 if the port is closed."""
    try:
        node.page(path)
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return 0
    return 200


def start_under_load(world):
    """A node becomes ready while 200 records a second are written, and each request to the store takes 50 ms."""
    leader = leader_of(Node(world, BUCKET))
    world.ottla(f"topic create orders -b {leader.address}")
    world.proxy.delay = 0.05
    producer = subprocess.Popen([OTTLA, "produce", "orders", "-b", leader.address], stdin=subprocess.PIPE, bufsize=0)
    world.callback(producer.wait)
    world.callback(producer.kill)
    done = threading.Event()

    def write():
        while not done.wait(0.005):
            producer.stdin.write(b"record\n")

    writer = threading.Thread(target=write)
    writer.start()
    try:
        wait_until(lambda: world.proxy.requests["PUT"] > 500, "the leader has written 500 slots", 180)
        begun, node = time.monotonic(), Node(world, BUCKET)
        wait_until(lambda: status(node, "/ready") == 200, "the node is ready")
        print(f"    ready after {time.monotonic() - begun:.1f} s")
        assert producer.poll() is None and node.is_replica()
        assert "replaying the log" in node.log.read_text()
    finally:
        done.set()
        writer.join()


def http_during_outage(world):
    """While no node reaches the bucket, a replica keeps its role, is not ready, and reports a fault."""
    _, replica = start_cluster(world, BUCKET, count=2)
    world.proxy.is_down = True
    wait_until(lambda: replica.metric("ottla_node_fault") == 1 and status(replica, "/ready") == 503, "the replica reports the fault", 120)
    for _ in range(10):
        assert [status(replica, path) for path in ["/health", "/ready", "/metrics"]] == [200, 503, 200]
        time.sleep(0.3)
    assert replica.is_replica()
    world.proxy.is_down = False
    wait_until(lambda: status(replica, "/ready") == 200, "the node is ready again")


def quiet_takeover(world):
    """The successor of a leader that stops has nothing to warn of."""
    leader, replica = start_cluster(world, BUCKET, count=2)
    leader.process.terminate()
    leader_of(replica)
    assert "WARN" not in replica.log.read_text()


def other_settings(world):
    """A node without the cluster's authorizer ends, also when no other node runs."""
    leader = leader_of(Node(world, f"{BUCKET} --set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
    for _ in range(2):
        node = Node(world, BUCKET)
        assert node.process.wait(60) == 2
        said = node.log.read_text()
        assert "authorizer.class.name" in said and "Ottla serves" not in said
        leader.kill()
    print("   ", said.splitlines()[-1])
    newer = f"{BUCKET} --set ottla.cluster.settings.version=1"
    node = Node(world, newer)
    assert node.process.wait(60) != 0 and "ottla.security.off=authorizer" in node.log.read_text()
    leader_of(Node(world, f"{newer} --set ottla.security.off=authorizer"))


CHECKS = {check.__name__: check for check in [start_under_load, http_during_outage, quiet_takeover, other_settings]}

if __name__ == "__main__":
    store, *names = sys.argv[1:] or sys.exit(__doc__)
    for name in names or CHECKS:
        with tempfile.TemporaryDirectory() as folder, World(store, pathlib.Path(folder)) as world:
            try:
                CHECKS[name](world)
            except Exception:
                print(*(log.read_text()[-3000:] for log in world.folder.glob("*.log")), sep="\n")
                raise
            print(f"{store}: {name} passed", flush=True)
