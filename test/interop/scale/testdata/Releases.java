import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.TopologyConfig;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.tools.StreamsResetter;

/**
 * Runs the instances of many applications, each in a release that is a list of parts. A line {@code TAG VERB INSTANCE ARGUMENT...} on
 * standard input gets the line {@code TAG ANSWER}.
 */
public final class Releases {
  private static final Map<String, KafkaStreams> INSTANCES = new ConcurrentHashMap<>();
  private static final Map<String, Long> DELAYS = new ConcurrentHashMap<>(); // by instance: milliseconds for each record

  public static void main(String[] args) {
    PrintStream answers = System.out;
    System.setOut(System.err);
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> new Thread(() -> {
      String[] words = line.split(" ");
      answers.println(words[0] + " " + answer(words[1], words[2], Arrays.copyOfRange(words, 3, words.length)));
    }).start());
  }

  private static Object answer(String verb, String instance, String[] args) {
    switch (verb) {
      case "start" -> start(instance, args);
      case "stop" -> INSTANCES.remove(instance).close();
      case "delay" -> DELAYS.put(instance, Long.parseLong(args[0]));
      case "pause" -> INSTANCES.get(instance).pause();
      case "resume" -> INSTANCES.get(instance).resume();
      case "reset" -> { return new StreamsResetter().execute(args); }
      case "state" -> { return INSTANCES.get(instance).state(); }
      case "tasks" -> {
        return INSTANCES.get(instance).metadataForLocalThreads().stream().flatMap(thread -> thread.activeTasks().stream())
            .filter(task -> task.taskId().subtopology() == 0).count();
      }
      default -> throw new IllegalArgumentException(verb);
    }
    return "done";
  }

  private static void start(String instance, String[] args) {
    Properties settings = new Properties();
    settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    settings.put("dsl.store.suppliers.class", "org.apache.kafka.streams.state.BuiltInDslStoreSuppliers$InMemoryDslStoreSuppliers");
    for (String arg : args) {
      String[] setting = arg.split("=", 2);
      settings.put(setting[0], setting[1]);
    }
    StreamsBuilder builder = new StreamsBuilder(new TopologyConfig(new StreamsConfig(settings)));
    String topic = settings.getProperty("topic");
    KStream<String, String> orders = builder.stream(topic);
    for (String part : settings.getProperty("parts").split(",")) {
      KStream<String, ?> results = switch (part) {
        case "copy" -> orders.peek((key, round) -> Utils.sleep(DELAYS.getOrDefault(instance, 0L)));
        case "count" -> orders.groupByKey().count(Materialized.as(part)).toStream();
        case "regroup", "renamed" -> orders.groupBy((key, round) -> "by-" + key).count(Materialized.as(part)).toStream((by, count) -> by.substring(3));
        case "hourly" -> orders.groupBy((key, round) -> "by-" + key).windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofHours(1), Duration.ofHours(1)))
            .count(Materialized.as(part)).toStream((window, count) -> window.key().substring(3));
        case "names" -> builder.<String, String>stream(topic + "-names").mapValues(name -> 1);
        case "join" -> orders.join(names(builder, topic), (round, name) -> round);
        case "foreign" -> orders.toTable(Materialized.as(part)).join(names(builder, topic), (String round) -> "key-" + round, (round, name) -> name).toStream();
        default -> throw new IllegalArgumentException(part);
      };
      results.mapValues(value -> String.valueOf(value)).selectKey((key, value) -> part + " " + key).to(settings.getProperty("results"));
    }
    INSTANCES.put(instance, new KafkaStreams(Streams.described(builder.build(settings), settings), settings));
    INSTANCES.get(instance).start();
  }

  private static KTable<String, String> names(StreamsBuilder builder, String topic) {
    return builder.table(topic + "-names", Materialized.as("names"));
  }
}
