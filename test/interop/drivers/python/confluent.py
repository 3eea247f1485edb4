"""Interop driver of confluent-kafka (librdkafka). The variant "cooperative" uses its cooperative assignor, "consumer" the consumer protocol.

The variant "renamed" has a software name of its own, takes --isolation, and prints its position whenever it reaches the end of a partition.
"""

import os
import time

import confluent_kafka as ck

import member

HANDLER_MS = int(os.environ.get("INTEROP_HANDLER_MS", "0"))
COMMIT_MS = int(os.environ.get("INTEROP_COMMIT_MS", "0"))


def main():
    a = member.parse()
    stop = member.Stop()
    config = {
        "bootstrap.servers": a.bootstrap,
        "group.id": a.group,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "error_cb": lambda e: member.problem("client", e),
    }
    if a.variant == "consumer":
        config["group.protocol"] = "consumer"
    else:
        config.update({"session.timeout.ms": member.session_ms(a), "heartbeat.interval.ms": member.HEARTBEAT_MS})
    if login := member.login():
        config.update({"security.protocol": "SSL", "ssl.ca.location": login.ca})
    if pair := os.environ.get("INTEROP_KEY_PAIR"):
        config.update({"ssl.certificate.location": pair, "ssl.key.location": pair})
    if login and login.user:
        config.update({"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN",
                       "sasl.username": login.user, "sasl.password": login.password})
    if a.member != member.DEFAULT_ID:
        config["client.id"] = a.member
    if a.instance:
        config["group.instance.id"] = a.instance
    if a.variant == "cooperative":
        config["partition.assignment.strategy"] = "cooperative-sticky"
    if a.variant == "renamed":
        config.update({"client.software.name": "my-service", "isolation.level": a.isolation, "enable.partition.eof": True})
    config.update(setting.split("=", 1) for setting in os.environ.get("INTEROP_SETTINGS", "").split(",") if setting)
    max_poll = int(config.pop("max.poll.records", member.MAX_POLL))
    stores = bool(COMMIT_MS or member.FAULT)
    if stores:
        # The library stores an offset when it hands out the record, so that a kill in the handler would lose it.
        config["enable.auto.offset.store"] = False
    if COMMIT_MS:
        config.update({"enable.auto.commit": True, "auto.commit.interval.ms": COMMIT_MS, "on_commit": report_commit})
    consumer = ck.Consumer(config)
    gone = lambda c, ps: member.revoked([p.partition for p in ps])  # noqa: E731
    consumer.subscribe(a.topic.split(","), on_assign=lambda c, ps: member.assigned([p.partition for p in ps]),
                       on_revoke=gone, on_lost=gone)
    while not stop:
        got = False
        batch = consumer.consume(max_poll, timeout=0.2)
        for i, m in enumerate(batch):
            if m.error() and m.error().code() == ck.KafkaError._PARTITION_EOF:
                member.emit(event="position", partition=m.partition(), offset=m.offset())
                continue
            if m.error():
                member.problem("consume", m.error())
                continue
            if member.fails(m.topic(), m.partition(), m.offset(), m.value()):
                rewind(consumer, batch[i:])
                got = False
                break
            got = True
            if HANDLER_MS:
                time.sleep(HANDLER_MS / 1000)
            member.record(m.topic(), m.partition(), m.offset(), m.key())
            if stores:
                consumer.store_offsets(m)
        if got and not COMMIT_MS:
            commit(consumer)
    consumer.close()


def rewind(consumer, unhandled):
    first = {(m.topic(), m.partition()): m.offset() for m in reversed(unhandled) if not m.error()}
    for (topic, partition), offset in first.items():
        consumer.seek(ck.TopicPartition(topic, partition, offset))


def commit(consumer):
    try:
        report_commit(None, consumer.commit(asynchronous=False))
    except ck.KafkaException as e:
        member.problem("commit", e)


def report_commit(error, done):
    if error:
        if error.code() != ck.KafkaError._NO_OFFSET:
            member.problem("commit", error)
        return
    member.committed({p.partition: p.offset for p in done if p.error is None and p.offset >= 0})


main()
