import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordDeserializationException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Interop driver of the Java consumer; the variant "cooperative" uses the cooperative assignor alone, "consumer" the consumer protocol. */
public final class Member {
  private static final long HANDLER_MS = Long.parseLong(System.getenv().getOrDefault("INTEROP_HANDLER_MS", "0"));
  private static final long COMMIT_MS = Long.parseLong(System.getenv().getOrDefault("INTEROP_COMMIT_MS", "0"));
  private static long lastCommitNanos = System.nanoTime();
  private static volatile boolean stop;
  private static volatile boolean closed;
  /** The offsets of printed records whose commit was not acknowledged yet. */
  private static final Map<TopicPartition, OffsetAndMetadata> UNCOMMITTED = new HashMap<>();

  public static void main(String[] argv) throws Exception {
    Lines.Args a = Lines.parse(argv);
    Properties c = new Properties();
    c.put(ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, a.bootstrap);
    c.put(ConsumerConfig.GROUP_ID_CONFIG, a.group);
    if (!a.member.equals("default")) {
      c.put(ConsumerConfig.CLIENT_ID_CONFIG, a.member);
    }
    c.put(ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest");
    c.put(ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, "false");
    if (a.variant.equals("consumer")) {
      c.put(ConsumerConfig.GROUP_PROTOCOL_CONFIG, "consumer");
    } else {
      c.put(ConsumerConfig.SESSION_TIMEOUT_MS_CONFIG, a.sessionMs());
      c.put(ConsumerConfig.HEARTBEAT_INTERVAL_MS_CONFIG, Lines.HEARTBEAT_MS);
    }
    c.put(ConsumerConfig.MAX_POLL_RECORDS_CONFIG, Lines.MAX_POLL);
    Lines.login(c);
    for (String setting : System.getenv().getOrDefault("INTEROP_SETTINGS", "").split(",")) {
      if (!setting.isEmpty()) {
        c.put(setting.split("=", 2)[0], setting.split("=", 2)[1]);
      }
    }
    if (!a.instance.isEmpty()) {
      c.put(ConsumerConfig.GROUP_INSTANCE_ID_CONFIG, a.instance);
    }
    if (a.topic.startsWith("^")) {
      c.put(ConsumerConfig.METADATA_MAX_AGE_CONFIG, 1000);
    }
    if (!a.isolation.isEmpty()) {
      c.put(ConsumerConfig.ISOLATION_LEVEL_CONFIG, a.isolation);
    }
    if (a.variant.equals("cooperative")) {
      c.put(ConsumerConfig.PARTITION_ASSIGNMENT_STRATEGY_CONFIG, CooperativeStickyAssignor.class.getName());
    }
    KafkaConsumer<String, String> consumer =
        new KafkaConsumer<>(c, new StringDeserializer(), Fault.VALUES);
    Thread main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stop = true;
      consumer.wakeup();
      try {
        main.join();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
      // Otherwise the status would be that of a death by SIGTERM.
      Runtime.getRuntime().halt(closed ? 0 : 1);
    }));
    try {
      ConsumerRebalanceListener listener = new ConsumerRebalanceListener() {
        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> p) {
          commit(consumer);
          onPartitionsLost(p);
        }

        @Override
        public void onPartitionsLost(Collection<TopicPartition> p) {
          UNCOMMITTED.keySet().removeAll(p);
          Lines.revoked(numbers(p));
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> p) {
          Lines.assigned(numbers(p));
        }
      };
      if (a.topic.startsWith("^") && a.variant.equals("consumer")) {
        // The coordinator resolves this kind of pattern. By reflection, since this file is also compiled against 3.9.
        Class<?> regex = Class.forName("org.apache.kafka.clients.consumer.SubscriptionPattern");
        KafkaConsumer.class.getMethod("subscribe", regex, ConsumerRebalanceListener.class)
            .invoke(consumer, regex.getConstructor(String.class).newInstance(a.topic), listener);
      } else if (a.topic.startsWith("^")) {
        consumer.subscribe(Pattern.compile(a.topic), listener);
      } else {
        consumer.subscribe(List.of(a.topic.split(",")), listener);
      }
      while (!stop) {
        try {
          poll(consumer);
        } catch (RecordDeserializationException e) {
          Fault.fail(e);
        }
      }
    } catch (WakeupException e) {
      if (!stop) {
        throw e;
      }
    } finally {
      consumer.close();
    }
    closed = stop;
  }

  private static void poll(KafkaConsumer<String, String> consumer) throws InterruptedException {
    ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(200));
    for (ConsumerRecord<String, String> r : records) {
      if (HANDLER_MS > 0) {
        Thread.sleep(HANDLER_MS);
      }
      if (Fault.fails(r)) {
        records.partitions().forEach(p -> consumer.seek(p, records.records(p).get(0).offset()));
        UNCOMMITTED.clear();
        return;
      }
      Lines.record(r.topic(), r.partition(), r.offset(), r.key());
      UNCOMMITTED.put(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1));
    }
    if (System.nanoTime() - lastCommitNanos >= COMMIT_MS * 1_000_000) {
      commit(consumer);
      lastCommitNanos = System.nanoTime();
    }
  }

  private static void commit(KafkaConsumer<String, String> consumer) {
    Map<TopicPartition, OffsetAndMetadata> offsets = Map.copyOf(UNCOMMITTED);
    if (offsets.isEmpty()) {
      return;
    }
    try {
      consumer.commitSync(offsets);
    } catch (WakeupException e) {
      commit(consumer); // There is one wakeup, at SIGTERM.
      return;
    } catch (KafkaException e) {
      System.err.println("commit: " + e);
      return;
    }
    UNCOMMITTED.clear();
    Map<Integer, Long> done = new HashMap<>();
    offsets.forEach((tp, o) -> done.put(tp.partition(), o.offset()));
    Lines.committed(done);
  }

  private static List<Integer> numbers(Collection<TopicPartition> partitions) {
    List<Integer> out = new ArrayList<>();
    partitions.forEach(p -> out.add(p.partition()));
    return out;
  }
}
