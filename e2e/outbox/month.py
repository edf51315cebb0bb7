"""A small team's first month, with the commands of the guide, while orders flow from PostgreSQL back into PostgreSQL.

Each order must end up with exactly one invoice, and an erased customer must be in no file or object.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from chain import DOUBLED, MISSING, ORDER, TABLES, await_invoice, place_orders, supervise
from confluent_kafka import Producer
from postgres import PASSWORD
from processes import PATIENCE, ROOT, free_port, is_listening, wait_until
from world import OTTLA, TOPIC, World

SECRET = "12 Secret Street"
ARCHIVE = "s3://events/archive"
# Stands for the five minutes of the default.
DELETE_DELAY = "--set ottla.bucket.delete.delay.ms=5s"


def guide(page):
    return (ROOT / "docs/guide" / page).read_text()


def contains(folder, text):
    return subprocess.run(["grep", "-rqF", text, folder], check=False).returncode == 0


class Month:
    def __init__(self, world, pool):
        self.world, self.pool = world, pool
        self.node = world.nodes[0]
        self.stops = {}
        self.broker = None
        world.use_bucket()
        world.nodes = [self.node]
        world.environment |= {
            "PATH": f"{os.path.dirname(OTTLA)}:{os.defpath}",
            "OTTLA_BOOTSTRAP_SERVER": world.bootstrap,
            "OTTLA_REGISTRY": "off",
            "RELAY_PASSWORD": PASSWORD,
            "KAFKA_PASSWORD_ENCODER_SECRET": "of the month",
        }

    def command(self, page, beginning, replacements=()):
        """The first command of a page that begins like this. Only names and addresses may be replaced."""
        line = next(line.strip() for line in guide(page).splitlines() if line.strip().startswith(beginning))
        for old, new in replacements:
            assert old in line, f"{line} lacks {old}"
            line = line.replace(old, new)
        print(f"$ {line}", flush=True)
        return line

    def run(self, line, check=True):
        options = {"env": self.world.environment, "cwd": self.world.folder, "timeout": 5 * PATIENCE}
        result = subprocess.run(["bash", "-c", line], check=False, capture_output=True, text=True, **options)
        assert not (check and result.returncode), result
        return result

    def serve(self, name, line):
        command = ["bash", "-c", f"exec {line} {DELETE_DELAY}"]
        return self.world.spawn(f"broker-{name}", command, env=self.world.environment, cwd=self.world.folder)

    def serve_alone(self, line):
        self.broker = self.serve("alone", f"{line} --listen {self.world.bootstrap} --http 127.0.0.1:{self.node.http_port}")
        wait_until(lambda: self.node.get("/ready"), "the broker is ready")

    def stop_broker(self):
        self.broker.terminate()
        assert self.broker.wait(PATIENCE) == 0

    def start(self, name, work, *arguments):
        is_done = threading.Event()
        self.stops[name] = (is_done, self.pool.submit(work, self.world, *arguments, is_done))

    def stop(self, name):
        is_done, future = self.stops.pop(name)
        is_done.set()
        future.result()

    def apply(self):
        world = self.world
        world.create_schema()
        world.db.sql(TABLES)
        compacted = {"cleanup.policy": "compact"}
        topics = [{"name": name, "partitions": 3} for name in [TOPIC, "invoices"]]
        topics += [{"name": name, "partitions": 5, "config": compacted} for name in ["customers", "bills", "shipments"]]
        outbox = {"name": "shop", "url": world.outbox["url"], "password_env": "RELAY_PASSWORD", "config": {"delete": "true"}}
        (world.folder / "shop.yaml").write_text(json.dumps({"topics": topics, "outboxes": [outbox]}))
        self.serve_alone("ottla serve --data ottla-data")
        dry_run = self.command("apply.md", "ottla apply shop.yaml --dry-run")
        assert self.run(dry_run, check=False).returncode == 3
        self.run(dry_run.removesuffix(" --dry-run"))
        self.run(dry_run)
        self.start("orders", place_orders)
        for name in ["billing", "projection"]:
            self.start(name, supervise, name)
        self.write_customers()

    def write_customers(self):
        """With librdkafka's partitioner, which differs from that of the commands."""
        producer = Producer({"bootstrap.servers": self.world.bootstrap})
        for customer in range(100):
            value = json.dumps({"customer": customer, "address": SECRET if customer == 42 else "elsewhere"})
            producer.produce("customers", value, str(customer))
            for topic in ["bills", "shipments"]:
                for number in range(10):
                    producer.produce(topic, value, f"{customer}-{number}")
        assert producer.flush(PATIENCE) == 0

    def archived(self):
        return self.command("archive.md", "ottla serve", [("s3://events/shop", ARCHIVE)])

    def add_archive(self):
        self.stop_broker()
        self.serve_alone(self.archived())
        wait_until(lambda: self.node.metric("ottla_archive_backfill_bytes") == 0, "the archive is complete")

    def lose_directory(self):
        self.broker.kill()
        self.broker.wait()
        shutil.rmtree(self.world.folder / "ottla-data")
        self.run(self.command("archive.md", "ottla restore", [("s3://events/shop", ARCHIVE)]))
        self.serve_alone(self.archived())

    def erase_customer(self):
        assert contains(self.world.folder / "store", SECRET)
        by_key = self.run(self.command("erasing.md", "ottla erase customers") + " --yes").stdout
        assert by_key.startswith("customers: erased 1 record"), by_key
        by_value = self.run(self.command("erasing.md", "ottla erase invoices", [("invoices", "bills")]) + " --yes").stdout
        assert by_value.count("erased 10 records") == 2 and "no other topic has a matching record" in by_value, by_value
        assert not contains(self.world.folder, SECRET)

    def move_to_three_nodes(self):
        self.stop_broker()
        self.run(self.command("cluster-from-broker.md", "ottla import folder") + f" --archive {ARCHIVE}")
        ports = [(":9092", f":{self.node.port}"), (":9080", f":{self.node.http_port}"), ("kafka.example", "127.0.0.1")]
        nodes = []
        for number in [1, 2, 3]:
            host = f"127.0.0.1{number}"
            line = self.command("one-address.md", "ottla serve", [*ports, (":9093", ":0"), ("10.0.0.1", host)])
            nodes.append(self.serve(number, line))
            self.run(f"ottla health --wait {PATIENCE} --http {host}:{self.node.http_port}")
        config = re.search("```haproxy\n(.*?)```", guide("one-address.md"), re.DOTALL)[1]
        for old, new in [*ports, ("port 9080", f"port {self.node.http_port}"), ("10.0.0.", "127.0.0.1")]:
            config = config.replace(old, new)
        (self.world.folder / "haproxy.cfg").write_text(config)
        self.world.spawn("haproxy", ["haproxy", "-db", "-f", self.world.folder / "haproxy.cfg"])
        wait_until(lambda: self.node.metric("ottla_spares") == 2, "the leader has two spares")
        await_invoice(self.world)
        nodes[0].kill()

    def export_to_kafka(self):
        world = self.world
        port = free_port()
        launch = [ROOT / "target/debug/xtask", "launch", "kafka", f"--dir={world.folder}/kafka", f"--port={port}"]
        world.spawn("kafka", launch)
        wait_until(lambda: is_listening(port), "Apache Kafka listens", 900)
        (world.folder / "kafka.properties").write_text("")
        names = [("kafka.example:9092", f"127.0.0.1:{port}"), ("--to-registry https://registry.example", "--no-schemas")]
        follow = self.command("exporting.md", "ottla export kafka", names)
        follower = world.spawn("export", ["bash", "-c", f"exec {follow}"], env=world.environment, cwd=world.folder)
        await_invoice(world)

        # Both services have a backlog when they move.
        self.stop("projection")
        time.sleep(2)
        self.stop("billing")
        self.stop("orders")
        for _ in range(50):
            world.db.sql(ORDER)
        world.await_empty_table()
        self.run("ottla outbox pause shop")
        follower.terminate()
        follower.wait(PATIENCE)
        # It refuses until the broker has noticed that the services are gone.
        finish = self.command("exporting.md", f"{guide_export()} --finish", names)
        wait_until(lambda: self.run(finish, check=False).returncode == 0, lambda: f"the export ends: {self.run(finish, check=False)}")
        assert world.db.value(MISSING) > 50
        world.db.sql((world.folder / "positions.sql").read_text())
        self.node.port = port
        for name in ["billing", "projection"]:
            self.start(name, supervise, name)


def guide_export():
    """The export's command without its last flag."""
    return re.search("(ottla export kafka .*) --follow", guide("exporting.md"))[1]


def main():
    with World("month") as world, ThreadPoolExecutor() as pool:
        month = Month(world, pool)
        try:
            for step in [month.apply, month.add_archive, month.lose_directory, month.erase_customer, month.move_to_three_nodes]:
                begun = time.monotonic()
                step()
                await_invoice(world)
                print(f"{step.__name__}: {time.monotonic() - begun:.0f} s", flush=True)
                time.sleep(3)
            month.export_to_kafka()
            with contextlib.suppress(AssertionError):
                wait_until(lambda: world.db.value(MISSING) == 0, "the chain ends")
            time.sleep(5)
        finally:
            for is_done, _ in month.stops.values():
                is_done.set()
        count, missing, doubled = (world.db.value(query) for query in ["SELECT count(*) FROM orders", MISSING, DOUBLED])
        has_secret = contains(world.folder, SECRET)
    print(f"{count} orders: {missing} invoices are missing, {doubled} are doubled, and the erased address is {'' if has_secret else 'not '}stored")
    sys.exit(bool(missing or doubled or has_secret))


main()
