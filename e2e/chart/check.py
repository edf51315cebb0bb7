"""Lints and renders each variant of the chart, runs its pods, and uses them with a stock client. e2e/chart/check starts this."""

import base64
import hashlib
import http.client
import json
import os
import pathlib
import socket
import ssl
import subprocess
import sys
import uuid

import kubernetes_validate
import yaml
from confluent_kafka import Consumer, KafkaError, Producer
from confluent_kafka.admin import (
    AdminClient,
    ConfigResource,
    NewTopic,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)
from kubelet import DEADLINE_SECONDS, Release, get, wait_until
from upgrade import check_volume_size

HERE = pathlib.Path(__file__).resolve().parent
CHART = HERE.parents[1] / "charts/ottla"
SCRATCH = pathlib.Path(sys.argv[1])
DOMAIN = "events.svc.cluster.local"
# Characters that a shell, a properties file or Kubernetes would interpret.
PASSWORD = 'p$(POD_NAME)\\ "a#=b'
SCRAM = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin", "sasl.password": PASSWORD}
PLAIN = {"sasl.mechanism": "PLAIN", "sasl.username": "carol", "sasl.password": PASSWORD}
TLS = {"ssl.ca.location": str(SCRATCH / "ca.crt")}
CERTIFICATE = {"ssl.certificate.location": str(SCRATCH / "client.crt"), "ssl.key.location": str(SCRATCH / "client.key")}
CLIENTS = {
    "default": {},
    "archive": {"security.protocol": "SSL"} | TLS | CERTIFICATE,
    "single-secured": {"security.protocol": "SASL_SSL"} | TLS | SCRAM,
    "cluster": {},
    "cluster-secured": {"security.protocol": "SASL_SSL"} | TLS | SCRAM,
    "cluster-wal": {"security.protocol": "SASL_SSL"} | TLS | SCRAM,
}
# Values that the chart must refuse, with a part of its message.
REFUSED = {
    "mode=cluster": "needs bucket.url",
    "bucket.url=az://events": "needs bucket.account",
    "wal.url=postgres://ottla@localhost/ottla": "needs mode=cluster",
    "wal.passwordSecret=wal": "unless wal.url begins with postgres://",
    "mode=cluster,bucket.url=s3://events,wal.url=postgres://ottla:secret@localhost/ottla": "must not contain a password",
    "tsl.enabled=true": "tsl",
    "tls.secret=tls": "without tls.enabled",
    "tls.enabled=true": "needs tls.secret",
    "sasl.firstUsers.names={admin}": "without sasl.enabled",
    "sasl.enabled=true,sasl.firstUsers.secret=users,sasl.firstUsers.names={../admin}": "names",
    "sasl.enabled=true,serviceMonitor.enabled=true": "metrics.public=true",
    "resources.limits=null": "limits",
    "config.listeners=PLAINTEXT://:1": "the chart sets listeners",
    "external.enabled=true,external.advertisedHost=kafka.example": "would admit every client",
    "external.enabled=true,external.port=8081": "the schema registry has port 8081",
    "mode=cluster,bucket.url=s3://events,external.enabled=true,external.advertisedHost=kafka.example": "its own address",
}


def make_secrets():
    def certificate(name, *flags):
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
        command = ["openssl", "req", "-x509", *key, "-out", f"{name}.crt", "-subj", f"/CN={name}", *flags]
        subprocess.run(command, cwd=SCRATCH, check=True, capture_output=True)

    signed = ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
    # Python refuses a CA without this extension.
    certificate("ca", "-addext", "keyUsage=critical,keyCertSign")
    certificate("client", *signed)
    certificate("database", *signed, "-addext", "subjectAltName=DNS:localhost")
    certificate("tls", *signed, "-addext", f"subjectAltName=DNS:ottla.{DOMAIN},DNS:*.ottla-nodes.{DOMAIN},DNS:*.kafka.example")
    tls = {name: (SCRATCH / name).read_text() for name in ("tls.key", "tls.crt", "ca.crt")}
    salt = uuid.uuid4().hex
    return {
        "ottla-tls": tls | {"tls-combined.pem": tls["tls.key"] + tls["tls.crt"]},
        "ottla-users": {"admin": PASSWORD, "alice": "another password\n"},
        "ottla-wal": {"pgpass": "*:*:*:ottla:" + PASSWORD.replace("\\", "\\\\")},
        "ottla-plain": {"users.txt": f"carol = sha256:{salt}:{hashlib.sha256((salt + PASSWORD).encode()).hexdigest()}\n"},
        "ottla-bucket": {"AWS_ACCESS_KEY_ID": "ottla", "AWS_SECRET_ACCESS_KEY": "ottla-secret"},
    }


def render(values):
    subprocess.run(["helm", "lint", "--strict", "--quiet", CHART, "--values", values], check=True)
    text = subprocess.check_output(["helm", "template", "ottla", CHART, "--namespace", "events", "--values", values])
    manifests = [manifest for manifest in yaml.safe_load_all(text) if manifest]
    for manifest in manifests:
        # Its schema belongs to the Prometheus Operator.
        if manifest["kind"] != "ServiceMonitor":
            kubernetes_validate.validate(manifest, "1.35", strict=True)
    return manifests


def produce(config, topic, value):
    producer, errors = Producer(config | {"enable.idempotence": True}), []
    for partition in range(3):
        producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
    producer.flush(DEADLINE_SECONDS)
    assert errors == [None] * 3, errors


def consume(config, topic, count):
    consumer = Consumer(config | {"group.id": uuid.uuid4().hex, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    messages = consumer.consume(count, DEADLINE_SECONDS)
    consumer.close()
    return sorted(message.value() for message in messages)


def assert_refused(config, codes):
    errors = []
    producer = Producer(config | {"error_cb": errors.append})
    wait_until(lambda: (producer.poll(0), any(error.code() in codes for error in errors))[1], "the client is refused")


def check_clients(release, config, values):
    admin = AdminClient(config)
    wait_until(lambda: len(admin.list_topics(timeout=DEADLINE_SECONDS).brokers) == len(release.pods), "all nodes in Metadata")
    brokers = admin.list_topics(timeout=DEADLINE_SECONDS).brokers
    assert {broker.host for broker in brokers.values()} == {f"{pod.name}.ottla-nodes.{DOMAIN}" for pod in release.pods}
    admin.create_topics([NewTopic("orders", 3)])["orders"].result()
    [described] = admin.describe_configs([ConfigResource("broker", str(min(brokers)))]).values()
    for key, value in values.get("config", {}).items():
        assert described.result()[key].value == str(value), key
    produce(config, "orders", "first")

    if "external" in values:
        outside = config | {"bootstrap.servers": "ottla-0.kafka.example:9094"}
        hosts = {broker.host for broker in AdminClient(outside).list_topics(timeout=DEADLINE_SECONDS).brokers.values()}
        assert hosts == {f"{pod.name}.kafka.example" for pod in release.pods}
        assert consume(outside, "orders", 3) == [b"first"] * 3
    if "sasl" in values:
        assert_refused(config | {"sasl.password": "wrong"}, [KafkaError._AUTHENTICATION])
        alice = AdminClient(config | {"sasl.username": "alice", "sasl.password": "another password"})
        assert alice.list_topics(timeout=DEADLINE_SECONDS).topics == {}, "a user without ACLs sees a topic"
    if "plainUsersSecret" in values.get("sasl", {}):
        assert "orders" in AdminClient(config | PLAIN).list_topics(timeout=DEADLINE_SECONDS).topics
    if "clientAuth" in values.get("tls", {}):
        # With TLS 1.3 the client learns of the refusal after its handshake, and may see only a closed connection.
        codes = [KafkaError._SSL, KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN]
        assert_refused({key: config[key] for key in config.keys() - CERTIFICATE}, codes)


def call_registry(host, values, password, method, path):
    """The status and the JSON of an answer."""
    if "tls" in values:
        context = ssl.create_default_context(cafile=TLS["ssl.ca.location"])
        connection = http.client.HTTPSConnection(host, 8081, timeout=DEADLINE_SECONDS, context=context)
    else:
        connection = http.client.HTTPConnection(host, 8081, timeout=DEADLINE_SECONDS)
    login = base64.b64encode(f"admin:{password}".encode()).decode()
    headers = {"Authorization": f"Basic {login}"} if "sasl" in values else {}
    connection.request(method, path, json.dumps({"schema": '"string"'}), headers)
    with connection.getresponse() as response:
        return response.status, json.load(response)


def check_registry(release, values):
    ports = [port["port"] for service in release.all("Service") for port in service["spec"]["ports"]]
    if not values.get("registry", {}).get("enabled", True):
        assert 8081 not in ports
        assert not any("registry at" in pod.log.read_text() for pod in release.pods)
        return
    assert 8081 in ports
    status, registered = call_registry(f"ottla.{DOMAIN}", values, PASSWORD, "POST", "/subjects/orders-value/versions")
    assert status == 200, registered
    for pod in release.pods:
        _, found = call_registry(f"{pod.name}.ottla-nodes.{DOMAIN}", values, PASSWORD, "GET", f"/schemas/ids/{registered['id']}")
        assert found.get("schema") == '"string"', found
    if "sasl" in values:
        assert call_registry(f"ottla.{DOMAIN}", values, "wrong", "GET", "/subjects")[0] == 401


def check_monitoring(release):
    for monitor in release.all("ServiceMonitor"):
        labels = monitor["spec"]["selector"]["matchLabels"]
        [service] = [service for service in release.all("Service") if labels.items() <= service["metadata"]["labels"].items()]
        [endpoint] = monitor["spec"]["endpoints"]
        [port] = [port["port"] for port in service["spec"]["ports"] if port["name"] == endpoint["port"]]
        assert service["metadata"]["labels"][monitor["spec"]["jobLabel"]] == "ottla"
        assert release.select(service["spec"]["selector"]) == release.pods
        for pod in release.pods:
            assert "kafka_brokers" in get(f"http://{pod.ip}:{port}{endpoint['path']}")
    for budget in release.all("PodDisruptionBudget"):
        assert release.select(budget["spec"]["selector"]["matchLabels"]) == release.pods


def check_metrics_access(release, values):
    is_secured = "sasl" in values or "clientAuth" in values.get("tls", {})
    is_public = not is_secured or values.get("metrics", {}).get("public", False)
    for pod in release.pods:
        assert (get(f"http://{pod.ip}:9081/metrics") is not None) == is_public


def change_password(config, user, password):
    credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
    admin = AdminClient(config)
    admin.alter_user_scram_credentials([UserScramCredentialUpsertion(user, credential, password.encode(), os.urandom(16))])[user].result()


def start_postgres():
    """One server with TLS, which ends with the sandbox. Returns a function that runs a query."""
    programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres")).parent
    home = SCRATCH / "postgres"
    home.mkdir()
    SCRATCH.chmod(0o711)
    (home / "password").write_text(PASSWORD)
    (home / "server.pem").write_text((SCRATCH / "database.key").read_text() + (SCRATCH / "database.crt").read_text())
    # PostgreSQL refuses to run as root.
    user = 65534
    for path in (home, *home.iterdir()):
        os.chown(path, user, user)
        path.chmod(0o700)

    def run(program, *words):
        return subprocess.check_output([programs / program, *words], cwd=home, user=user, env={"PGPASSWORD": PASSWORD}, text=True)

    run("initdb", "--no-sync", "--auth=scram-sha-256", "--username=ottla", "--pwfile=password", "--encoding=UTF8", "data")
    settings = "--ssl=on --ssl_cert_file=../server.pem --ssl_key_file=../server.pem --dynamic_shared_memory_type=mmap -k ''"
    run("pg_ctl", "start", "--pgdata=data", "--log=log", f"--options={settings}")
    return lambda query: run("psql", "-XAtc", query, "postgres://ottla@localhost/postgres").strip()


def check_variant(name, secrets):
    file = HERE / "variants" / f"{name}.yaml"
    values = yaml.safe_load(file.read_text())
    config = CLIENTS[name] | {"bootstrap.servers": f"ottla.{DOMAIN}:9092", "log_level": 0}
    with Release(render(file), secrets, SCRATCH / name) as release:
        hosts = [("127.0.0.1", "localhost store.example"), *release.host_names()]
        (SCRATCH / "hosts").write_text("".join(f"{address} {host}\n" for address, host in hosts))
        release.folder.mkdir()
        query = start_postgres() if "wal" in values else None
        release.install()
        if query:
            assert query("SELECT count(*) > 0 FROM pg_tables WHERE tablename LIKE 'ottla_wal%'") == "t"
        check_monitoring(release)
        check_metrics_access(release, values)
        check_clients(release, config, values)
        check_registry(release, values)
        if "apply" in values:
            assert "604800000" in get(f"http://ottla-0.ottla-nodes.{DOMAIN}:9080/api/v1/topics/declared/config")
            assert "declared" in get(f"http://ottla-1.ottla-nodes.{DOMAIN}:9080/api/v1/topics")
        if values.get("console", {}).get("expose"):
            assert "orders" in get(f"http://ottla-0.ottla-nodes.{DOMAIN}:9080/topics")
        if "sasl" in values:
            change_password(config, "alice", "changed")
        # A rolling update.
        for pod in reversed(release.pods):
            assert pod.stop() == 0
            pod.start()
            pod.await_probes()
        if "sasl" in values:
            assert_refused(config | {"sasl.username": "alice", "sasl.password": "another password"}, [KafkaError._AUTHENTICATION])
        produce(config, "orders", "second")
        assert consume(config, "orders", 6) == [b"first"] * 3 + [b"second"] * 3
        for pod in release.pods:
            assert "unknown environment" not in pod.log.read_text()
    print(f"{name}: ok", flush=True)


def store_listens():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", 9000)) == 0


def check_cloud_credentials():
    for values, variables in {
        "bucket.url=gs://events": ["GOOGLE_SERVICE_ACCOUNT_KEY"],
        "bucket.url=az://events,bucket.account=shop": ["AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT_KEY"],
    }.items():
        text = subprocess.check_output(["helm", "template", CHART, "--set", f"{values},bucket.credentialsSecret=s"], text=True)
        assert all(f"name: {name}" in text for name in variables) and "AWS_" not in text, text


def check_optional_parts():
    cluster = "mode=cluster,bucket.url=s3://events"
    azure = "mode=cluster,bucket.url=az://events,bucket.account=shop,serviceAccountName=ottla"
    for flags, words, is_expected in [
        (["--set", f"{cluster},wal.url=postgres://db/ottla,wal.passwordSecret=s"], "name: PGPASSWORD", True),
        (["--set", cluster], "name: KAFKA_BROKER_RACK", True),
        (["--set", rf"{cluster},config.broker\.rack=a"], "name: KAFKA_BROKER_RACK", False),
        (["--set", cluster], "ottla.cluster.join.delay.ms=60000", True),
        (["--set", rf"{cluster},config.ottla\.cluster\.join\.delay\.ms=0"], "ottla.cluster.join.delay.ms=0", True),
        (["--set", azure], "azure.workload.identity/use", True),
        (["--set", f"{azure},bucket.credentialsSecret=s"], "azure.workload.identity/use", False),
        (["--set", cluster], "terminationGracePeriodSeconds: 60", True),
        (["--kube-version", "1.27.0"], "{resourceName: memory, restartPolicy: RestartContainer}", True),
        (["--kube-version", "1.26.0"], "resizePolicy", False),
        (["--set", cluster, "--kube-version", "1.27.0"], "unhealthyPodEvictionPolicy: AlwaysAllow", True),
        (["--set", cluster, "--kube-version", "1.26.0"], "unhealthyPodEvictionPolicy", False),
    ]:
        text = subprocess.check_output(["helm", "template", CHART, *flags], text=True)
        assert (words in text) == is_expected, f"{flags}: {words}"


def main(names):
    assert {file.stem for file in HERE.glob("variants/*")} == CLIENTS.keys()
    for values, message in REFUSED.items():
        done = subprocess.run(["helm", "template", CHART, "--set", values], capture_output=True, text=True)
        assert done.returncode != 0 and message in done.stderr, f"{values}: {done.stderr}"
    check_cloud_credentials()
    check_optional_parts()
    check_volume_size(CHART, SCRATCH)
    secrets = make_secrets()
    subprocess.Popen([HERE.parent / "bucket/store", "versitygw", "9000", SCRATCH / "store"], stdout=subprocess.DEVNULL)
    wait_until(store_listens, "the store listens")
    for name in names or CLIENTS:
        check_variant(name, secrets)


main(sys.argv[2:])
