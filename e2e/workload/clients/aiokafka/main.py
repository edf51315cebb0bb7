"""The workload with aiokafka. It only produces and consumes."""

import asyncio
import os
import sys
import threading
from pathlib import Path

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

sys.path.insert(0, str(Path(__file__).parents[1]))

from activities import BOOTSTRAP, INPUT, NAME, PARTITIONS, report, run


async def produce():
    async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP) as producer:
        while True:
            for partition in range(PARTITIONS):
                try:
                    await producer.send_and_wait(INPUT, b"0", partition=partition)
                    report(f"produce {partition}")
                except KafkaError as error:
                    report(f"failed {error!r}")
            await asyncio.sleep(1)


async def consume():
    consumer = AIOKafkaConsumer(
        INPUT,
        bootstrap_servers=BOOTSTRAP,
        group_id=f"{NAME}-consume",
        auto_offset_reset="earliest",
        client_rack=os.environ.get("WORKLOAD_RACK"),
    )
    async with consumer:
        async for record in consumer:
            report(f"consume {record.partition} {record.value.decode()}")


def in_thread(activity):
    return threading.Thread(target=lambda: asyncio.run(activity()), daemon=True).start


run(produce=in_thread(produce), consume=in_thread(consume))
