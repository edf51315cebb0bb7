"""Sarama's functional tests, adapted from five brokers behind Toxiproxy to one broker."""

from harness import go_suite
from harness.packages import KAFKA_VERSION

EXCLUSIONS = {
    "need Toxiproxy": [
        "TestFuncConnectionFailure",
        "TestFuncAdminNetworkErrorClosesControllerConnection",
        "TestFuncProducingIdempotentWithBrokerFailure",
        "TestAsyncProducerRemoteBrokerClosed",
    ],
    "need Docker": [
        "TestFuncAdminListConsumerGroupOffsets",
        "TestConsumerFetchFollowerFailover",
        "TestFuncTxnProduceWithBrokerFailure",
        "TestFuncIdempotentBufferedSequence",
        ".*Java.*",
    ],
    "needs two brokers": ["TestFuncAdminAlterPartitionReassignments"],
}


def adapt(package):
    setup = [package / "functional_test.go"]
    address = "env.KafkaBrokerAddrs = []string{toxiproxyURL.Host}; err"
    go_suite.substitute(setup, r"err := setupToxiProxies\(env, toxiproxyURL.String\(\)\); err", address)
    go_suite.substitute(setup, r"FunctionalTestEnv.ToxiproxyClient.ResetState\(\)", "error(nil)")
    go_suite.substitute(package.glob("functional*_test.go"), r"ReplicationFactor: [23]", "ReplicationFactor: 1")
    # The latency that Toxiproxy would add.
    go_suite.substitute([package / "functional_producer_test.go"], r"(minRequestLatencyInMs :=) 10", r"\1 0")


def exercise(run):
    package = go_suite.editable_copy("sarama", "github.com/IBM/sarama@v1.63.0")
    adapt(package)
    go_suite.build(run, package, "-tags=functional")
    broker = run.start_broker({"auto.create.topics.enable": "false"})
    env = {"TOXIPROXY_ADDR": f"//{broker.address}", "KAFKA_VERSION": KAFKA_VERSION}
    return go_suite.execute(run, package, env, [go_suite.skip_flag(EXCLUSIONS)], passes=69)
