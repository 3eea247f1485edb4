"""Applications on librdkafka, one class for each habit."""

import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from contract import bootstrap, directory, emit, group, habit, in_outage, stopped, topic


def process(m: Message) -> None:
    emit("record", topic=m.topic(), partition=m.partition(), offset=m.offset(), key=m.key().decode())


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)


class Plain:
    """Commits automatically."""

    protocol: dict[str, object] = {"heartbeat.interval.ms": 1000}
    settings: dict[str, object] = {}
    topics = [topic]

    def __init__(self) -> None:
        self.buffered: list[Message] = []
        self.consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": group,
                "auto.offset.reset": "earliest",
                "auto.commit.interval.ms": 1000,
                **self.protocol,
                **self.settings,
            }
        )

    def run(self) -> None:
        self.consumer.subscribe(self.topics, on_assign=lambda _, ps: self.assigned(ps), on_revoke=lambda *_: self.buffered.clear())
        while not stopped.is_set():
            self.before_poll()
            m = self.consumer.poll(0.5)
            if m is None:
                continue
            if m.error():
                self.failed(m)
            else:
                self.handle(m)
        self.consumer.close()

    def assigned(self, partitions: list[TopicPartition]) -> None:
        pass

    def before_poll(self) -> None:
        pass

    def failed(self, m: Message) -> None:
        raise KafkaException(m.error())

    def handle(self, m: Message) -> None:
        process(m)


class AutoCreate(Plain):
    settings = {"allow.auto.create.topics": True, "topic.metadata.refresh.interval.ms": 5000}


class ThreeTopics(Plain):
    settings = {"auto.offset.reset": "latest", "partition.assignment.strategy": "roundrobin"}
    topics = [topic, topic + "-busy", topic + "-quiet"]


class ThreeJoinedTopics(ThreeTopics):
    settings = {"auto.offset.reset": "latest", "partition.assignment.strategy": "range"}


class Pause(Plain):
    """Pauses its assignment during an outage, and resumes the assignment that it has afterwards."""

    settings = {"partition.assignment.strategy": "cooperative-sticky"}
    paused = False

    def before_poll(self) -> None:
        if in_outage():
            self.consumer.pause(self.consumer.assignment())
            self.paused = True
        elif self.paused:
            self.consumer.resume(self.consumer.assignment())
            self.paused = False


class Requeue(Plain):
    """Puts every 20th record back into the topic."""

    def __init__(self) -> None:
        super().__init__()
        self.producer = Producer({"bootstrap.servers": bootstrap})

    def handle(self, m: Message) -> None:
        if m.offset() % 20 == 0 and m.value() != b"again":
            self.producer.produce(topic, key=m.key(), value=b"again", on_delivery=delivered)
            self.producer.flush()
        process(m)


class Sink(Plain):
    """Writes rows with their offsets in batches, and resumes at those offsets. Its automatic commits run ahead of them."""

    received = 0.0

    def assigned(self, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            stored = directory / str(p.partition)
            if stored.exists():
                p.offset = int(stored.read_text())
        self.assign(partitions)

    def assign(self, partitions: list[TopicPartition]) -> None:
        self.consumer.assign(partitions)

    def handle(self, m: Message) -> None:
        self.buffered.append(m)
        self.received = time.monotonic()

    def before_poll(self) -> None:
        if in_outage() or (len(self.buffered) < 101 and time.monotonic() - self.received < 5):
            return
        for m in self.buffered:
            process(m)
        for number, offset in {m.partition(): m.offset() for m in self.buffered}.items():
            (directory / str(number)).write_text(str(offset + 1))
        self.buffered.clear()


class CooperativeSink(Sink):
    settings: dict[str, object] = {"partition.assignment.strategy": "cooperative-sticky"}

    def assign(self, partitions: list[TopicPartition]) -> None:
        self.consumer.incremental_assign(partitions)


class ConsumerProtocolSink(CooperativeSink):
    protocol = {"group.protocol": "consumer"}
    settings = {}


class Watermarks(Plain):
    def assigned(self, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            self.consumer.get_watermark_offsets(p, timeout=30)


class ConsumerProtocolWatermarks(Watermarks):
    protocol = {"group.protocol": "consumer"}


class Explicit(Plain):
    def assigned(self, partitions: list[TopicPartition]) -> None:
        if partitions:
            self.consumer.assign(self.consumer.committed(partitions, timeout=30))


class FlushAtEnd(Plain):
    """Processes the records of a partition when the library reports its end."""

    settings = {"enable.partition.eof": True, "enable.auto.offset.store": False, "fetch.wait.max.ms": 100}

    def handle(self, m: Message) -> None:
        self.buffered.append(m)

    def failed(self, m: Message) -> None:
        if m.error().code() != KafkaError._PARTITION_EOF:
            super().failed(m)
        for record in self.buffered:
            if record.partition() == m.partition():
                process(record)
                self.consumer.store_offsets(record)
        self.buffered = [record for record in self.buffered if record.partition() != m.partition()]


class LastProcessed(Plain):
    """Commits the offset of its last record, and resumes one further."""

    settings = {"enable.auto.offset.store": False}

    def assigned(self, partitions: list[TopicPartition]) -> None:
        committed = self.consumer.committed(partitions, timeout=30) if partitions else []
        self.consumer.assign([TopicPartition(topic, p.partition, max(p.offset + 1, 0)) for p in committed])

    def handle(self, m: Message) -> None:
        time.sleep(0.015)
        process(m)
        self.consumer.store_offsets(offsets=[TopicPartition(topic, m.partition(), m.offset())])


class Latest(Plain):
    settings = {"auto.offset.reset": "latest"}


class NoCommits(Plain):
    settings = {"auto.offset.reset": "latest", "enable.auto.commit": False}


class NoReset(Plain):
    settings = {"auto.offset.reset": "error"}

    def failed(self, m: Message) -> None:
        if m.error().code() != KafkaError._AUTO_OFFSET_RESET:
            super().failed(m)
        emit("out-of-range")


def produce() -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "topic.metadata.refresh.interval.ms": 5000})
    sent = 0
    while not stopped.is_set():
        if not in_outage():
            for key in range(16):
                producer.produce(topic, key=f"k{key}", value=f"{group}:{sent}", on_delivery=delivered)
                sent += 1
            producer.flush()
            emit("acknowledged", offset=sent)
        time.sleep(1)


CONSUMERS: dict[str, type[Plain]] = {
    "plain": Plain,
    "auto-create": AutoCreate,
    "three-topics": ThreeTopics,
    "three-joined-topics": ThreeJoinedTopics,
    "pause": Pause,
    "requeue": Requeue,
    "sink": Sink,
    "cooperative-sink": CooperativeSink,
    "sink-848": ConsumerProtocolSink,
    "watermarks": Watermarks,
    "watermarks-848": ConsumerProtocolWatermarks,
    "explicit": Explicit,
    "eof": FlushAtEnd,
    "last-processed": LastProcessed,
    "latest": Latest,
    "no-commits": NoCommits,
    "no-reset": NoReset,
}

if habit == "produce":
    produce()
else:
    CONSUMERS[habit]().run()
