"""An aiokafka consumer that is ready when its positions have reached the end offsets."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer
from aiokafka.errors import IllegalStateError
from contract import bootstrap, emit, group, stopped, topic


async def check(consumer: AIOKafkaConsumer) -> None:
    assigned = list(consumer.assignment())
    ends = await consumer.end_offsets(assigned) if assigned else {}
    ready = all([await consumer.position(partition) >= end for partition, end in ends.items()])
    emit("ready", offset=min(ends.values(), default=sys.maxsize) if ready else -1)


async def main() -> None:
    async with AIOKafkaConsumer(
        topic,
        bootstrap_servers=bootstrap,
        group_id=group,
        auto_offset_reset="earliest",
        heartbeat_interval_ms=1000,
        session_timeout_ms=45000,
        auto_commit_interval_ms=1000,
    ) as consumer:
        while not stopped.is_set():
            for records in (await consumer.getmany(timeout_ms=1000)).values():
                for r in records:
                    emit("record", topic=r.topic, partition=r.partition, offset=r.offset, key=r.key.decode())
            try:
                await check(consumer)
            except IllegalStateError:
                pass  # A rebalance has taken the partition.


asyncio.run(main())
