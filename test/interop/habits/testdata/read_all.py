"""A kafka-python reader that assigns itself all partitions, and reads them up to their end offsets. It prints as kcat does."""

import sys

from kafka import KafkaConsumer, TopicPartition

bootstrap, topic = sys.argv[1:3]
consumer = KafkaConsumer(bootstrap_servers=bootstrap, auto_offset_reset="earliest")
partitions = [TopicPartition(topic, number) for number in sorted(consumer.partitions_for_topic(topic), reverse=True)]
consumer.assign(partitions)
ends = consumer.end_offsets(partitions)
while any(consumer.position(p) < ends[p] for p in partitions):
    for records in consumer.poll(timeout_ms=1000).values():
        for r in records:
            print(r.key.decode(), r.offset)
for p in partitions:
    print(f"Reached end of topic {topic} [{p.partition}]", file=sys.stderr)
consumer.close()
