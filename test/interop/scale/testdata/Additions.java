import java.time.Duration;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.ValueJoiner;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;

/** The topologies of additions_test.go and undo_releases_test.go, which Ordinary.java runs. Their risks show in no new topic. */
final class Additions {
  static KStream<String, ?> results(String topology, StreamsBuilder builder, KStream<String, String> input, String topic) {
    TimeWindows minutes = TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofMinutes(1));
    var unlogged = Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("minutes").withLoggingDisabled();
    return switch (topology) {
      case "passed-on" -> input;
      case "page-counts" -> input.groupBy((user, page) -> page).count().toStream();
      case "page-windows" -> windowed(input.groupBy((user, page) -> page).windowedBy(minutes).count());
      case "user-windows" -> windowed(input.groupByKey().windowedBy(minutes).count(Materialized.as("minutes")));
      case "rekeyed-windows" -> windowed(input.groupBy((user, page) -> user).windowedBy(minutes).count(Materialized.as("minutes")));
      case "unlogged-windows" -> windowed(input.groupBy((user, page) -> page).windowedBy(minutes).count(unlogged));
      case "count+unlogged-windows" -> {
        input.groupByKey().count(Materialized.as("state"));
        yield windowed(input.groupBy((user, page) -> user).windowedBy(minutes).count(unlogged));
      }
      case "memory" -> input.groupBy((user, page) -> page)
          .count(Materialized.<String, Long>as(Stores.inMemoryKeyValueStore("memory")).withLoggingDisabled()).toStream();
      case "count-both" -> input.merge(builder.stream(topic + "-names")).groupByKey().count(Materialized.as("state")).toStream();
      case "merged", "merged+joined" -> { // the first joins only the input with the table, and passes the refunds on
        KTable<String, String> names = builder.table(topic + "-names", Materialized.as("names"));
        KStream<String, String> refunds = builder.stream(topic + "-refunds");
        ValueJoiner<String, String, String> joiner = (page, name) -> name == null ? "missed" : "joined";
        yield input.leftJoin(names, joiner).merge(topology.equals("merged") ? refunds : refunds.leftJoin(names, joiner));
      }
      case "named-join" -> input.selectKey((user, page) -> user).leftJoin(builder.<String, String>table(topic + "-names", Materialized.as("names")),
          (ValueJoiner<String, String, String>) (page, name) -> name == null ? "missed" : "joined", Joined.<String, String, String>as("enrich"));
      case "count+second", "count+unlogged-second" -> {
        input.groupByKey().count(Materialized.as("state"));
        var second = Materialized.<String, Long, KeyValueStore<Bytes, byte[]>>as("second");
        yield input.groupByKey().count(topology.equals("count+second") ? second : second.withLoggingDisabled()).toStream().mapValues(n -> "second" + n);
      }
      default -> throw new IllegalArgumentException(topology);
    };
  }

  private static KStream<String, String> windowed(KTable<Windowed<String>, Long> counts) {
    return counts.toStream((window, count) -> window.key()).mapValues(count -> "windowed");
  }

  private Additions() {}
}
