"""Runs Kafka's command line tools as a given user and checks their exit code and output."""

import os
import re
import shlex
import subprocess
from contextlib import contextmanager
from pathlib import Path

from contract import check

FOLDER = Path(os.environ["TOOLS_FOLDER"])
CA = FOLDER / "ca.pem"
TRANSCRIPT = FOLDER / "transcript.log"
LIMIT_SECONDS = 120

# The classes below org.apache.kafka.tools that the scripts of a Kafka distribution start.
CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-client-metrics": "ClientMetricsCommand",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-delegation-tokens": "DelegationTokenCommand",
    "kafka-features": "FeatureCommand",
    "kafka-groups": "GroupsCommand",
    "kafka-leader-election": "LeaderElectionCommand",
    "kafka-log-dirs": "LogDirsCommand",
    "kafka-metadata-quorum": "MetadataQuorumCommand",
    "kafka-producer-perf-test": "ProducerPerformance",
    "kafka-reassign-partitions": "reassign.ReassignPartitionsCommand",
    "kafka-share-groups": "consumer.group.ShareGroupCommand",
    "kafka-topics": "TopicCommand",
}


def address(protocol):
    """HOST:PORT of the listener with this security protocol."""
    return os.environ[f"TOOLS_{protocol}"]


class User:
    """A file of client properties, and the listener that it is for."""

    def __init__(self, name, protocol, properties, java_options=()):
        self.name, self.protocol, self.java_options = name, protocol, java_options
        self.file = FOLDER / f"{name}-{protocol}.properties"
        common = {"security.protocol": protocol, "ssl.truststore.type": "PEM", "ssl.truststore.location": CA}
        self.file.write_text("".join(f"{key}={value}\n" for key, value in (common | properties).items()))

    def command(self, line):
        tool, *arguments = shlex.split(line)
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Duser.language=en", *self.java_options]
        program = ["-cp", os.environ["TOOLS_JARS"] + "/*", f"org.apache.kafka.tools.{CLASSES[tool]}"]
        return [*java, *program, "--bootstrap-server", address(self.protocol), "--command-config", self.file, *arguments]

    def run(self, line, *patterns, absent=None, fails=False, stdin=""):
        """Returns the output of a tool. Each regular expression of `patterns` must occur in it, and `absent` must not."""
        pipes = {"input": stdin, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        result = subprocess.run(self.command(line), text=True, timeout=LIMIT_SECONDS, cwd=FOLDER, **pipes)
        step = f"{self.name}$ {line}\n{result.stdout}"
        with TRANSCRIPT.open("a") as transcript:
            print(step, file=transcript)
        check((result.returncode != 0) == fails, f"exit code {result.returncode} of\n{step}")
        for pattern in patterns:
            check(re.search(pattern, result.stdout, re.M), f"{pattern!r} is missing in\n{step}")
        check(not (absent and re.search(absent, result.stdout, re.M)), f"{absent!r} occurs in\n{step}")
        return result.stdout

    @contextmanager
    def in_background(self, line):
        """Runs a tool until the block ends."""
        with TRANSCRIPT.open("a") as transcript:
            print(f"{self.name}$ {line} &", file=transcript, flush=True)
            with subprocess.Popen(self.command(line), stdout=transcript, stderr=transcript) as process:
                try:
                    yield
                finally:
                    process.kill()


def password_user(name, password, mechanism, protocol="SASL_SSL", jaas_options=""):
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    jaas = f'org.apache.kafka.common.security.{module} required username="{name}" password="{password}" {jaas_options};'
    return User(name, protocol, {"sasl.mechanism": mechanism, "sasl.jaas.config": jaas})


def certificate_user(name):
    return User(name, "SSL", {"ssl.keystore.type": "PEM", "ssl.keystore.location": FOLDER / f"{name}.pem"})


def bearer_user(token_file):
    package, url = "org.apache.kafka.common.security.oauthbearer", (FOLDER / token_file).as_uri()
    properties = {
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.jaas.config": f"{package}.OAuthBearerLoginModule required;",
        "sasl.login.callback.handler.class": f"{package}.OAuthBearerLoginCallbackHandler",
        "sasl.oauthbearer.token.endpoint.url": url,
    }
    return User(token_file, "SASL_SSL", properties, [f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url}"])


ADMIN_PASSWORD = "admin-secret"
ADMIN = password_user("admin", ADMIN_PASSWORD, "PLAIN")
