"""Prints the offset at which librdkafka resumes a partition that is assigned again while it waits for a transaction."""

import sys

import confluent_kafka as ck

TIMEOUT_S = 60
RETRIES_S = 2  # twice the longest backoff of an OffsetFetch


def resumed_offset(bootstrap: str, topic: str, group: str, committed: int) -> int:
    consumer = ck.Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    producer = ck.Producer({"bootstrap.servers": bootstrap, "transactional.id": group})
    producer.init_transactions(TIMEOUT_S)

    def stage(offset: int) -> None:
        producer.begin_transaction()
        producer.send_offsets_to_transaction([ck.TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata(), TIMEOUT_S)

    stage(committed)
    producer.commit_transaction(TIMEOUT_S)
    consumer.committed([ck.TopicPartition(topic, 0)], TIMEOUT_S)  # connects to the coordinator
    stage(committed + 1)
    for _ in range(3):
        consumer.assign([ck.TopicPartition(topic, 0)])
        if (early := consumer.poll(RETRIES_S)) is not None:
            break
    producer.abort_transaction(TIMEOUT_S)
    message = consumer.poll(TIMEOUT_S) if early is None else early
    assert message is not None, "no record"
    assert not message.error(), message.error()
    consumer.close()
    return int(message.offset())


if __name__ == "__main__":
    print(resumed_offset(sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])))
