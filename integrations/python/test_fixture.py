import json
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from ottla import Broker


def test_a_transaction_survives_a_crash(ottla):
    ottla.create_topic("orders")
    producer = Producer({"bootstrap.servers": ottla.bootstrap, "transactional.id": "shop"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("orders", "book")
    producer.flush()
    ottla.restart()
    producer.commit_transaction()
    assert ottla.run("consume", "orders", "--exit-at-end") == "book\n"


def test_a_schema_survives_a_crash(ottla):
    url, opener = ottla.registry_url, build_opener(ProxyHandler({}))
    body = json.dumps({"schema": '"string"'}).encode()
    with opener.open(Request(f"{url}/subjects/orders-value/versions", body, {"Content-Type": "application/json"})) as answer:
        schema_id = json.load(answer)["id"]
    ottla.restart()
    with opener.open(f"{url}/schemas/ids/{schema_id}/schema") as answer:
        assert json.load(answer) == "string"


@pytest.mark.ottla({"node.id": 7})
def test_the_marker_configures_the_broker(ottla):
    assert list(Producer({"bootstrap.servers": ottla.bootstrap}).list_topics().brokers) == [7]


def test_a_file_declares_the_topics(tmp_path):
    file = tmp_path / "shop.yaml"
    file.write_text("topics: [{name: orders, partitions: 6}]")
    with Broker({"ottla.apply": file}) as broker:
        assert len(Producer({"bootstrap.servers": broker.bootstrap}).list_topics().topics["orders"].partitions) == 6


def test_a_wrong_setting_is_reported(capfd):
    with pytest.raises(RuntimeError):
        Broker({"num.partition": 3})
    assert "did you mean 'num.partitions'" in capfd.readouterr().err


def test_a_note_fails_only_the_strict_assertion(ottla):
    ottla.create_topic("orders")
    ottla.assert_no_warnings(strict=True)
    producer = Producer({"bootstrap.servers": ottla.bootstrap, "transactional.id": "shop"})
    producer.init_transactions()
    producer.begin_transaction()
    producer.produce("orders", "book")
    producer.flush()
    producer.abort_transaction()
    consumer = Consumer({"bootstrap.servers": ottla.bootstrap, "group.id": "g", "isolation.level": "read_uncommitted"})
    consumer.assign([TopicPartition("orders", 0, 0)])
    assert consumer.poll(30).value() == b"book"
    consumer.close()
    assert [finding["code"] for finding in ottla.findings()] == ["read-uncommitted"]
    ottla.assert_no_warnings()
    with pytest.raises(AssertionError, match="isolation.level=read_committed"):
        ottla.assert_no_warnings(strict=True)


def test_a_warning_outlasts_restarts(ottla):
    ottla.run("demo", "--mistake", "--keep", f"--http={ottla._console_url}")
    ottla.kill()
    ottla.restart()
    ottla.restart()
    assert [finding["code"] for finding in ottla.findings()] == ["auto-commit"]
    with pytest.raises(AssertionError, match="enable.auto.commit=false"):
        ottla.assert_no_warnings()
