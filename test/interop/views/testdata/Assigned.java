import java.lang.reflect.Field;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.StringJoiner;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.ApiVersionsRequestData;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A consumer without a group that begins at given offsets, as Flink and Spark do from a checkpoint. It prints its records and each new position,
 * and ends at an offset out of range.
 *
 * <p>Arguments: TOPIC, the offsets of its partitions from 0 on with commas, and settings as NAME=VALUE. With print.content=true it prints
 * all of a record in place of its key.
 */
public final class Assigned {
  public static void main(String[] argv) throws Exception {
    Properties config = new Properties();
    config.put("auto.offset.reset", "none");
    for (int i = 2; i < argv.length; i++) {
      String[] setting = argv[i].split("=", 2);
      config.put(setting[0], setting[1]);
    }
    if (config.remove("client.software.name") instanceof String name) {
      rename(name);
    }
    boolean content = config.remove("print.content") != null;
    Map<TopicPartition, Long> checkpoint = new LinkedHashMap<>();
    for (String offset : argv[1].split(",")) {
      checkpoint.put(new TopicPartition(argv[0], checkpoint.size()), Long.parseLong(offset));
    }
    try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(checkpoint.keySet());
      checkpoint.forEach(consumer::seek);
      Map<TopicPartition, Long> printed = new HashMap<>();
      while (true) {
        for (TopicPartition p : checkpoint.keySet()) {
          Long position = consumer.position(p, Duration.ofHours(1));
          if (!position.equals(printed.put(p, position))) {
            print("position", p.partition(), position, "");
          }
        }
        for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(200))) {
          print("record", r.partition(), r.offset(), content ? content(r) : r.key());
        }
      }
    }
  }

  private static String content(ConsumerRecord<String, String> r) {
    StringJoiner headers = new StringJoiner(",");
    r.headers().forEach(h -> headers.add(h.key() + "=" + new String(h.value())));
    return r.timestamp() + "|" + r.serializedKeySize() + "|" + Objects.toString(r.key(), "") + "|" + headers + "|" + r.serializedValueSize() + "|"
        + Objects.toString(r.value(), "");
  }

  /** The client has no setting for its name; forks and vendors' builds change it in the source. */
  private static void rename(String name) throws ReflectiveOperationException {
    Field defaults = ApiVersionsRequest.Builder.class.getDeclaredField("DEFAULT_DATA");
    defaults.setAccessible(true);
    ((ApiVersionsRequestData) defaults.get(null)).setClientSoftwareName(name);
  }

  private static void print(String event, int partition, long offset, String key) {
    System.out.println("{\"t\":" + System.currentTimeMillis() * 1000 + ",\"event\":\"" + event + "\",\"partition\":" + partition
        + ",\"offset\":" + offset + ",\"key\":\"" + key + "\"}");
  }
}
