import pytest
from confluent_kafka import Producer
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


@pytest.mark.ottla({"node.id": 7})
def test_the_marker_configures_the_broker(ottla):
    assert list(Producer({"bootstrap.servers": ottla.bootstrap}).list_topics().brokers) == [7]


def test_a_wrong_setting_is_reported(capfd):
    with pytest.raises(RuntimeError):
        Broker({"num.partition": 3})
    assert "did you mean 'num.partitions'" in capfd.readouterr().err
