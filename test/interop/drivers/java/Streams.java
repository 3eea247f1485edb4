import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import java.util.TreeSet;
import java.util.function.Function;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.ThreadMetadata;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;

/**
 * Applications of Kafka Streams, for the tests of views and of streams groups: {@code java Streams TOPOLOGY NAME=VALUE...}, where the names are those of
 * settings of Kafka Streams and of the parameters below. Results go to the topic {@code <application id>-results}. A line on standard
 * input, {@code TAG QUESTION}, asks about this instance, and gets the line {@code TAG ANSWER}.
 */
public final class Streams {
  private static final Serde<String> STRING = Serdes.String();

  public static void main(String[] args) throws Exception {
    run(args, settings -> topology(args[0], settings));
  }

  private static StreamsBuilder topology(String kind, Properties settings) {
    String topic = settings.remove("topic").toString();
    String table = settings.getOrDefault("table", "").toString();
    long millis = Long.parseLong(settings.getOrDefault("handler.ms", "0").toString());

    StreamsBuilder builder = new StreamsBuilder();
    Consumed<String, String> consumed = Consumed.with(STRING, STRING);
    if (settings.containsKey("event.first.ms")) { // "order N" has happened N steps after the first
      long first = Long.parseLong(settings.getProperty("event.first.ms"));
      long step = Long.parseLong(settings.getProperty("event.step.ms"));
      consumed = consumed.withTimestampExtractor((record, time) -> first + step * Long.parseLong(record.value().toString().split(" ")[1]));
    }
    KStream<String, String> orders = builder.stream(topic, consumed);
    if (millis > 0) {
      orders = orders.peek((customer, order) -> sleep(millis));
    }
    String results = settings.get(StreamsConfig.APPLICATION_ID_CONFIG) + "-results";
    switch (kind) {
      case "count" -> count(orders, results);
      case "repartition" -> count(byDigit(orders), results);
      case "fixed-repartition" -> count(byDigit(orders).repartition(Repartitioned.with(STRING, STRING).withName("digits").withNumberOfPartitions(1)), results);
      case "dedupe" -> {
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("seen"), STRING, STRING));
        orders.processValues(Dedupe::new, "seen").to(results, Produced.with(STRING, STRING));
      }
      case "short-windows" -> write(group(orders).windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofSeconds(10), Duration.ofDays(100)))
          .count(Materialized.as("counts")), results);
      case "final-results" -> group(byDigit(orders))
          .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofSeconds(10), Duration.ofSeconds(30)))
          .emitStrategy(EmitStrategy.onWindowClose())
          .count(Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("counts").withRetention(Duration.ofHours(1)))
          .toStream((window, count) -> window.key() + "@" + window.window().start())
          .to(results, Produced.with(STRING, Serdes.Long()));
      case "join-count" -> count(orders.join(builder.table(table, Consumed.with(STRING, STRING)), (order, name) -> order), results);
      case "windows" -> write(group(orders).windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofDays(10_000))).count(Materialized.as("counts")), results);
      case "sessions" -> write(group(orders).windowedBy(SessionWindows.ofInactivityGapWithNoGrace(Duration.ofDays(1))).count(Materialized.as("counts")), results);
      case "join" -> orders.join(builder.table(table, Consumed.with(STRING, STRING)), (order, name) -> order + " " + name)
          .to(results, Produced.with(STRING, STRING));
      case "stream-join" -> orders.join(builder.stream(table, Consumed.with(STRING, STRING)), (order, name) -> order + " " + name,
              JoinWindows.ofTimeDifferenceWithNoGrace(Duration.ofDays(1)), StreamJoined.with(STRING, STRING, STRING))
          .to(results, Produced.with(STRING, STRING));
      case "ledger" -> { // "order 17 name of C 3 2" is the third order of its customer, and the second with its last digit
        KStream<String, String> named = orders.join(builder.table(table, Consumed.with(STRING, STRING)), (order, name) -> order + " " + name);
        KStream<String, String> byDigit = number(builder, named, "counts")
            .selectKey((customer, order) -> String.valueOf(Long.parseLong(order.split(" ")[1]) % 10))
            .repartition(Repartitioned.with(STRING, STRING).withName("digits"));
        number(builder, byDigit, "digits").to(results, Produced.with(STRING, STRING));
      }
      case "copy" -> orders.to(results, Produced.with(STRING, STRING));
      default -> throw new IllegalArgumentException(kind);
    }
    return builder;
  }

  /** Runs an instance with the settings of a command line, and answers questions. */
  static void run(String[] args, Function<Properties, StreamsBuilder> topology) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err); // the log would fill the pipe between two questions
    Properties settings = new Properties();
    settings.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0); // every result is written, not only the last one
    settings.put(StreamsConfig.COMMIT_INTERVAL_MS_CONFIG, 200);
    settings.put(StreamsConfig.ACCEPTABLE_RECOVERY_LAG_CONFIG, Long.MAX_VALUE); // tasks move at once
    settings.put("auto.offset.reset", "earliest");
    for (int i = 1; i < args.length; i++) {
      String[] setting = args[i].split("=", 2);
      settings.put(setting[0], setting[1]);
    }
    KafkaStreams streams = new KafkaStreams(described(topology.apply(settings).build(settings), settings), settings);
    Brake.rate = Long.parseLong(settings.getOrDefault("warmup.rate", "0").toString());
    streams.setStandbyUpdateListener(new Brake());
    Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(20))));
    streams.start();
    BufferedReader questions = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String question; (question = questions.readLine()) != null;) {
      String[] tagged = question.split(" ", 2);
      answers.println(tagged[0] + " " + answer(streams, tagged[1].split(" ")));
    }
  }

  /** Writes the description to the file that the setting description.file names, if any. Other instances may do so at the same time. */
  static Topology described(Topology topology, Properties settings) {
    if (settings.get("description.file") instanceof String name) {
      try {
        Path file = Path.of(name);
        Path written = Files.writeString(Files.createTempFile(file.getParent(), null, null), topology.describe().toString());
        Files.move(written, file, StandardCopyOption.ATOMIC_MOVE);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
    return topology;
  }

  /** Slows warm-up and standby tasks, so that their duration does not depend on the machine. */
  private static final class Brake implements StandbyUpdateListener {
    static volatile long rate; // records a second for each thread; 0: no limit

    static String release() {
      rate = 0;
      return "released";
    }

    @Override
    public void onBatchLoaded(TopicPartition partition, String store, TaskId task, long offset, long records, long end) {
      long limit = rate;
      if (limit > 0) {
        sleep(records * 1000 / limit);
      }
    }

    @Override
    public void onUpdateStart(TopicPartition partition, String store, long start) {}

    @Override
    public void onUpdateSuspended(TopicPartition partition, String store, long offset, long end, SuspendReason reason) {}
  }

  /** Passes each order of a customer once. */
  static final class Dedupe extends ContextualFixedKeyProcessor<String, String, String> {
    @Override
    public void process(FixedKeyRecord<String, String> order) {
      KeyValueStore<String, String> seen = context().getStateStore("seen");
      if (seen.putIfAbsent(order.key() + "/" + order.value(), "") == null) {
        context().forward(order);
      }
    }
  }

  /** Appends to each value how many records its key has had. */
  private static KStream<String, String> number(StreamsBuilder builder, KStream<String, String> records, String store) {
    builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(store), STRING, Serdes.Long()));
    return records.processValues(() -> new ContextualFixedKeyProcessor<String, String, String>() {
      @Override
      public void process(FixedKeyRecord<String, String> record) {
        KeyValueStore<String, Long> counts = context().getStateStore(store);
        Long before = counts.get(record.key());
        long count = before == null ? 1 : before + 1;
        counts.put(record.key(), count);
        context().forward(record.withValue(record.value() + " " + count));
      }
    }, store);
  }

  private static KStream<String, String> byDigit(KStream<String, String> orders) {
    return orders.selectKey((customer, order) -> order.substring(order.length() - 1));
  }

  private static KGroupedStream<String, String> group(KStream<String, String> orders) {
    return orders.groupByKey(Grouped.with(STRING, STRING));
  }

  private static void count(KStream<String, String> orders, String results) {
    group(orders)
        .count(Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("counts"))
        .toStream()
        .to(results, Produced.with(STRING, Serdes.Long()));
  }

  /** Writes the counts of windows, all of which are so long that each customer has one. */
  private static void write(KTable<Windowed<String>, Long> counts, String results) {
    counts.toStream((window, count) -> window.key())
        .filter((customer, count) -> count != null) // the session that a longer one takes the place of
        .to(results, Produced.with(STRING, Serdes.Long()));
  }

  private static String answer(KafkaStreams streams, String[] question) {
    try {
      return switch (question[0]) {
        case "state" -> streams.state().toString();
        case "tasks" -> tasks(streams, false);
        case "standbys" -> tasks(streams, true);
        case "keys" -> keys(streams, false);
        case "counts" -> keys(streams, true);
        case "threads" -> logThreads(streams);
        case "owners" -> owners(streams, question);
        case "lookup" -> lookup(streams, question);
        case "release" -> Brake.release();
        default -> "unknown question";
      };
    } catch (RuntimeException e) {
      return "error " + e; // as while tasks move
    }
  }

  private static String tasks(KafkaStreams streams, boolean standby) {
    TreeSet<String> ids = new TreeSet<>();
    for (ThreadMetadata thread : streams.metadataForLocalThreads()) {
      (standby ? thread.standbyTasks() : thread.activeTasks()).forEach(task -> ids.add(task.taskId().toString()));
    }
    return String.join(" ", ids);
  }

  /** Writes to the log what each thread is doing. */
  private static String logThreads(KafkaStreams streams) {
    streams.metadataForLocalThreads().forEach(System.err::println);
    Thread.getAllStackTraces().forEach((thread, stack) -> System.err.println(thread.getName() + ": " + Arrays.toString(stack)));
    return streams.state().toString();
  }

  /** The keys whose counts this instance has, alone or as KEY=COUNT. */
  private static String keys(KafkaStreams streams, boolean withCounts) {
    TreeSet<String> keys = new TreeSet<>();
    try (KeyValueIterator<String, Long> all =
        streams.store(StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.<String, Long>keyValueStore())).all()) {
      all.forEachRemaining(count -> keys.add(withCounts ? count.key + "=" + count.value : count.key));
    }
    return String.join(" ", keys);
  }

  /** The ports of the instances that have the counts of keys, as this one knows it. */
  private static String owners(KafkaStreams streams, String[] question) {
    StringBuilder ports = new StringBuilder();
    for (int i = 1; i < question.length; i++) {
      ports.append(i > 1 ? " " : "").append(streams.queryMetadataForKey("counts", question[i], STRING.serializer()).activeHost().port());
    }
    return ports.toString();
  }

  /** For "lookup PORT KEY...": KEY=COUNT of the keys that the metadata places at this port, each from the partition that it names. */
  private static String lookup(KafkaStreams streams, String[] question) {
    TreeSet<String> counts = new TreeSet<>();
    for (String key : Arrays.copyOfRange(question, 2, question.length)) {
      KeyQueryMetadata place = streams.queryMetadataForKey("counts", key, STRING.serializer());
      if (place.activeHost().port() == Integer.parseInt(question[1])) {
        counts.add(key + "=" + streams.store(
            StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.<String, Long>keyValueStore()).withPartition(place.partition())).get(key));
      }
    }
    return String.join(" ", counts);
  }

  private static void sleep(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private Streams() {}
}
