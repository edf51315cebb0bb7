"""KafkaJS, kafka-python and aiokafka behind the interface of libraries.py."""

import asyncio
import logging
import threading

import aiokafka
import kafka
from libraries import ClientError, Java
from world import PATIENCE, ROOT

# The programs provoke errors, and abandon clients as a crash would.
logging.disable(logging.CRITICAL)


def keywords(settings):
    pairs = (setting.split("=") for setting in settings)
    return {name.replace(".", "_"): {"true": True, "false": False}.get(value, value) for name, value in pairs}


class KafkaJs(Java):
    name = "kafkajs"
    command = ["node", ROOT / "e2e/doctor/remote.mjs"]


class KafkaPython:
    name = "kafka-python"

    def __init__(self):
        self.clients = {}

    def call(self, method, name, *arguments):
        try:
            return getattr(self, method)(name, *arguments)
        except kafka.errors.KafkaError as error:
            raise ClientError(str(error)) from error

    def end(self):
        for client in self.clients.values():
            if isinstance(client, kafka.KafkaProducer):
                client.close(timeout=0)

    def consumer(self, name, topic, *settings):
        self.clients[name] = kafka.KafkaConsumer(topic, fetch_max_wait_ms=100, **keywords(settings))

    def producer(self, name, _topic, *settings):
        self.clients[name] = kafka.KafkaProducer(**keywords(settings))
        self.clients[name].init_transactions()

    def poll(self, name, *last):
        values = []
        while not set(map(str, last)) <= set(values):
            batches = self.clients[name].poll(PATIENCE * 1000, max_records=1)
            assert batches, f"{name} has read only {values}"
            values += [record.value.decode() for batch in batches.values() for record in batch]
        return values

    def seek(self, name, topic, offset):
        self.clients[name].seek(kafka.TopicPartition(topic, 0), offset)

    def mark(self, name, topic, offset):
        self.clients[name].commit({kafka.TopicPartition(topic, 0): kafka.OffsetAndMetadata(offset)})

    def close(self, name):
        self.clients.pop(name).close()

    def write(self, name, topic, *values):
        self.clients[name].begin_transaction()
        for value in values:
            self.clients[name].send(topic, str(value).encode())
        self.clients[name].flush(PATIENCE)

    def offsets(self, name, consumer, topic, *offsets):
        positions = {kafka.TopicPartition(topic, partition): kafka.OffsetAndMetadata(offset) for partition, offset in enumerate(offsets)}
        self.clients[name].send_offsets_to_transaction(positions, self.clients[consumer].group_metadata())

    def commit(self, name):
        self.clients[name].commit_transaction()

    def abort(self, name):
        self.clients[name].abort_transaction()


class Aiokafka:
    name = "aiokafka"

    def __init__(self):
        self.clients, self.groups = {}, {}
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def call(self, method, name, *arguments):
        try:
            return asyncio.run_coroutine_threadsafe(getattr(self, method)(name, *arguments), self.loop).result(PATIENCE)
        except aiokafka.errors.KafkaError as error:
            raise ClientError(str(error)) from error

    def end(self):
        self.loop.call_soon_threadsafe(self.loop.stop)

    async def consumer(self, name, topic, *settings):
        self.groups[name] = keywords(settings)["group_id"]
        self.clients[name] = aiokafka.AIOKafkaConsumer(topic, fetch_max_wait_ms=100, **keywords(settings))
        await self.clients[name].start()

    async def producer(self, name, _topic, *settings):
        self.clients[name] = aiokafka.AIOKafkaProducer(**keywords(settings))
        await self.clients[name].start()

    async def poll(self, name, *last):
        values = []
        while not set(map(str, last)) <= set(values):
            values.append((await self.clients[name].getone()).value.decode())
        return values

    async def seek(self, name, topic, offset):
        self.clients[name].seek(aiokafka.TopicPartition(topic, 0), offset)

    async def mark(self, name, topic, offset):
        await self.clients[name].commit({aiokafka.TopicPartition(topic, 0): offset})

    async def close(self, name):
        await self.clients.pop(name).stop()

    async def write(self, name, topic, *values):
        await self.clients[name].begin_transaction()
        await asyncio.gather(*[await self.clients[name].send(topic, str(value).encode()) for value in values])

    async def offsets(self, name, consumer, topic, *offsets):
        positions = {aiokafka.TopicPartition(topic, partition): offset for partition, offset in enumerate(offsets)}
        await self.clients[name].send_offsets_to_transaction(positions, self.groups[consumer])

    async def commit(self, name):
        await self.clients[name].commit_transaction()

    async def abort(self, name):
        await self.clients[name].abort_transaction()
