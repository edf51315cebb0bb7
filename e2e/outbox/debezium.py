"""Debezium's outbox event router on Kafka Connect, as the control."""

from postgres import PASSWORD
from processes import WORK, free_port

STRING = "org.apache.kafka.connect.storage.StringConverter"
JSON = "org.apache.kafka.connect.json.JsonConverter"
TUNED = {"poll.interval.ms": 5, "max.batch.size": 8192, "max.queue.size": 32768, "producer.override.linger.ms": 0}
TUNED |= {"producer.override.batch.size": 262144}


def start(world, *connectors):
    """Each argument has the settings in which one connector differs. Returns the process of the worker."""
    worker = {
        "bootstrap.servers": world.bootstrap,
        "listeners": f"http://127.0.0.1:{free_port()}",
        "offset.storage.file.filename": world.folder / "connect.offsets",
        "plugin.discovery": "service_load",
        "key.converter": STRING,
        "value.converter": STRING,
    }
    connector = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": "127.0.0.1",
        "database.port": world.db.port,
        "database.user": "ottla",
        "database.password": PASSWORD,
        "database.dbname": "postgres",
        "plugin.name": "pgoutput",
        "publication.name": "ottla_shop",
        "publication.autocreate.mode": "disabled",
        "table.include.list": "public.outbox",
        "transforms": "outbox",
        "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
    }
    named = [connector | dict.fromkeys(["name", "topic.prefix", "slot.name"], f"debezium{n}") | own for n, own in enumerate(connectors)]
    files = []
    for number, settings in enumerate([worker, *named]):
        files.append(world.folder / f"connect-{number}.properties")
        files[-1].write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    java = ["java", "-Xmx1g", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{WORK}/jars/*"]
    return world.spawn("connect", [*java, "org.apache.kafka.connect.cli.ConnectStandalone", *files])


def await_streaming(world, connectors=1):
    streams = "pg_stat_replication WHERE application_name LIKE 'Debezium%' AND state = 'streaming'"
    world.db.await_true(f"SELECT count(*) = {connectors} FROM {streams}")
