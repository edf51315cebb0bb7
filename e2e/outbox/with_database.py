"""Runs a command with OUTBOX_URL set to a database that has the outbox `shop` with three rows and a position."""

import os
import subprocess
import sys

from postgres import PASSWORD
from world import World, rows

with World("with-database") as world, world.db.connect() as holder:
    world.create_schema()
    world.db.sql(rows(1, 3))
    world.db.sql("SELECT ottla.advance_offset('projection', 'staged', 0, 1)")
    # The rows can be read but not deleted, so their ids stay in the broker's state.
    holder.execute("LOCK outbox IN SHARE MODE")
    passwords = world.folder / "pgpass"
    passwords.write_text("*:*:*:*:" + PASSWORD.replace(":", "\\:"))
    sys.exit(subprocess.call(sys.argv[1:], env=os.environ | {"OUTBOX_URL": f"{world.db.url('ottla')}?passfile={passwords}"}))
