"""A kafka-python consumer with the default polls and commits, which is slow during an outage."""

import time

from contract import bootstrap, emit, group, in_outage, stopped, topic
from kafka import KafkaConsumer

consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest", session_timeout_ms=45000)
while not stopped.is_set():
    for records in consumer.poll(timeout_ms=2000).values():
        for r in records:
            time.sleep(0.2 if in_outage() else 0.002)
            emit("record", topic=r.topic, partition=r.partition, offset=r.offset, key=r.key.decode())
consumer.close()
