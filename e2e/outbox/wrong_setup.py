"""Each mistake stops one outbox, with a message that names the fix."""

import re
import subprocess

from postgres import AS_SERVER, PASSWORD, hand_over
from processes import free_port
from world import rows


def server_is_not_set_up(world):
    def restart_with(wal_level):
        world.db.set(wal_level=wal_level)
        world.db.stop()
        world.db.start()

    restart_with("replica")
    world.db.sql("ALTER ROLE ottla NOREPLICATION")
    world.start("stopped", "rds.logical_replication")
    restart_with("logical")
    table = (
        "CREATE TABLE outbox (id uuid DEFAULT gen_random_uuid(), aggregatetype text, payload jsonb) PARTITION BY HASH (id);"
        "CREATE TABLE part PARTITION OF outbox FOR VALUES WITH (MODULUS 1, REMAINDER 0);"
        "ALTER TABLE outbox ENABLE ROW LEVEL SECURITY"
    )
    fixes = [
        ("rds_replication", "ALTER ROLE ottla REPLICATION"),
        ('"public"."outbox" does not exist', table),
        ('"ottla_shop" does not exist', "CREATE PUBLICATION ottla_shop WITH (publish = 'delete')"),
        ("lacks the table", None),
        ("leaves out inserts", None),
        ("names of partitions", "ALTER PUBLICATION ottla_shop SET (publish_via_partition_root = true)"),
        ("grant it SELECT", "GRANT SELECT ON outbox TO ottla"),
        ("grant it DELETE", "GRANT DELETE ON outbox TO ottla"),
        ("BYPASSRLS", "ALTER ROLE ottla BYPASSRLS"),
        ("column.key", "ALTER TABLE outbox ADD aggregateid text"),
        ("primary key", f"ALTER TABLE outbox ADD PRIMARY KEY (id); {rows(1, 1)}"),
    ]
    for reason, fix in fixes:
        advice = world.await_state("stopped", reason)["reason"]
        world.db.sql(fix or re.search("run (.*)", advice)[1])
    world.await_state("streaming")
    world.db.sql(rows(2, 2))
    world.expect([1, 2])
    world.await_empty_table()
    world.db.sql("ALTER PUBLICATION ottla_shop SET TABLE outbox WHERE (id IS NOT NULL)")
    world.await_state("stopped", "row filter")


def wrong_settings_affect_no_other_outbox(world):
    url = world.db.url("ottla")
    world.environment["PGPASSWORD"] = PASSWORD
    world.db.sql("SELECT pg_create_physical_replication_slot('physical'); CREATE UNLOGGED TABLE unlogged ()")
    mistakes = [
        ({"password": ""}, "asks for a password"),
        ({"password": "wrong"}, ".password"),
        ({"url": url.replace("@", f":{PASSWORD}@")}, "contains a password"),
        ({"url": f"{url}x"}, "does not exist"),
        ({"url": f"{url}?sslmode=require"}, "does not offer TLS"),
        ({"url": f"postgres://ottla@127.0.0.1:{world.nodes[0].http_port}"}, "protocol"),
        ({"slot": "No Slot"}, "lowercase"),
        ({"slot": "physical"}, "another database or kind"),
        ({"slot": "ottla_shop", "url": world.outbox["url"]}, "uses the same slot"),
        ({"table": "unlogged"}, "would reach the slot"),
        ({"topic": "outbox.event.$route"}, "in place of the route"),
        ({"headers": "type:header:eventType"}, "COLUMN:HEADER"),
        ({"publication": "ottla_shop", "column.order": "time"}, 'no column "time"'),
    ]
    for number, (settings, _) in enumerate(mistakes):
        settings = {"url": url, "password": PASSWORD} | settings
        world.settings |= {f"ottla.outbox.wrong{number}.{key}": value for key, value in settings.items()}
    world.begin()
    for number, (_, reason) in enumerate(mistakes):
        world.await_state("stopped", reason, f"wrong{number}")
    world.db.sql(rows(1, 1))
    world.expect([1])
    pages = [world.nodes[0].get(path) for path in ["/outboxes", "/config", "/findings", "/ready"]]
    flags = [f"--set={key}={value}" for key, value in world.settings.items()]
    outputs = [world.ottla("outbox", "describe"), world.ottla("cluster", "config"), world.offline("config", "--changed", *flags)]
    assert not any(PASSWORD in text for text in pages + outputs)


def logins(world):
    key = world.pair.home / "server.pem"
    request = ["-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=db", "-addext", "subjectAltName=IP:127.0.0.1"]
    certificate = world.pair.home / "certificate.pem"
    subprocess.run(["openssl", "req", *request, "-keyout", key, "-out", certificate], check=True, capture_output=True)
    world.create_schema()
    methods = [("scram-sha-256", f"sslmode=verify-full&sslrootcert={certificate}&channel_binding=require"), ("md5", ""), ("password", "")]
    for number, (method, parameters) in enumerate(methods):
        (world.db.data / "pg_hba.conf").write_text(f"hostssl all ottla all {method}\nhost all postgres all scram-sha-256\n")
        world.db.set(ssl="on", ssl_key_file=hand_over(key), ssl_cert_file=certificate)
        world.outbox["url"] = f"{world.db.url('ottla')}?{parameters}"
        world.start()
        world.db.sql(f"SET password_encryption = md5; ALTER ROLE ottla PASSWORD '{PASSWORD}'; {rows(number, number)}")
        world.expect(range(number + 1))
        world.kill()
    refusals = [("channel_binding=require", "needs TLS and SCRAM"), ("sslrootcert=system", "check sslmode"), ("sslmode=disable", "pg_hba")]
    for parameters, reason in refusals:
        world.outbox["url"] = f"{world.db.url('ottla')}?{parameters}"
        world.start("stopped", reason)
        world.kill()


def pgbouncer(world):
    port = free_port()
    home = world.pair.home
    (home / "users").write_text(f'"ottla" "{PASSWORD}"\n')
    (home / "pgbouncer.ini").write_text(
        f"[databases]\npostgres = host=127.0.0.1 port={world.db.port}\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
        f"listen_port = {port}\nunix_socket_dir =\nauth_type = scram-sha-256\nauth_file = {home}/users\n"
    )
    world.spawn("pgbouncer", ["/usr/sbin/pgbouncer", home / "pgbouncer.ini"], **AS_SERVER)
    version = subprocess.check_output(["/usr/sbin/pgbouncer", "--version"], text=True).split()[1]
    world.outbox["url"] = f"postgres://ottla@127.0.0.1:{port}/postgres"
    world.create_schema()
    if tuple(map(int, version.split("."))) < (1, 23):
        world.start("stopped", "PgBouncer before 1.23")
    else:
        world.start()
