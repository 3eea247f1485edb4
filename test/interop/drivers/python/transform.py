"""Exactly-once driver of confluent-kafka (librdkafka). Package exactlyonce describes its contract."""

import faulthandler
import os
import sys
import threading
import traceback
from collections.abc import Iterator
from contextlib import closing, contextmanager

import confluent_kafka as ck

# After a re-bootstrap, send_offsets_to_transaction can hang despite its timeout: https://github.com/confluentinc/librdkafka/issues/5511
TIMEOUT_S = 10
# librdkafka does not repeat the Metadata request before its first join if it closes the bootstrap connection that carries it. The member
# then waits in silence for the periodic refresh, by default for five minutes.
METADATA_REFRESH_MS = 60_000
MAX_BATCH = int(os.environ.get("INTEROP_MAX_BATCH", "1000"))  # On a busy machine the input may never run dry.


def start_over(reason: str) -> None:
    print("starting over:", reason, file=sys.stderr, flush=True)
    faulthandler.dump_traceback()
    print("failed", flush=True)
    os.execv(sys.executable, [sys.executable, *sys.argv])  # Destroying a stuck producer could block too.


@contextmanager
def watchdog() -> Iterator[None]:
    timer = threading.Timer(TIMEOUT_S + 2, start_over, ["a call does not return"])
    timer.start()
    try:
        yield
    except ck.KafkaException:
        start_over(traceback.format_exc())
    finally:
        timer.cancel()


def transform(bootstrap: str, source: str, output: str, group: str, name: str) -> None:
    common = {"bootstrap.servers": bootstrap, "reconnect.backoff.max.ms": 1000}
    transactional_id = f"{group}/{name}"
    producer = ck.Producer({**common, "transactional.id": transactional_id, "transaction.timeout.ms": 10000})
    with watchdog():
        producer.init_transactions(TIMEOUT_S)
    config = {**common, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
              "session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "topic.metadata.refresh.interval.ms": METADATA_REFRESH_MS}
    if name == "static":
        config["group.instance.id"] = name
    batch: list[ck.Message] = []
    with closing(ck.Consumer(config)) as consumer:
        # The assignor is eager: after a rebalance, every partition resumes at its committed offset.
        consumer.subscribe([source], on_revoke=lambda _consumer, _partitions: batch.clear())
        while True:
            with watchdog():
                while len(batch) < MAX_BATCH and (message := consumer.poll(0 if batch else 1)) is not None:
                    if error := message.error():
                        if error.code() == ck.KafkaError._FATAL:  # A static member can fence itself when its session ends.
                            raise ck.KafkaException(error)
                        print(error, file=sys.stderr)
                    else:
                        batch.append(message)
                if batch:
                    producer.begin_transaction()
                    for m in batch:
                        producer.produce(output, key=m.key(), value=b"#" + m.value())
                    producer.flush(TIMEOUT_S)
                    ends = {m.partition(): ck.TopicPartition(source, m.partition(), m.offset() + 1) for m in batch}
                    producer.send_offsets_to_transaction(list(ends.values()), consumer.consumer_group_metadata(), TIMEOUT_S)
                    print("staged", transactional_id, flush=True)
                    input()
                    producer.commit_transaction(TIMEOUT_S)
                    batch.clear()


if __name__ == "__main__":
    transform(*sys.argv[1:])
