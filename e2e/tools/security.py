"""Scenarios of authentication and authorization."""

import re
import ssl
from datetime import datetime, timedelta

from contract import check, equal
from runner import ADMIN, ADMIN_PASSWORD, CA, FOLDER, address, bearer_user, certificate_user, password_user

LOGIN_FAILED = "SaslAuthenticationException"
CREATE_TOKEN = "kafka-delegation-tokens --create --max-life-time-period -1"


def acls():
    carol = certificate_user("carol")
    produce = "kafka-console-producer --sync --topic orders"
    consume = "kafka-console-consumer --topic orders --from-beginning --max-messages 1 --group"
    ADMIN.run("kafka-topics --create --topic orders --partitions 1")
    carol.run("kafka-topics --list", absent="orders")

    ADMIN.run("kafka-acls --add --allow-principal User:CN=carol --producer --consumer --topic orders --group billing")
    carol.run(produce, stdin="first\n")
    carol.run(f"{consume} billing", "^first$")
    carol.run(f"{consume} shipping", "GroupAuthorizationException", absent="^first$")
    carol.run("kafka-acls --list", "ClusterAuthorizationException", fails=True)

    denial = "--deny-principal User:CN=carol --operation Write --topic ord --resource-pattern-type prefixed"
    ADMIN.run(f"kafka-acls --add {denial}")
    ADMIN.run(
        "kafka-acls --list --topic orders --resource-pattern-type match",
        "name=ord, patternType=PREFIXED",
        r"User:CN=carol, host=\*, operation=WRITE, permissionType=DENY",
        r"User:CN=carol, host=\*, operation=READ, permissionType=ALLOW",
        absent="billing",
    )
    # An idempotent producer would already fail at InitProducerId.
    without_idempotence = f"{produce} --command-property enable.idempotence=false"
    carol.run(without_idempotence, "TopicAuthorizationException", stdin="second\n", fails=True)

    ADMIN.run(f"kafka-acls --remove --force {denial}")
    carol.run(produce, stdin="third\n")
    carol.run(f"{consume} billing", "^third$")


def users():
    configs = "kafka-configs --entity-type users --entity-name alice"
    ADMIN.run(f"{configs} --alter --add-config SCRAM-SHA-256=[iterations=8192,password=one]")
    ADMIN.run(f"{configs} --describe", "'alice' are SCRAM-SHA-256=iterations=8192")
    password_user("alice", "two", "SCRAM-SHA-256").run("kafka-topics --list", LOGIN_FAILED, fails=True)
    alice = password_user("alice", "one", "SCRAM-SHA-256")
    alice.run("kafka-topics --list")
    ADMIN.run(f"{configs} --alter --delete-config SCRAM-SHA-256")
    alice.run("kafka-topics --list", LOGIN_FAILED, fails=True)


def delegation_tokens():
    def dates(output):
        return [datetime.fromisoformat(date) for date in re.findall(r"\d{4}-\d\d-\d\dT\d\d:\d\d(?!:)", output)]

    row = r"^(\S+) +(\S+==) +User:admin +User:admin +\[User:renee\].*"
    created = re.search(row, ADMIN.run(f"{CREATE_TOKEN} --renewer-principal User:renee", row), re.M)
    token_id, hmac = created.groups()
    holder = password_user(token_id, hmac, "SCRAM-SHA-512", jaas_options="tokenauth=true")
    # The holder has the rights of the owner, but cannot create further tokens.
    holder.run("kafka-topics --create --topic by-token", "Created topic")
    holder.run(CREATE_TOKEN, "UnsupportedByAuthenticationException", fails=True)

    describe = "kafka-delegation-tokens --describe --owner-principal User:admin"
    (renewed,) = dates(ADMIN.run(f"kafka-delegation-tokens --renew --renew-time-period 3600000 --hmac {hmac}"))
    issued, expiry, latest = dates(created[0])
    check(expiry - renewed > timedelta(hours=12), f"a renewal for one hour changed the expiry from {expiry} to {renewed}")
    equal(dates(ADMIN.run(describe, re.escape(hmac))), [issued, renewed, latest], "the dates of the token")

    ADMIN.run(f"kafka-delegation-tokens --expire --expiry-time-period -1 --hmac {hmac}")
    ADMIN.run(describe, "Total number of tokens : 0")
    holder.run("kafka-topics --list", LOGIN_FAILED, fails=True)


def oauthbearer():
    # The owner of a delegation token shows the principal of the login.
    bearer_user("valid.jwt").run(CREATE_TOKEN, "User:olivia")
    bearer_user("forged.jwt").run("kafka-topics --list", LOGIN_FAILED, "invalid_token", fails=True)


def reauthentication():
    """A login on this listener lasts three seconds, and the producer runs for at least eight."""
    password_user("admin", ADMIN_PASSWORD, "PLAIN", "SASL_PLAINTEXT").run(
        "kafka-producer-perf-test --topic sessions --num-records 400 --throughput 50 --record-size 10 --print-metrics",
        "^400 records sent",
        r"^producer-metrics:successful-reauthentication-total:\S+ +: [1-9]",
        r"^producer-metrics:failed-reauthentication-total:\S+ +: 0",
        r"^producer-metrics:record-error-total:\S+ +: 0",
    )


def keystore():
    def check_certificate(protocol, file):
        host, port = address(protocol).split(":")
        served = ssl.get_server_certificate((host, int(port)), ca_certs=str(CA))
        check(served in (FOLDER / file).read_text(), f"the listener {protocol} does not use {file}")

    alter = "kafka-configs --entity-type brokers --entity-name 1 --alter --add-config listener.name.sasl_ssl.ssl.keystore.location"
    ADMIN.run(f"{alter}='{FOLDER}/missing.pem'", "InvalidRequestException", fails=True)
    check_certificate("SASL_SSL", "broker.pem")
    ADMIN.run(f"{alter}='{FOLDER}/broker-renewed.pem'")
    ADMIN.run("kafka-configs --entity-type brokers --entity-name 1 --describe", "ssl.keystore.location=.*broker-renewed.pem")
    check_certificate("SASL_SSL", "broker-renewed.pem")
    check_certificate("SSL", "broker.pem")
