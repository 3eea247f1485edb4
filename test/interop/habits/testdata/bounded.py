"""A librdkafka consumer that reads one partition at a time, like Pekko's flatMapMerge(1). It begins another only when it loses that one."""

from confluent_kafka import Consumer, KafkaException, TopicPartition
from contract import bootstrap, emit, group, stopped, topic

reading = -1


def assigned(consumer: Consumer, partitions: list[TopicPartition]) -> None:
    global reading
    numbers = [p.partition for p in partitions]
    if reading not in numbers:
        reading = min(numbers, default=-1)
    consumer.assign(partitions)
    consumer.pause([p for p in partitions if p.partition != reading])
    consumer.resume([p for p in partitions if p.partition == reading])


consumer = Consumer(
    {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000, "heartbeat.interval.ms": 1000}
)
consumer.subscribe([topic], on_assign=assigned)
while not stopped.is_set():
    if (m := consumer.poll(0.5)) is None:
        continue
    if m.error():
        raise KafkaException(m.error())
    emit("record", topic=topic, partition=m.partition(), offset=m.offset(), key=m.key().decode())
consumer.close()
