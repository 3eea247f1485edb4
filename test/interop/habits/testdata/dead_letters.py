"""Applications that send each record to the same partition number of another topic, and only log a failure. The habit is LIBRARY@TOPIC."""

import asyncio
import sys

from contract import bootstrap, emit, group, habit, stopped, topic

library, letters = habit.split("@")


def lost(error: object) -> None:
    if error:
        print("a dead letter is lost:", repr(error), file=sys.stderr)


def librdkafka(**producer_settings: str) -> None:
    from confluent_kafka import Consumer, KafkaException, Producer

    producer = Producer({"bootstrap.servers": bootstrap, **producer_settings})
    consumer = Consumer(
        {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000, "heartbeat.interval.ms": 1000}
    )
    consumer.subscribe([topic])
    while not stopped.is_set():
        producer.poll(0)
        if (m := consumer.poll(0.5)) is None:
            continue
        if m.error():
            raise KafkaException(m.error())
        try:
            producer.produce(letters, str(m.offset()), partition=m.partition(), on_delivery=lambda error, _: lost(error))
        except KafkaException as error:
            lost(error)
        emit("record", topic=topic, partition=m.partition(), offset=m.offset(), key=m.key().decode())
    producer.flush()
    consumer.close()


def kafka_python() -> None:
    from kafka import KafkaConsumer, KafkaProducer

    common = {"bootstrap_servers": bootstrap, "api_version_auto_timeout_ms": 30000}
    producer = KafkaProducer(**common)
    consumer = KafkaConsumer(topic, group_id=group, auto_offset_reset="earliest", heartbeat_interval_ms=1000, session_timeout_ms=45000, **common)
    while not stopped.is_set():
        for records in consumer.poll(timeout_ms=2000).values():
            for r in records:
                try:
                    producer.send(letters, str(r.offset).encode(), partition=r.partition).add_errback(lost)
                except Exception as error:
                    lost(error)
                emit("record", topic=topic, partition=r.partition, offset=r.offset, key=r.key.decode())
    producer.close()
    consumer.close()


async def aiokafka() -> None:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    async with (
        AIOKafkaProducer(bootstrap_servers=bootstrap) as producer,
        AIOKafkaConsumer(
            topic, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest", heartbeat_interval_ms=1000, session_timeout_ms=45000
        ) as consumer,
    ):
        while not stopped.is_set():
            for records in (await consumer.getmany(timeout_ms=1000)).values():
                for r in records:
                    try:
                        await producer.send(letters, str(r.offset).encode(), partition=r.partition)
                    except Exception as error:
                        lost(error)
                    emit("record", topic=topic, partition=r.partition, offset=r.offset, key=r.key.decode())


match library:
    case "librdkafka":
        librdkafka()
    case "librdkafka-with-id":
        librdkafka(**{"client.id": "letters"})
    case "kafka-python":
        kafka_python()
    case _:
        asyncio.run(aiokafka())
