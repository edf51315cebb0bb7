"""Stock producers for bench.py, and the rate that their requests in flight allow.

Each `flood` sends records of 1,000 bytes as fast as it can. It yields after the warm-up, and then yields the bytes a second.
"""

import contextlib
import hashlib
import hmac
import http.client
import statistics
import subprocess
import time

from confluent_kafka import Producer
from harness import HERE

JARS = HERE.parents[1] / "target/e2e/java/jars"
RECORD_BYTES = 1000
WINDOW = 5
WARM_UP_SECONDS = 1.5
SECONDS = 2.5


def signed_headers(world, host, path):
    """Signature Version 4 of a PUT with an unsigned body."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": host, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
    names = ";".join(headers)
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    request = "\n".join(["PUT", path, "", *(f"{name}:{value}" for name, value in headers.items()), "", names, "UNSIGNED-PAYLOAD"])
    digest = f"AWS4{world.environment['AWS_SECRET_ACCESS_KEY']}".encode()
    for text in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
        digest = hmac.digest(digest, text.encode(), "sha256")
    credential = f"{world.environment['AWS_ACCESS_KEY_ID']}/{scope}"
    return headers | {"Authorization": f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={names}, Signature={digest.hex()}"}


def bare_put_seconds(world, size):
    """The median time of a PUT of this size, one at a time and without Ottla."""
    host = f"127.0.0.1:{world.proxy.server_port}"
    times = []
    with contextlib.closing(http.client.HTTPConnection(host, timeout=60)) as store:
        for _ in range(9):
            path = f"/events/bare/{time.monotonic_ns()}"
            headers = signed_headers(world, host, path)
            begun = time.monotonic()
            store.request("PUT", path, bytes(size), headers)
            response = store.getresponse()
            body = response.read()
            assert response.status == 200, body
            times.append(time.monotonic() - begun)
    return statistics.median(times)


class Java:
    """Five requests in flight, each with a batch of every partition."""

    name = "Java"
    tuning = {"batch.size": 1_000_000}

    def __init__(self, world):
        assert JARS.is_dir(), f"{JARS} is missing; `cargo xtask e2e` installs the Java client"
        command = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
        command += ["-cp", f"{JARS}/*", HERE / "Flood.java"]
        self.process = world.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        world.callback(self.process.kill)

    def window(self, partitions):
        """The number of requests in flight with the default settings, and the bytes of values in each."""
        return WINDOW, partitions * 16 * RECORD_BYTES

    def flood(self, topic, settings):
        words = [f"{key}={value}" for key, value in settings.items()]
        print(topic, WARM_UP_SECONDS, SECONDS, *words, file=self.process.stdin, flush=True)
        for _ in range(2):
            yield float(self.process.stdout.readline()) * RECORD_BYTES


class Librdkafka:
    """Five requests in flight, each with one batch. A partition with five records in flight gets no further request."""

    name = "idempotent librdkafka"
    tuning = {"enable.idempotence": False}

    def window(self, partitions):
        return min(partitions, WINDOW), 990 * RECORD_BYTES

    def flood(self, topic, settings):
        errors = []
        reports = {"delivery.report.only.error": True, "on_delivery": lambda error, _: errors.append(error), "log_level": 0}
        client = Producer({"enable.idempotence": True} | reports | settings)
        partitions = len(client.list_topics(topic, timeout=60).topics[topic].partitions)
        value = bytes(RECORD_BYTES)
        client.produce(topic, value)
        assert client.flush(60) == 0
        for seconds in [WARM_UP_SECONDS, SECONDS]:
            count = len(client)
            begun = time.monotonic()
            while time.monotonic() < begun + seconds:
                try:
                    for _ in range(100):
                        client.produce(topic, value, partition=count % partitions)
                        count += 1
                except BufferError:
                    client.poll(0.01)
            client.poll(0)
            assert not errors, errors[0]
            yield (count - len(client)) * RECORD_BYTES / (time.monotonic() - begun)
        client.purge()
        client.flush(60)


def seconds_for_each_partition(topic, partitions, settings):
    """How long idempotent librdkafka takes to write one record to each partition, once it is connected."""
    errors = []
    client = Producer({"enable.idempotence": True, "on_delivery": lambda error, _: errors.append(error)} | settings)
    for count in [3, partitions]:
        begun = time.monotonic()
        for partition in range(count):
            client.produce(topic, bytes(RECORD_BYTES), partition=partition)
        assert client.flush(120) == 0 and not any(errors), errors
    return time.monotonic() - begun
