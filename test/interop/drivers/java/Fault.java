import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.errors.RecordDeserializationException;
import org.apache.kafka.common.errors.SerializationException;
import org.apache.kafka.common.serialization.Deserializer;

/** The way in which a Java driver fails on a record; see README.md. */
final class Fault {
  private static final String KIND = System.getenv().getOrDefault("INTEROP_FAULT", "");
  private static final String OUTAGE = System.getenv("INTEROP_OUTAGE");
  private static final long BACKOFF_MS = 500;

  static final Deserializer<String> VALUES = (topic, data) -> {
    String value = data == null ? null : new String(data, StandardCharsets.UTF_8);
    if (KIND.equals("deserialize") && bad(value)) {
      throw new SerializationException("a bad record");
    }
    return value;
  };

  /** Returns whether the handler has failed on a record. After a crash or a hang it does not return. */
  static boolean fails(ConsumerRecord<String, String> r) {
    if (KIND.isEmpty() || !bad(r.value())) {
      return false;
    }
    fail(r.topic(), r.partition(), r.offset());
    return true;
  }

  static void fail(RecordDeserializationException e) {
    fail(e.topicPartition().topic(), e.topicPartition().partition(), e.offset());
  }

  private static void fail(String topic, int partition, long offset) {
    Lines.failed(topic, partition, offset);
    if (KIND.equals("crash")) {
      Runtime.getRuntime().halt(1);
    }
    try {
      Thread.sleep(KIND.equals("hang") ? Long.MAX_VALUE : BACKOFF_MS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private static boolean bad(String value) {
    return value != null && value.startsWith("bad") || OUTAGE != null && Files.exists(Path.of(OUTAGE));
  }

  private Fault() {}
}
