"""The test suite of kafka-go's main package. Only the port of the broker is changed."""

from harness import go_suite
from harness.brokers import AUTHORIZER
from harness.packages import KAFKA_VERSION

EXCLUSIONS = {
    "need a SASL listener": ["TestUnsupportedSASLMechanism", "TestWriter/.*SASL.*"],
    "sets segment.bytes below the minimum of Kafka 4": ["TestReaderReadCompactedMessage"],
    "expects two readers to split three partitions evenly": ["TestReaderConsumerGroup/consumer_group_rebalance"],
    "the test helper `getOffsets` calls a nil function": [
        "TestReaderConsumerGroup/consumer_group_commits_on_close",
        "TestReaderConsumerGroup/verify_offset_committed.*",
    ],
    "Ottla refuses their SCRAM credentials, with which no login could succeed (S-143)": [
        "TestAlterUserScramCredentials",
        "TestDescribeUserScramCredentials",
    ],
}


def exercise(run):
    package = go_suite.editable_copy("kafka-go", "github.com/segmentio/kafka-go@v0.4.51")
    # The suite is written for Kafka's default of this delay.
    settings = AUTHORIZER | {"group.initial.rebalance.delay.ms": 3000}
    # Its tests of OffsetCommit commit offset 10 in partitions that are empty.
    broker = run.start_broker(settings | {"ottla.findings.silence": "offset-beyond-end"})
    go_suite.substitute(package.glob("*.go"), r"\b9092\b", str(broker.port))
    go_suite.build(run, package, "-mod=mod")
    env = {"KAFKA_VERSION": KAFKA_VERSION, "KAFKA_SKIP_NETTEST": "1"}
    return go_suite.execute(run, package, env, ["-test.parallel=4", go_suite.skip_flag(EXCLUSIONS)], passes=150)
