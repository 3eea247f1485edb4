import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;
import org.apache.kafka.tools.StreamsResetter;

/**
 * Small applications whose results a scaling could change, all in one process. Each line on standard input is {@code start ID TOPOLOGY
 * NAME=VALUE...}, {@code stop ID} or {@code tasks ID}, and is answered by the number of that application's running tasks. {@code entries ID}
 * counts the entries of its store, and {@code describe} is a {@code start} that only writes the description. {@code reset ARGUMENT...} runs
 * Kafka's reset tool. A tag precedes each line, and its answer.
 */
public final class Ordinary {
  /** Reads keys in several forms and writes one, as a serde of JSON does. It ignores all that follows a semicolon. */
  public static final class Lenient extends Serdes.WrapperSerde<String> {
    public Lenient() {
      super(Serdes.String().serializer(), (topic, key) -> key == null ? null : new String(key, StandardCharsets.UTF_8).replaceAll(" |;.*", ""));
    }
  }

  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err);
    Map<String, KafkaStreams> applications = new HashMap<>();
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = lines.readLine()) != null;) {
      String[] tagged = line.split(" ", 2);
      String[] words = tagged[1].split(" ");
      if (words[0].equals("describe")) {
        answers.println(tagged[0] + " " + topology(words, new Properties()).describe().subtopologies().size());
        continue;
      }
      if (words[0].equals("reset")) {
        answers.println(tagged[0] + " " + new StreamsResetter().execute(Arrays.copyOfRange(words, 1, words.length)));
        continue;
      }
      if (words[0].equals("start")) {
        Properties settings = new Properties();
        applications.put(words[1], new KafkaStreams(topology(words, settings), settings));
        applications.get(words[1]).start();
      }
      KafkaStreams streams = applications.get(words[1]);
      if (words[0].equals("stop")) {
        streams.close();
      }
      if (words[0].equals("entries")) {
        answers.println(tagged[0] + " " + entries(streams));
        continue;
      }
      boolean running = streams.state() == KafkaStreams.State.RUNNING;
      answers.println(tagged[0] + " " + (running ? streams.metadataForLocalThreads().stream().mapToInt(thread -> thread.activeTasks().size()).sum() : 0));
    }
  }

  private static int entries(KafkaStreams streams) {
    int entries = 0;
    try (var all = streams.store(StoreQueryParameters.fromNameAndType("state", QueryableStoreTypes.keyValueStore())).all()) {
      for (; all.hasNext(); all.next()) {
        entries++;
      }
    }
    return entries;
  }

  private static Topology topology(String[] words, Properties settings) {
    settings.put(StreamsConfig.APPLICATION_ID_CONFIG, words[1]);
    settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Lenient.class);
    settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    for (int i = 3; i < words.length; i++) {
      String[] setting = words[i].split("=", 2);
      settings.put(setting[0], setting[1]);
    }
    StreamsBuilder builder = new StreamsBuilder();
    String topic = settings.getProperty("topic");
    results(words[2], builder, topic).mapValues(value -> String.valueOf(value)).to(topic + "-results");
    return Streams.described(builder.build(settings), settings);
  }

  private static KStream<String, ?> results(String topology, StreamsBuilder builder, String topic) {
    KStream<String, String> input = builder.stream(topic);
    TimeWindows minutes = TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofMinutes(1));
    return switch (topology) {
      case "count" -> input.groupByKey().count(Materialized.as("state")).toStream();
      case "join" -> input.leftJoin(builder.<String, String>table(topic + "-names", Materialized.as("state")), (value, name) -> value);
      case "rows" -> input.selectKey((key, row) -> row).toTable(Materialized.as("state")).toStream();
      case "pages" -> byKey(input.groupBy((user, page) -> page).windowedBy(minutes).count(Materialized.as("state")));
      case "named-pages" -> byKey(input.groupBy((user, page) -> page, Grouped.as("pages")).windowedBy(minutes).count(Materialized.as("state")));
      case "minutes" -> byKey(input.groupBy((user, page) -> page).windowedBy(minutes).count(Materialized.as("minutes")));
      case "final-minutes" -> input.groupByKey().windowedBy(minutes).emitStrategy(EmitStrategy.onWindowClose())
          // With a cache, the first emission walks through all segments since 1970, which takes minutes.
          .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("state").withCachingDisabled())
          .toStream((window, count) -> window.key() + "@" + window.window().start()).mapValues(count -> count.toString())
          .merge(input.selectKey((user, page) -> page));
      case "unlogged-join" -> input.leftJoin(
          builder.table(topic + "-names", Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("names").withLoggingDisabled()),
          (value, name) -> name == null ? "missed" : "joined");
      case "unlogged" -> input.groupByKey()
          .count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("cache").withLoggingDisabled()).toStream();
      case "scanning" -> {
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("state"), null, null));
        yield input.processValues(Ranking::new, "state");
      }
      case "partitioned" -> {
        input.to(topic + "-names", Produced.streamPartitioner((name, key, value, partitions) -> Optional.of(Set.of(key.length() % partitions))));
        yield builder.<String, String>stream(topic + "-names").groupByKey().count(Materialized.as("state")).toStream();
      }
      case "own-pages" -> {
        input.selectKey((user, page) -> page).to(topic + "-names");
        yield byKey(builder.<String, String>stream(topic + "-names").groupByKey().windowedBy(minutes).count(Materialized.as("state")));
      }
      case "beside" -> {
        input.groupBy((user, page) -> page, Grouped.as("pages")).count(Materialized.as("totals"));
        yield byKey(input.groupByKey().windowedBy(minutes).count(Materialized.as("state")));
      }
      case "count+join", "count+repartitioned-join" -> {
        input.groupByKey().count(Materialized.as("state"));
        KTable<String, String> names = topology.equals("count+join") ? builder.table(topic + "-names", Materialized.as("names"))
            : builder.<String, String>stream(topic + "-names").repartition().toTable(Materialized.as("rewritten-names"));
        yield input.leftJoin(names, (value, name) -> name == null ? "missed" : "joined");
      }
      case "count+windows" -> {
        input.groupByKey().count(Materialized.as("state"));
        yield input.groupBy((user, page) -> user, Grouped.as("users")).windowedBy(minutes).count(Materialized.as("minutes"))
            .toStream((window, count) -> window.key()).mapValues(count -> "windowed");
      }
      case "count+copy", "count+filtered-copy" -> {
        input.groupByKey().count(Materialized.as("state"));
        KStream<String, String> names = builder.stream(topic + "-names");
        yield topology.equals("count+copy") ? names : names.filter((key, value) -> true, Named.as("all"));
      }
      case "count+totals" -> {
        input.groupByKey().count(Materialized.as("state"));
        yield input.groupBy((user, page) -> user).count(Materialized.as("totals")).toStream().mapValues(count -> "total");
      }
      case "count+processor" -> input.groupByKey().count(Materialized.as("state")).toStream().processValues(() -> new ContextualFixedKeyProcessor<String, Long, String>() {
        @Override
        public void process(FixedKeyRecord<String, Long> record) {
          context().forward(record.withValue("processed"));
        }
      });
      default -> Additions.results(topology, builder, input, topic);
    };
  }

  /** Writes each entry under its record's key, and reads those of all keys. */
  private static final class Ranking extends ContextualFixedKeyProcessor<String, String, Long> {
    @Override
    public void process(FixedKeyRecord<String, String> record) {
      KeyValueStore<String, String> state = context().getStateStore("state");
      state.put(record.key(), record.value());
      context().forward(record.withValue(state.approximateNumEntries()));
    }
  }

  private static KStream<String, Long> byKey(KTable<Windowed<String>, Long> counts) {
    return counts.toStream((window, count) -> window.key());
  }

  private Ordinary() {}
}
