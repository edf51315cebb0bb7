"""upgrade.py COMMIT BINARY: a shop that was set up from the guide of an earlier release takes the changelog's steps.

The commands and both services come from that commit, and only their addresses are changed.
"""

import os
import re
import shutil
import subprocess
import sys

from postgres import BIN, PASSWORD
from processes import PATIENCE, ROOT, wait_until
from world import INSERT, OTTLA, TOPIC, World

COMMIT, OLD_BINARY = sys.argv[1:]
INVOICES = "outbox.event.invoice"


def released(path):
    return subprocess.check_output(["git", "-C", ROOT, "show", f"{COMMIT}:{path}"], text=True)


class Shop:
    def __init__(self, world):
        self.world = world
        self.node = world.nodes[0]
        self.binary = OLD_BINARY
        self.totals = [25]
        blocks = re.findall("```sh\n(.*?)\n```", released("docs/guide/outbox.md"), re.DOTALL)
        self.setup, self.serve, self.first_record = (block.replace("postgres://ottla@localhost/shop", world.db.url("ottla")) for block in blocks)

    def options(self):
        variables = {"PATH": f"{os.path.dirname(self.binary)}:{BIN}:{os.defpath}", "OTTLA_BOOTSTRAP_SERVER": self.world.bootstrap}
        variables |= {"PGHOST": "127.0.0.1", "PGPORT": str(self.world.db.port), "PGUSER": "postgres", "PGDATABASE": "postgres"}
        return {"env": variables | {"PGPASSWORD": PASSWORD, "RELAY_PASSWORD": PASSWORD}, "cwd": self.world.folder}

    def run(self, lines):
        return subprocess.check_output(["bash", "-eo", "pipefail", "-c", lines], text=True, timeout=PATIENCE, **self.options())

    def start_broker(self):
        addresses = f"--listen={self.world.bootstrap} --http=127.0.0.1:{self.node.http_port}"
        self.node.process = self.world.spawn("broker", ["bash", "-c", f"exec {self.serve} {addresses}"], **self.options())
        self.world.await_state("streaming")

    def stop_broker(self):
        self.node.process.terminate()
        assert self.node.process.wait(PATIENCE) == 0

    def start_service(self, path, argument):
        file = self.world.folder / path.replace("/", "-")
        file.write_text(released(path))
        self.world.spawn(file.stem, [sys.executable, file, self.world.bootstrap, argument], **self.options())

    def order(self, total):
        """Both services must have processed this order and all earlier ones exactly once."""
        self.world.db.sql(f"""{INSERT} VALUES ('order', 'alice', '{{"total": {total}}}')""")
        self.run(f"echo {total} | ottla produce orders")
        self.totals.append(total)
        self.world.expect([{"amount": one, "balance": sum(self.totals[: at + 1])} for at, one in enumerate(self.totals)], INVOICES)
        assert len(self.world.records(len(self.totals) - 1, "receipts")) == len(self.totals) - 1
        end = self.world.records(len(self.totals))[-1].offset() + 1
        wait_until(lambda: self.world.committed("billing", TOPIC) == end, "the offset is committed")


def main():
    with World("upgrade") as world:
        world.db.sql("DROP ROLE ottla")
        shop = Shop(world)
        shop.run(shop.setup)
        shop.start_broker()
        assert '{"total": 25}' in shop.run(shop.first_record)
        shop.run("ottla topic create orders receipts")
        shop.start_service("examples/outbox/billing.py", world.db.url())
        shop.start_service("examples/python/billing.py", "a")
        shop.order(1)
        print(shop.run("ottla --version"), end="")

        shop.stop_broker()
        shop.binary = OTTLA
        shop.start_broker()
        shop.order(2)
        shop.run("ottla outbox sql shop --set ottla.outbox.shop.delete=true | psql -v ON_ERROR_STOP=1")
        shop.order(3)
        print(shop.run("ottla --version"), end="")

        shop.run("ottla backup monday --data shop-data")
        shop.stop_broker()
        shutil.rmtree(world.folder / "shop-data")
        shop.run("ottla restore monday shop-data --promote")
        shop.start_broker()
        shop.order(4)
    print("both services are exact before and after the upgrade, and after a restore")


main()
