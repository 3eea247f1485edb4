"""An aiokafka reader that assigns itself all partitions, and reads them up to their end offsets. It prints as kcat does."""

import asyncio
import sys

from aiokafka import AIOKafkaConsumer, TopicPartition

bootstrap, topic = sys.argv[1:3]


async def main() -> None:
    async with AIOKafkaConsumer(bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
        consumer.assign([TopicPartition(topic, 0)])
        await consumer.position(TopicPartition(topic, 0))  # so that it has the topic's metadata
        partitions = [TopicPartition(topic, number) for number in sorted(consumer.partitions_for_topic(topic), reverse=True)]
        consumer.assign(partitions)
        ends = await consumer.end_offsets(partitions)
        while any([await consumer.position(p) < ends[p] for p in partitions]):
            for records in (await consumer.getmany(timeout_ms=1000)).values():
                for r in records:
                    print(r.key.decode(), r.offset)
    for p in partitions:
        print(f"Reached end of topic {topic} [{p.partition}]", file=sys.stderr)


asyncio.run(main())
