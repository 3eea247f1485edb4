import java.io.PrintStream;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;

/** Exactly-once driver of the Java client and of Kafka Streams. Package exactlyonce describes its contract. */
public record Transform(String bootstrap, String input, String output, String group, String name) {
  private static final Scanner STDIN = new Scanner(System.in);
  private static final PrintStream STDOUT = System.out;

  public static void main(String[] a) throws InterruptedException {
    System.setOut(System.err); // Log4j writes there.
    Transform driver = new Transform(a[1], a[2], a[3], a[4], a[5]);
    if (a[0].equals("streams")) {
      driver.count();
      return;
    }
    while (true) {
      try {
        driver.plain();
      } catch (KafkaException e) {
        failed(e);
      }
    }
  }

  private static void failed(Throwable e) {
    System.err.print("starting over: ");
    e.printStackTrace();
    STDOUT.println("failed");
  }

  /** Returns a producer that waits for a line of input between TxnOffsetCommit and EndTxn. */
  private static Producer<byte[], byte[]> producer(Map<String, Object> config) {
    return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer()) {
      @Override
      public void sendOffsetsToTransaction(Map<TopicPartition, OffsetAndMetadata> offsets, ConsumerGroupMetadata member) {
        super.sendOffsetsToTransaction(offsets, member);
        synchronized (STDIN) {
          STDOUT.println("staged " + config.get("transactional.id"));
          STDIN.nextLine();
        }
      }
    };
  }

  private Map<String, Object> consumerConfig() {
    Map<String, Object> c = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest",
        "session.timeout.ms", 6000, "heartbeat.interval.ms", 500, "max.poll.records", 10000));
    if (name.equals("static")) {
      c.put("group.instance.id", name);
    }
    return c;
  }

  private void plain() {
    Map<String, Object> c = consumerConfig();
    c.putAll(Map.of("group.id", group, "enable.auto.commit", false, "isolation.level", "read_committed"));
    var producer = producer(Map.of("bootstrap.servers", bootstrap, "transactional.id", group + "/" + name, "transaction.timeout.ms", 10000));
    try (var consumer = new KafkaConsumer<>(c, new ByteArrayDeserializer(), new StringDeserializer())) {
      producer.initTransactions();
      consumer.subscribe(List.of(input));
      while (true) {
        var records = consumer.poll(Duration.ofSeconds(1));
        if (records.isEmpty()) {
          continue;
        }
        producer.beginTransaction();
        records.forEach(r -> producer.send(new ProducerRecord<>(output, r.key(), ("#" + r.value()).getBytes())));
        producer.flush();
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
      }
    } finally {
      producer.close(Duration.ZERO);
    }
  }

  /** Counts the records of each key in a store, and writes COUNT#VALUE for every record. */
  private void count() throws InterruptedException {
    Map<String, Object> c = consumerConfig();
    c.putAll(Map.of("application.id", group, "processing.guarantee", "exactly_once_v2", "state.dir", name,
        "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
        "statestore.cache.max.bytes", 0, "commit.interval.ms", 500,
        "acceptable.recovery.lag", Long.MAX_VALUE)); // A new instance gets tasks at once.
    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(input)
        .groupByKey()
        .aggregate(() -> "0#", (key, value, last) -> (Long.parseLong(last.split("#")[0]) + 1) + "#" + value)
        .toStream()
        .to(output);
    KafkaStreams streams = new KafkaStreams(builder.build(), new StreamsConfig(c), new DefaultKafkaClientSupplier() {
      @Override
      public Producer<byte[], byte[]> getProducer(Map<String, Object> config) {
        return producer(config);
      }
    });
    streams.setUncaughtExceptionHandler(e -> {
      failed(e);
      return StreamThreadExceptionResponse.REPLACE_THREAD;
    });
    streams.start();
    new CountDownLatch(1).await();
  }
}
