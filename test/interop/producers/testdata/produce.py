"""Produces the lines KEY:VALUE of the standard input. Arguments: library, bootstrap, topic, client id, mode."""

import asyncio
import os
import sys
from collections.abc import Iterator

LIBRARY, BOOTSTRAP, TOPIC, CLIENT_ID, MODE = sys.argv[1:]
IDEMPOTENT = MODE == "idempotent"
METADATA_AGE_MS = 2000
TIMEOUT_MS = 120000


def records() -> Iterator[tuple[bytes, bytes]]:
    for line in sys.stdin.buffer:
        key, value = line.strip().split(b":")
        yield key, value


def check(failure: object) -> None:
    if failure is not None:
        print(repr(failure), file=sys.stderr, flush=True)
        os._exit(1)


def confluent() -> None:
    import confluent_kafka

    producer = confluent_kafka.Producer({
        "bootstrap.servers": BOOTSTRAP, "client.id": CLIENT_ID, "topic.metadata.refresh.interval.ms": METADATA_AGE_MS,
        "metadata.max.age.ms": TIMEOUT_MS, "enable.idempotence": IDEMPOTENT, "max.in.flight": 5 if IDEMPOTENT else 1,
    })
    for key, value in records():
        producer.produce(TOPIC, key=key, value=value, on_delivery=lambda failure, _: check(failure))
        producer.poll(0)
    producer.flush()


def kafka_python() -> None:
    import kafka

    producer = kafka.KafkaProducer(
        bootstrap_servers=BOOTSTRAP, client_id=CLIENT_ID, metadata_max_age_ms=METADATA_AGE_MS, acks="all", retries=100,
        enable_idempotence=IDEMPOTENT, max_in_flight_requests_per_connection=1)
    for key, value in records():
        producer.send(TOPIC, key=key, value=value).add_errback(check)
    producer.flush()
    producer.close()


async def aio() -> None:
    import aiokafka

    async with aiokafka.AIOKafkaProducer(
            bootstrap_servers=BOOTSTRAP, client_id=CLIENT_ID, metadata_max_age_ms=METADATA_AGE_MS, acks="all",
            enable_idempotence=IDEMPOTENT, request_timeout_ms=TIMEOUT_MS) as producer:
        source, results = records(), []
        while record := await asyncio.to_thread(lambda: next(source, None)):
            results.append(await producer.send(TOPIC, key=record[0], value=record[1]))
        await asyncio.gather(*results)


if LIBRARY == "aiokafka":
    asyncio.run(aio())
else:
    {"confluent-kafka": confluent, "kafka-python": kafka_python}[LIBRARY]()
