"""The librdkafka consumers of the lane benchmarks; lane_clients.go describes the input and the output."""

import os
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException

INDEX_DIGITS = 9
COST_DIGITS = 6
COMMIT_RECORDS = 100
PROTOCOLS = {"cooperative": {"partition.assignment.strategy": "cooperative-sticky"}, "consumer": {"group.protocol": "consumer"}}
stopped: set[str] = set()


def consume(group: str, bootstrap: str, member: str, cost_ms: str, protocol: str, commits: str) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", **PROTOCOLS.get(protocol, {})})
    consumer.subscribe([group])
    handled = 0
    while group not in stopped:
        record = consumer.poll(1)
        if record is None:
            continue
        if record.error():
            raise KafkaException(record.error())
        micros = record.value()[INDEX_DIGITS : INDEX_DIGITS + COST_DIGITS]
        begin = time.monotonic_ns()
        if b"--" in record.key():  # the key "key--150" takes 150 s
            time.sleep(int(record.key().partition(b"--")[2]))
        time.sleep(int(micros) / 1e6 if micros.isdigit() else int(cost_ms) / 1000)
        end = time.monotonic_ns()
        handled += 1
        index = int(record.value()[:INDEX_DIGITS])
        os.write(1, f"call {group} {member} {record.partition()} {index} {record.key().decode()} {begin} {end}\n".encode())
        if commits == "poll" and handled % COMMIT_RECORDS == 0:
            consumer.commit()
    consumer.close()


def fail(failure: threading.ExceptHookArgs) -> None:
    threading.__excepthook__(failure)
    os._exit(1)


def serve(member: Callable[[str, str, str, str, str, str], None]) -> None:
    threading.excepthook = fail
    for line in sys.stdin:
        command, group, *rest = line.split()
        if command == "stop":
            stopped.add(group)
        else:
            threading.Thread(target=member, args=(group, *rest), name=group).start()
    os._exit(0)


if __name__ == "__main__":
    serve(consume)
