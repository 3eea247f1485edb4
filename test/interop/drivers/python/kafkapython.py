"""Interop driver of kafka-python."""

import kafka
from kafka import errors
from kafka.structs import OffsetAndMetadata, TopicPartition

import member


class Listener(kafka.ConsumerRebalanceListener):
    def on_partitions_revoked(self, revoked):
        member.revoked([p.partition for p in revoked])

    def on_partitions_assigned(self, assigned):
        member.assigned([p.partition for p in assigned])


def main():
    a = member.parse()
    stop = member.Stop()
    config = dict(
        bootstrap_servers=a.bootstrap.split(","),
        group_id=a.group,
        auto_offset_reset="earliest",
        isolation_level=a.isolation,
        enable_auto_commit=False,
        session_timeout_ms=member.session_ms(a),
        heartbeat_interval_ms=member.HEARTBEAT_MS,
        max_poll_records=member.MAX_POLL,
    )
    if a.topic.startswith("^"):
        config["metadata_max_age_ms"] = 1000
    if login := member.login():
        config.update(security_protocol="SASL_SSL", ssl_cafile=login.ca, sasl_mechanism="PLAIN",
                      sasl_plain_username=login.user, sasl_plain_password=login.password)
        # On any broker, the heartbeat thread can take the answer to a login that the main thread is waiting for. The wait
        # ends only at the request timeout, by default after five minutes. The timeout must exceed the session.
        config["request_timeout_ms"] = member.session_ms(a) + 4000
    if a.member != member.DEFAULT_ID:
        config["client_id"] = a.member
    if a.instance:
        config["group_instance_id"] = a.instance
    consumer = kafka.KafkaConsumer(**config)
    if a.topic.startswith("^"):
        consumer.subscribe(pattern=a.topic, listener=Listener())
    else:
        consumer.subscribe([a.topic], listener=Listener())
    # The library drops its new assignment if a poll ends during a rebalance that its own change of subscription has begun.
    poll_ms = member.session_ms(a) // 2 if a.topic.startswith("^") else 200
    while not stop:
        try:
            batches = consumer.poll(timeout_ms=poll_ms)
        except errors.KafkaError as e:
            member.problem("poll", repr(e))
            continue
        offsets = {}
        for tp, records in batches.items():
            for r in records:
                member.record(r.topic, r.partition, r.offset, r.key)
            offsets[tp] = records[-1].offset + 1
        if offsets:
            commit(consumer, offsets)
    consumer.close()


def commit(consumer: kafka.KafkaConsumer, offsets: dict[TopicPartition, int]) -> None:
    try:
        consumer.commit({tp: OffsetAndMetadata(o, "", -1) for tp, o in offsets.items()})
    except errors.KafkaError as e:
        member.problem("commit", repr(e))
        return
    member.committed({tp.partition: o for tp, o in offsets.items()})


main()
