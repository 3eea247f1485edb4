import java.time.Duration;
import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.state.Stores;

/**
 * The applications that are scaled: {@code java Shop TOPOLOGY topic=ORDERS results=TOPIC NAME=VALUE...}, run by {@link Streams}. Each
 * customer has an order and a payment in each round, which is one second of event time. No result depends on the number of tasks or on
 * their pace.
 */
public final class Shop {
  private final StreamsBuilder builder = new StreamsBuilder();
  private final String topic;
  private final String results;
  private final KStream<String, String> orders;

  public static void main(String[] args) throws Exception {
    Streams.run(args, settings -> new Shop(args[0], settings).builder);
  }

  private Shop(String topology, Properties settings) {
    settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    settings.put("__emit.interval.ms.kstreams.windowed.aggregation__", 0L); // windows close by event time alone
    topic = settings.getProperty("topic");
    results = settings.getProperty("results");
    String extra = settings.getProperty("extra", "");
    orders = settings.containsKey("pattern") ? builder.stream(Pattern.compile(settings.getProperty("pattern"))) : builder.stream(topic);
    write("count", orders.groupByKey().count(Materialized.as("counts")).toStream());
    write("account", orders.groupBy((customer, order) -> "account-of-" + customer).count(Materialized.as("accounts")).toStream());
    if (topology.equals("shop")) {
      addJoins();
      addWindows();
    }
    addExtra(extra);
  }

  private void addJoins() {
    write("name", orders.join(names(), Shop::both).join(builder.<String, String>globalTable(topic + "-regions"), (customer, order) -> customer, Shop::both));
    write("paid", orders.join(payments(), Shop::both, thisRoundAndNext(), StreamJoined.as("paid")));
  }

  private void addWindows() {
    TimeWindows tenRounds = TimeWindows.ofSizeWithNoGrace(Duration.ofSeconds(10));
    writeWindows("window", orders.groupByKey().windowedBy(tenRounds).count(Materialized.as("windows")));
    writeWindows("closed", orders.groupByKey().windowedBy(tenRounds).emitStrategy(EmitStrategy.onWindowClose()).count(Materialized.as("closed")));
    writeWindows("session", orders.filter((customer, order) -> Integer.parseInt(order) % 25 < 23).groupByKey()
        .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(2), Duration.ofMinutes(1))).count(Materialized.as("sessions")));
  }

  /** Adds a part that writes no results. Most of them cannot be scaled. */
  private void addExtra(String extra) {
    switch (extra) {
      case "" -> { }
      case "composite-keys" -> {
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("seen"), Serdes.String(), Serdes.String()));
        orders.processValues(Streams.Dedupe::new, "seen");
      }
      case "fixed-repartition" -> orders.repartition(Repartitioned.<String, String>as("fixed").withNumberOfPartitions(2))
          .groupByKey().count(Materialized.as("fixed"));
      case "versioned" -> builder.table(topic + "-names",
          Materialized.<String, String>as(Stores.persistentVersionedKeyValueStore("versions", Duration.ofHours(2))));
      case "idle" -> builder.stream(topic + "-idle", Consumed.with(Topology.AutoOffsetReset.LATEST)).to(topic + "-copies");
      case "table" -> orders.join(names(), Shop::both);
      default -> throw new IllegalArgumentException(extra);
    }
  }

  private KTable<String, String> names() {
    return builder.table(topic + "-names", Materialized.as("names"));
  }

  private KStream<String, String> payments() {
    return builder.stream(topic + "-payments");
  }

  private static JoinWindows thisRoundAndNext() {
    return JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(1), Duration.ofHours(1)).before(Duration.ZERO);
  }

  private static String both(String left, String right) {
    return left + " " + right;
  }

  private void writeWindows(String kind, KTable<Windowed<String>, Long> counts) {
    write(kind, counts.toStream()
        .filter((window, count) -> count != null) // the session that a longer one replaces
        .mapValues((window, count) -> count + " since second " + window.window().start() / 1000 % 60)
        .selectKey((window, count) -> window.key()));
  }

  private void write(String kind, KStream<String, ?> values) {
    values.mapValues(value -> value.toString()).selectKey((key, value) -> kind + " " + key).to(results);
  }
}
