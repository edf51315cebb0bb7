"""The test suite of franz-go's package kgo, unchanged. It covers classic, KIP-848 and share groups and transactions."""

from harness import go_suite
from harness.packages import go_module


def exercise(run):
    package = go_module("github.com/twmb/franz-go@v1.22.6") / "pkg/kgo"
    go_suite.build(run, package)
    # franz-go's own CI raises this limit too.
    broker = run.start_broker({"group.share.delivery.count.limit": 10})
    env = {"KGO_SEEDS": broker.address, "KGO_TEST_RF": "1", "KGO_TEST_RECORDS": "5000"}
    return go_suite.execute(run, package, env, ["-test.parallel=4"], passes=168)
