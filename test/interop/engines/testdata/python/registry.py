"""Writes Avro records to a topic, and reads them from its view with use.latest.version. The registry is the client's own mock."""

import sys

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.serialization import MessageField, SerializationContext

SCHEMA = '{"type": "record", "name": "Order", "fields": [{"name": "number", "type": "int"}]}'


def subject(context: SerializationContext, _record_name: str | None) -> str:
    return f"{context.topic.removesuffix('.x8')}-{context.field}"


def main() -> None:
    args = dict(arg.split("=", 1) for arg in sys.argv[1:])
    keys, rounds, view = int(args["keys"]), int(args["rounds"]), args["topic"]
    topic = view.removesuffix(".x8")
    registry = SchemaRegistryClient.new_client({"url": "mock://"})

    serialize = AvroSerializer(registry, SCHEMA)
    producer = Producer({"bootstrap.servers": args["bootstrap"], "enable.idempotence": True})
    for number in range(1, rounds + 1):
        for key in range(keys):
            producer.produce(topic, serialize({"number": number}, SerializationContext(topic, MessageField.VALUE)), f"k{key}")
    producer.flush()

    by_view = AvroDeserializer(registry, conf={"use.latest.version": True})
    by_topic = AvroDeserializer(registry, conf={"use.latest.version": True, "subject.name.strategy": subject})
    consumer = Consumer({"bootstrap.servers": args["bootstrap"], "group.id": args["job"], "auto.offset.reset": "earliest"})
    consumer.subscribe([view])
    while True:
        message = consumer.poll()
        context = SerializationContext(message.topic(), MessageField.VALUE)
        try:
            by_view(message.value(), context)
            sys.exit("the subject of the view's name was found: the strategy is not needed")
        except SchemaRegistryError:
            order = by_topic(message.value(), context)
        print("record", args["job"], message.partition(), message.key().decode(), order["number"], flush=True)


main()
