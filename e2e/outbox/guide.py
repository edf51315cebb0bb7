"""Runs the commands of docs/guide/outbox.md, and then the example service."""

import os
import re
import subprocess
import sys

from postgres import BIN, PASSWORD
from processes import PATIENCE, ROOT, kill, wait_until
from world import INSERT, OTTLA, TOPIC


def first_record_and_example(world):
    node = world.nodes[0]
    world.db.sql("DROP ROLE ottla")
    environment = {"PATH": f"{os.path.dirname(OTTLA)}:{BIN}:{os.defpath}", "PGHOST": "127.0.0.1", "PGPORT": str(world.db.port)}
    environment |= {"PGUSER": "postgres", "PGDATABASE": "postgres", "PGPASSWORD": PASSWORD, "RELAY_PASSWORD": PASSWORD}
    environment["BROKER_SECRET"] = "of the guide"
    printed = ""
    for block in re.findall("```sh\n(.*?)\n```", (ROOT / "docs/guide/outbox.md").read_text(), re.DOTALL):
        # Only the addresses differ from the page.
        block = block.replace("postgres://ottla@localhost/shop", world.db.url("ottla"))
        if "ottla serve" in block:
            addresses = f"--listen=127.0.0.1:{node.port} --http=127.0.0.1:{node.http_port} --registry=off"
            node.process = world.spawn("broker-guide", ["bash", "-c", f"exec env {block} {addresses}"], env=environment, cwd=world.folder)
            wait_until(lambda: node.get("/ready"), "the node is ready")
        else:
            block = re.sub(r"(^|\| )(ottla \w+)", f"\\1\\2 -b {world.bootstrap}", block, flags=re.MULTILINE)
            printed += subprocess.check_output(["bash", "-eo", "pipefail", "-c", block], env=environment, text=True, timeout=PATIENCE)
    assert '{"total": 25}' in printed and "streaming" in printed, printed
    assert world.status()["can_recover"]
    world.await_empty_table()

    command = [sys.executable, ROOT / "examples/outbox/billing.py", world.bootstrap, world.db.url()]
    service = world.spawn("billing", command, env=environment)
    world.db.sql(f"""{INSERT} VALUES ('order', 'alice', '{{"total": 5}}')""")
    world.expect([{"amount": 25, "balance": 25}, {"amount": 5, "balance": 30}], "outbox.event.invoice")
    wait_until(lambda: world.committed("billing", TOPIC) == world.records(2)[-1].offset() + 1, "the offset is committed")
    kill(service)
