import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TableJoined;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;
import org.apache.kafka.streams.state.WindowStoreIterator;

/** Applications with the shapes of real ones. events_test.go has their input. */
final class Examples extends StreamsBuilder {
  private static final ObjectMapper MAPPER = new ObjectMapper();
  private static final Serde<String> TEXT = Serdes.String();
  private static final Serde<JsonNode> JSON = Serdes.serdeFrom(
      (topic, value) -> value == null ? null : value.toString().getBytes(StandardCharsets.UTF_8), (topic, bytes) -> parse(bytes));

  private final String inputPrefix;
  private final String results;

  Examples(JsonNode request) {
    inputPrefix = request.get("InputPrefix").asText() + "-";
    results = request.get("Results").asText();
    switch (request.get("Topology").asText()) {
      case "spans" -> spans();
      case "sessions" -> sessions();
      case "change-data" -> changeData();
      case "fixed-repartition" -> fixedRepartition();
      case "versioned-join" -> versionedJoin();
      case "deduplication" -> deduplication();
      default -> throw new IllegalArgumentException(request.toString());
    }
  }

  /** A tracing backend assembles traces from their spans. */
  private void spans() {
    addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("spans"), Spans.SPAN, TEXT));
    addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("deadlines"), TEXT, Spans.SPAN));
    writeRecords("with a delay, of a trace", input("spans").process(Spans::new, "spans", "deadlines"));
  }

  /** Web analytics reports the path of each visit, once that has ended. */
  private void sessions() {
    writeRecords("with a delay, of a visit", input("clicks").groupByKey()
        .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(90), Duration.ofSeconds(30)))
        .aggregate(() -> "", (user, click, path) -> path + " " + click.get("page").asText(), (user, left, right) -> left + right, store("visits", TEXT))
        .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()).withName("open-visits")).toStream());
  }

  /** The changes of two tables of a database keep a joined view and a sum up to date. */
  private void changeData() {
    KTable<String, JsonNode> invoices = rows("orders").join(rows("customers"), (JsonNode order) -> "{\"id\":" + order.get("customer") + "}",
        Examples::union, TableJoined.as("buyer"), store("invoices", JSON));
    writeEntries("invoice", invoices.mapValues(invoice -> (long) invoice.toString().hashCode()));
    writeEntries("revenue", invoices
        .groupBy((id, invoice) -> KeyValue.pair(invoice.get("country").asText(), invoice.get("cents").asLong()), Grouped.with(TEXT, Serdes.Long()))
        .reduce(Long::sum, (sum, cents) -> sum - cents, store("revenue", Serdes.Long())).filter((country, sum) -> sum != 0));
  }

  /** With a cache, the join can see a row that is deleted before the flush, and never learns of that, also on plain Kafka. */
  private KTable<String, JsonNode> rows(String table) {
    return input(table).mapValues(change -> change == null ? null : change.get("after"))
        .toTable(Examples.<JsonNode, KeyValueStore<Bytes, byte[]>>store(table, JSON).withCachingDisabled());
  }

  /** A scanner looks up the libraries of each build. Exactly three tasks do that, as if a service limited its clients. */
  private void fixedRepartition() {
    KStream<String, String> uses = number(input("builds"), "builds").flatMap((project, build) -> {
      List<KeyValue<String, String>> libraries = new ArrayList<>();
      build.get("libraries").forEach(library -> libraries.add(KeyValue.pair(library.asText(), project + "#" + build.get("number"))));
      return libraries;
    }).repartition(Repartitioned.with(TEXT, TEXT).withName("by-library").withNumberOfPartitions(3));
    writeRecords("of a lookup", uses);
    writeEntries("uses", uses.groupByKey().count(store("uses", Serdes.Long())));
  }

  /** A bank converts each payment at the rate of its time, and keeps the balances. */
  private void versionedJoin() {
    KTable<String, JsonNode> rates = table(inputPrefix + "rates", Consumed.with(TEXT, JSON),
        Materialized.as(Stores.persistentVersionedKeyValueStore("rates", Duration.ofDays(1))));
    KStream<String, JsonNode> converted = number(input("payments"), "statements")
        .map((account, payment) -> KeyValue.pair(payment.get("currency").asText(), union(payment, MAPPER.createObjectNode().put("account", account))))
        .join(rates, Examples::union, Joined.with(TEXT, JSON, JSON, "by-currency"));
    writeRecords("of a conversion", converted);
    sum("balances", converted.map((currency, payment) ->
        KeyValue.pair(payment.get("account").asText(), payment.get("cents").asLong() * payment.get("rate").asLong())));
  }

  /** A receiver of webhooks drops each message that it has seen in the last ten minutes. */
  private void deduplication() {
    Duration memory = Duration.ofMinutes(10);
    addStateStore(Stores.windowStoreBuilder(Stores.persistentWindowStore("seen", memory, memory, false), TEXT, Serdes.Long()));
    KStream<String, JsonNode> unique = input("deliveries").processValues(() -> new ContextualFixedKeyProcessor<String, JsonNode, JsonNode>() {
      @Override
      public void process(FixedKeyRecord<String, JsonNode> message) {
        WindowStore<String, Long> seen = context().getStateStore("seen");
        try (WindowStoreIterator<Long> earlier = seen.fetch(message.key(), message.timestamp() - memory.toMillis(), message.timestamp())) {
          if (earlier.hasNext()) {
            return;
          }
        }
        seen.put(message.key(), message.timestamp(), message.timestamp());
        context().forward(message);
      }
    }, "seen");
    writeRecords("of a message", unique);
    sum("totals", unique.map((id, message) -> KeyValue.pair(message.get("merchant").asText(), message.get("cents").asLong())));
  }

  /** Gives the records of each key consecutive numbers. */
  private KStream<String, JsonNode> number(KStream<String, JsonNode> stream, String store) {
    addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(store), TEXT, Serdes.Long()));
    return stream.processValues(() -> new ContextualFixedKeyProcessor<String, JsonNode, JsonNode>() {
      @Override
      public void process(FixedKeyRecord<String, JsonNode> record) {
        KeyValueStore<String, Long> numbers = context().getStateStore(store);
        Long last = numbers.get(record.key());
        long number = last == null ? 1 : last + 1;
        numbers.put(record.key(), number);
        context().forward(record.withValue(union(record.value(), MAPPER.createObjectNode().put("number", number))));
      }
    }, store);
  }

  private void sum(String store, KStream<String, Long> amounts) {
    writeEntries(store, amounts.groupByKey(Grouped.with(TEXT, Serdes.Long())).reduce(Long::sum, store(store, Serdes.Long())));
  }

  /** Its records are copied to the results, so equal results show that all were read. */
  private KStream<String, JsonNode> input(String name) {
    KStream<String, JsonNode> input = stream(inputPrefix + name, Consumed.with(TEXT, JSON));
    writeRecords("of " + name, input);
    return input;
  }

  private void writeRecords(String label, KStream<?, ?> stream) {
    stream.map((key, value) -> KeyValue.pair("record " + label + ": " + key + "=" + value, 1L)).to(results, Produced.with(TEXT, Serdes.Long()));
  }

  private void writeEntries(String label, KTable<String, Long> table) {
    table.toStream((key, value) -> label + " of " + key).to(results, Produced.with(TEXT, Serdes.Long()));
  }

  private static <V, S extends StateStore> Materialized<String, V, S> store(String name, Serde<V> values) {
    return Materialized.<String, V, S>as(name).withKeySerde(TEXT).withValueSerde(values);
  }

  private static JsonNode union(JsonNode left, JsonNode right) {
    return left.<ObjectNode>deepCopy().setAll((ObjectNode) right);
  }

  private static JsonNode parse(byte[] bytes) {
    try {
      return bytes == null ? null : MAPPER.readTree(bytes);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
