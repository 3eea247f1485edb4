"""kafka-python consumers that pay for each poll; lane_clients.go describes the input and the output."""

import os
import time

from kafka import KafkaConsumer

from sleepers import INDEX_DIGITS, serve, stopped


def consume(group: str, bootstrap: str, member: str, cost_ms: str, _protocol: str, _commits: str) -> None:
    consumer = KafkaConsumer(group, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest")
    while group not in stopped:
        records = [record for batch in consumer.poll(1000).values() for record in batch]
        if records:
            time.sleep(int(cost_ms) / 1000)
        for record in records:
            now = time.monotonic_ns()
            index = int(record.value[:INDEX_DIGITS])
            os.write(1, f"call {group} {member} {record.partition} {index} {record.key.decode()} {now} {now}\n".encode())
    consumer.close()


if __name__ == "__main__":
    serve(consume)
