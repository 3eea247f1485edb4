import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.zip.CRC32;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TableJoined;

/** Three foreign-key joins of orders, whose value is the number of a customer, or negative. joins_test.go has their input. */
final class Joins extends StreamsBuilder {
  private final JsonNode request;

  Joins(JsonNode request) {
    this.request = request;
    KTable<String, Long> orders = rows("orders");
    if (request.get("Topology").get("Suppressed").asBoolean()) {
      orders = orders.suppress(Suppressed.untilTimeLimit(Duration.ofMillis(500), Suppressed.BufferConfig.unbounded()));
    }
    if (request.get("Topology").get("Unjoined").asBoolean()) {
      write("plain", orders);
      return;
    }
    KTable<String, Long> customers = rows("customers");
    write("inner", orders.join(customers, Joins::customer, Joins::both, joined()));
    KTable<String, Long> left = orders.leftJoin(customers, Joins::customer, Joins::both, joined().withName("buyer"), Materialized.as("buyers"));
    write("left", left);
    write("chained", left.leftJoin(customers, (Long both) -> customer(both % 97), Joins::both, joined()));
  }

  private KTable<String, Long> rows(String name) {
    Serde<String> keys = Serdes.serdeFrom(Serdes.String().serializer(), (topic, key) -> key == null ? null : withoutEnvelope(key));
    return table(request.get("InputPrefix").asText() + "-" + name, Consumed.with(keys, Serdes.Long()), Materialized.as(name));
  }

  private static String withoutEnvelope(byte[] key) {
    return new String(key, StandardCharsets.UTF_8).replaceFirst(".*\"payload\":\"(.*)\"}", "$1");
  }

  private TableJoined<String, String> joined() {
    return request.get("Topology").get("Partitioners").asBoolean() ? TableJoined.with(Joins::byCrc, Joins::byCrc) : TableJoined.with(null, null);
  }

  /** The default partitioner of librdkafka. */
  private static Optional<Set<Integer>> byCrc(String topic, String key, Void value, int partitions) {
    CRC32 crc = new CRC32();
    crc.update(String.valueOf(key).getBytes(StandardCharsets.UTF_8));
    return Optional.of(Set.of((int) (crc.getValue() % partitions)));
  }

  private static String customer(Long number) {
    return number < 0 ? null : "customers-" + number;
  }

  private static Long both(Long order, Long customer) {
    return 1_000_003 * order + (customer == null ? 0 : customer);
  }

  private void write(String name, KTable<String, Long> table) {
    table.toStream((key, value) -> name + " " + key).to(request.get("Results").asText(), Produced.with(Serdes.String(), Serdes.Long()));
  }
}
