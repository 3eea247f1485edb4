"""The librdkafka consumers of the failover benchmark; failover_clients.go describes the arguments and the output."""

import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition


def millis() -> int:
    return time.time_ns() // 1_000_000


def consume(bootstrap: str, topic: str, group: str, index: int, pace: float) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False})
    consumer.subscribe([topic])
    while True:
        try:
            consumer.poll(pace)
            if not consumer.assignment():
                continue
            begun = millis()
            consumer.commit(offsets=[TopicPartition(topic, 0, 0)], asynchronous=False)
            os.write(1, f"{index} {begun} {millis()}\n".encode())
        except KafkaException as error:
            print(f"{group}: {error}", file=sys.stderr)


def main() -> None:
    bootstrap, topic, prefix, groups, pace = sys.argv[1:]
    for index in range(int(groups)):
        threading.Thread(target=consume, args=(bootstrap, topic, f"{prefix}{index}", index, int(pace) / 1000)).start()
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    main()
