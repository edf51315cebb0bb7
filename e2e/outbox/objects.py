"""Outboxes that are created, altered and deleted while the broker runs."""

import json
import re
import shlex
import time

from postgres import PASSWORD, VERSION
from processes import PATIENCE, free_port, kill, wait_until
from world import rows

SLOTS = "SELECT count(*) FROM pg_replication_slots"


def start_empty(world, **settings):
    world.outbox = {}
    world.settings |= {"password.encoder.secret": "one", **settings}
    world.create_schema()
    world.start(state=None)


def create(world, *flags, name="shop", url=None, password=PASSWORD, fails=False):
    return world.ottla("outbox", "create", name, f"--url={url or world.pair.url('ottla')}", *flags, password=password, fails=fails)


def assert_no_file_has(folder, text):
    files = [path for path in folder.rglob("*") if path.is_file()]
    assert files and not [path for path in files if text.encode() in path.read_bytes()]


def life_of_an_outbox(world):
    audit = world.folder / "audit.json"
    start_empty(world, **{"ottla.audit.log": audit})
    world.db.sql(rows(1, 2))
    assert "it is streaming" in create(world)
    assert "already exists" in create(world, fails=True) and "already exists" in create(world, "--if-not-exists")
    world.expect([1, 2])
    # The default SQL and the default settings give an outbox that recovers by itself.
    world.await_empty_table()
    world.kill()
    world.db.drop_slots()
    world.db.sql(rows(3, 4))
    world.start()
    world.expect([1, 2, 3, 4])
    world.await_finding("outbox-unlimited-wal")
    assert "outbox-unprotected" not in world.findings()

    assert "it is streaming" in world.ottla("outbox", "alter", "shop", "--config=topic=events")
    world.db.sql(rows(5, 5))
    world.expect([5], "events")
    assert re.search("topic +events", world.ottla("outbox", "describe", "shop"))
    world.ottla("outbox", "alter", "shop", "--delete-config=ottla.outbox.shop.topic")
    assert "cannot change" in world.ottla("outbox", "alter", "shop", "--config=slot=other", fails=True)
    world.db.sql(rows(6, 6))
    world.expect([1, 2, 3, 4, 6])

    assert "slot dropped" in world.ottla("outbox", "delete", "shop")
    assert not world.status() and world.db.value(SLOTS) == 0
    wait_until(lambda: set(world.findings()) <= {"outbox-recovered"}, "the findings end")
    subjects = [entry["subject"] for entry in map(json.loads, audit.read_text().splitlines()) if "outbox" in str(entry)]
    assert [subject.split()[1] for subject in subjects] == ["Create", "Create", "Alter", "Alter", "Alter", "Delete"], subjects
    world.kill()
    world.start(state=None)
    assert json.loads(world.ottla("outbox", "describe", "-ojson")) == []
    assert "it is streaming" in create(world)
    assert_no_file_has(world.folder / "data", PASSWORD)
    assert PASSWORD not in audit.read_text() + world.ottla("outbox", "describe", "-ojson") + world.nodes[0].get("/outboxes")


def altered_under_load(world):
    """Each change ends the relay at an arbitrary point."""
    start_empty(world)
    create(world)
    for number in range(10):
        world.db.sql(rows(5000 * number + 1, 5000 * (number + 1)))
        time.sleep(number / 50)
        world.ottla("outbox", "alter", "shop", f"--config=tombstones={number % 2 == 0}")
    world.expect(range(1, 50_001))
    world.await_empty_table()
    assert world.status()["can_recover"]


def created_in_a_cluster(world):
    world.use_bucket(nodes=2)
    start_empty(world)
    leader = world.leader()
    [replica] = [node for node in world.nodes if node is not leader]
    world.offline("outbox", "create", "shop", f"--url={world.db.url('ottla')}", "-b", f"127.0.0.1:{replica.port}", password=PASSWORD)
    world.db.sql(rows(1, 1))
    world.expect([1])
    kill(leader.process)
    world.nodes = [replica]
    world.db.sql(rows(2, 2))
    world.await_empty_table()
    world.expect([1, 2])
    replica.process.terminate()
    replica.process.wait(PATIENCE)
    assert_no_file_has(world.folder / "store", PASSWORD)


def created_again(world):
    """A table that was there before the SQL keeps its rows, so a second outbox would repeat them."""
    world.db.sql("CREATE TABLE outbox (id serial PRIMARY KEY, aggregatetype text, aggregateid text, payload jsonb)")
    start_empty(world)
    create(world)
    world.db.sql(rows(1, 1))
    world.expect([1])
    # From PostgreSQL 17, the slot itself can fail over.
    if VERSION < 17:
        assert "without ottla.outbox.shop.delete=true" in world.await_finding("outbox-unprotected")
    world.ottla("outbox", "delete", "shop")
    assert "may have published them" in create(world)
    world.ottla("outbox", "alter", "shop", "--config=start=now")
    world.db.sql(rows(2, 2))
    world.expect([1, 2])
    assert world.db.value("SELECT count(*) FROM outbox") == 2


def passwords(world):
    start_empty(world)
    assert "Check ottla.outbox.shop.password" in create(world, password="wrong")
    (world.folder / "password").write_bytes(f"{PASSWORD}\r\n".encode("utf-16"))
    assert "it is streaming" in world.ottla("outbox", "alter", "shop", f"--password-file={world.folder}/password")
    assert "password is empty" in world.ottla("outbox", "alter", "shop", f"--url={world.db.url('ottla')}", password="", fails=True)
    world.kill()
    world.settings["password.encoder.secret"] = "two"
    world.start("stopped", "a different password.encoder.secret")
    assert "--keep-slot" in world.ottla("outbox", "delete", "shop", fails=True)
    assert "it is streaming" in world.ottla("outbox", "alter", "shop", "--new-password", password=PASSWORD)
    world.kill()
    del world.settings["password.encoder.secret"]
    world.start("stopped", "start the broker with password.encoder.secret")
    assert "password.encoder.secret" in create(world, name="other", fails=True)
    world.ottla("outbox", "delete", "shop", "--keep-slot")
    assert not world.status() and world.db.value(SLOTS) == 1


def client_cannot_use_the_credentials_of_the_broker(world):
    start_empty(world)
    url = world.db.url("ottla")
    for parameter in ["passfile", "service", "sslcert", "sslkey"]:
        assert "startup settings" in create(world, url=f"{url}?{parameter}=file", fails=True)
    (world.db.data / "pg_hba.conf").write_text("host all all all trust\n")
    world.db.set(work_mem="4MB")
    assert "must log in with its password" in create(world, password="anything")
    assert world.db.value(SLOTS) == 0


def mistakes_change_nothing(world):
    start_empty(world)
    url = world.db.url("ottla")
    create(world, url=url)
    for flag, reason in [
        ("tabel=events", "table"),
        ("delete=yes", "auto"),
        ("slot=ottla_shop", "same slot"),
        ("topic=a b", "topic name"),
        (f"headers={'x' * 3000}", "2048 bytes"),
        ("password=x", "--password-file"),
    ]:
        assert reason in create(world, f"--config={flag}", name="other", url=url, fails=True)
    assert "1 to 57" in create(world, name="a.b", fails=True)
    assert "contains a password" in create(world, name="other", url=url.replace("@", f":{PASSWORD}@"), fails=True)
    assert "shop" in world.ottla("outbox", "alter", "shp", "--config=topic=a", fails=True)
    assert not world.status("other")
    # An outbox that has never started needs no database to be deleted.
    assert "it is waiting" in create(world, name="other", url=f"postgres://ottla@127.0.0.1:{free_port()}/shop")
    world.ottla("outbox", "delete", "other")
    world.db.stop()
    assert "--keep-slot" in world.ottla("outbox", "delete", "shop", fails=True) and world.status()


def advice_has_the_settings(world):
    start_empty(world)
    world.db.sql(f"CREATE ROLE relay LOGIN REPLICATION PASSWORD '{PASSWORD}'")
    advice = create(world, "-ctable=my $$ events", "-cpublication=mine", "-ccolumn.value=body", url=world.db.url("relay"))
    world.db.sql(world.offline(*shlex.split(re.search("`ottla (outbox sql.*?)`", advice)[1])))
    world.db.sql("""INSERT INTO "my $$ events" (aggregatetype, body) VALUES ('order', '1')""")
    world.expect([1])
    assert world.await_state("streaming")["can_recover"]


def startup_settings_become_an_object(world):
    world.settings["password.encoder.secret"] = "one"
    world.begin()
    world.db.sql(rows(1, 1))
    world.expect([1])
    assert "startup settings" in create(world, fails=True)
    assert "startup settings" in world.ottla("outbox", "alter", "shop", "--config=topic=a", fails=True)
    world.kill()
    world.outbox = {}
    world.db.sql(rows(2, 2))
    world.start("unconfigured")
    assert "it is streaming" in create(world, "--if-not-exists")
    world.expect([1, 2])
    assert world.status()["recoveries"] == 0


def needs_permission(world):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    start_empty(world, **{"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"})
    create(world)
    for operation in ["describe", "alter-configs", "create"]:
        world.ottla("acl", "add", "--principal=User:ANONYMOUS", f"--operation={operation}", "--cluster")
    world.kill()
    del world.settings["super.users"]
    world.start(state=None)
    assert "Alter permission" in create(world, name="other", fails=True)
    assert "Alter permission" in world.ottla("outbox", "alter", "shop", "--config=topic=a", fails=True)


def copy_does_not_start_an_outbox(world):
    """The original's has not started, so it has no position that the copy could hold."""
    start_empty(world)
    world.db.sql(f"REVOKE SELECT ON outbox FROM ottla; {rows(1, 1)}")
    assert "it is stopped" in create(world)
    world.kill()
    world.offline("restore", world.folder / "data", world.folder / "staging")
    world.db.sql("GRANT SELECT ON outbox TO ottla")
    world.storage = [f"--data={world.folder}/staging"]
    world.start("paused")
    assert world.db.value(SLOTS) == 0
    world.ottla("outbox", "resume", "shop")
    world.expect([1])
