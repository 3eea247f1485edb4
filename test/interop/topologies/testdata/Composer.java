import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Branched;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.TableJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.StreamPartitioner;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;

/** Builds the topology that generator_test.go describes. Keys and values are numbers. */
final class Composer extends StreamsBuilder {
  private static final Duration WINDOW = Duration.ofMinutes(4);
  private static final int SUPPRESSED_ROUNDS = 22;

  private final Map<Integer, KStream<Long, Long>> streams = new HashMap<>();
  private final Map<Integer, KTable<Long, Long>> tables = new HashMap<>();
  private final Map<Integer, GlobalKTable<Long, Long>> globals = new HashMap<>();
  private final Keys keySerde = new Keys();
  private final String inputPrefix;
  private final String ownPrefix;
  private final String results;

  Composer(JsonNode request) {
    keySerde.configure(Map.of("key.encoding", request.get("Settings").get("key.encoding").asText()), true);
    inputPrefix = request.get("InputPrefix").asText();
    ownPrefix = request.get("Settings").get("application.id").asText() + "-node";
    results = request.get("Results").asText();
    request.get("Topology").forEach(this::add);
  }

  private void add(JsonNode node) {
    int id = node.get("ID").asInt();
    numberFrom(100 * id);
    String name = node.get("Named").asBoolean() ? "node" + id : null;
    KStream<Long, Long> stream = streams.get(node.get("From").asInt());
    KTable<Long, Long> table = tables.get(node.get("From").asInt());
    int with = node.get("With").asInt();
    long firstKey = node.get("FirstKey").asLong();
    long keys = node.get("Keys").asLong();
    Duration grace = Duration.ofNanos(node.get("Grace").asLong());
    TimeWindows windows = TimeWindows.ofSizeAndGrace(WINDOW, grace);
    JoinWindows near = JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(90), grace);
    switch (node.get("Op").asText()) {
      case "stream" -> streams.put(id, stream(inputPrefix + id));
      case "table" -> tables.put(id, table(inputPrefix + id, store(name)));
      case "versionedTable" -> tables.put(id, table(inputPrefix + id, Materialized.as(Stores.persistentVersionedKeyValueStore("node" + id, Duration.ofDays(1)))));
      case "globalTable" -> globals.put(id, globalTable(inputPrefix + id));

      case "filter" -> streams.put(id, stream.filter((key, value) -> value % 7 != 0));
      case "mapValues" -> streams.put(id, stream.mapValues(value -> value + 1000));
      case "flatMapValues" -> streams.put(id, stream.flatMapValues(value -> List.of(value, value + 500)));
      case "split" -> stream.split().branch((key, value) -> value % 11 == 0).defaultBranch(Branched.withConsumer(rest -> streams.put(id, rest)));
      case "merge" -> streams.put(id, stream.merge(streams.get(with)));
      case "selectKey" -> streams.put(id, stream.selectKey((key, value) -> firstKey + (key + 1) % keys));
      case "map" -> streams.put(id, stream.map((key, value) -> KeyValue.pair(firstKey + value % 100 % keys, value)));
      case "repartition" -> streams.put(id, stream.repartition(Repartitioned.as(name)));
      case "fixedRepartition" -> streams.put(id, stream.repartition(Repartitioned.<Long, Long>as(name).withNumberOfPartitions(node.get("Partitions").asInt())));
      case "through" -> streams.put(id, through(stream, id, null));
      case "partitionedThrough" -> streams.put(id, through(stream, id, (topic, key, value, size) -> Optional.of(Set.of((int) (key / 2 % size)))));
      case "cache" -> streams.put(id, process(stream, store(id).withLoggingDisabled(), (cache, record) -> {
        cache.putIfAbsent(record.key(), mix(record.key(), null));
        return mix(record.value(), cache.get(record.key()));
      }));
      case "neighbour" -> streams.put(id, process(stream, store(id), (latest, record) -> {
        latest.put(record.key(), record.value());
        return mix(record.value(), latest.get(record.key() + 1));
      }));
      case "total" -> writeTotals(id, stream);
      case "process" -> streams.put(id, number(stream, "node" + id, null, (key, value) -> key));
      case "compositeKeys" -> streams.put(id, number(stream, "node" + id, Serdes.String(), (key, value) -> key + "/" + value % 3));
      case "joinTable" -> streams.put(id, stream.join(tables.get(with), Composer::mix));
      // Each record looks five minutes back, so it needs versions and tombstones that later ones have replaced.
      case "joinVersioned" -> streams.put(id, shift(shift(stream, -5).leftJoin(tables.get(with), Composer::mix), 5));
      case "leftJoinTable" -> streams.put(id, stream.leftJoin(tables.get(with), Composer::mix));
      case "joinGlobal" -> streams.put(id, stream.join(globals.get(with), (key, value) -> key, Composer::mix));
      case "joinStream" -> streams.put(id, stream.join(streams.get(with), Composer::mix, near, StreamJoined.as(name)));
      case "leftJoinStream" -> streams.put(id, stream.leftJoin(streams.get(with), Composer::mix, near, StreamJoined.as(name)));
      case "outerJoinStream" -> streams.put(id, stream.outerJoin(streams.get(with), Composer::mix, near));

      case "count" -> tables.put(id, stream.groupByKey().count(store(name)));
      case "unloggedCount" -> write(id, stream.groupByKey().count(Materialized.<Long, Long>as(Stores.persistentKeyValueStore("node" + id)).withLoggingDisabled()));
      case "reduce" -> tables.put(id, stream.groupByKey().reduce(Long::sum, store(name)));
      case "aggregate" -> tables.put(id, stream.groupByKey().aggregate(() -> 0L, (key, value, hash) -> mix(hash, value), store(name)));
      case "toTable" -> tables.put(id, stream.toTable(store(name)));
      case "cogroup" -> tables.put(id, stream.groupByKey().<Long>cogroup((key, value, sum) -> sum + value)
          .cogroup(streams.get(with).groupByKey(), (key, value, sum) -> sum + 2 * value).aggregate(() -> 0L, store(name)));
      case "regroup" -> tables.put(id, table.groupBy((key, value) -> KeyValue.pair(firstKey + key % keys, value))
          .reduce(Long::sum, (sum, value) -> sum - value, store(name)));
      case "filterTable" -> tables.put(id, table.filter((key, value) -> (key + value) % 3 != 0, store(name)));
      case "joinTables" -> tables.put(id, table.outerJoin(tables.get(with), Composer::mix, store(name)));
      case "foreignKeyJoin" -> tables.put(id, table.join(tables.get(with), (Long value) -> firstKey + value % keys, Composer::mix));
      case "leftForeignKeyJoin" -> tables.put(id, table.leftJoin(tables.get(with), (Long value) -> firstKey + value % keys, Composer::mix, TableJoined.as(name)));

      case "tumbling" -> write(id, stream.groupByKey().windowedBy(windows).count(store(name)));
      case "hopping" -> write(id, stream.groupByKey().windowedBy(windows.advanceBy(WINDOW.dividedBy(2))).reduce(Long::sum, store(name)));
      case "sliding" -> write(id, stream.groupByKey().windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(WINDOW, grace)).count(store(name)));
      case "session" -> write(id, stream.groupByKey().windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(90), grace)).count(store(name)));
      // With a cache before RocksDB, the first results take minutes, also on plain Kafka.
      case "onWindowClose" -> write(id, stream.groupByKey().windowedBy(windows).emitStrategy(EmitStrategy.onWindowClose())
          .count(Composer.<WindowStore<Bytes, byte[]>>store(name).withCachingDisabled()));
      case "suppress" -> writeSuppressed(id, name, stream.groupByKey(Grouped.with(keySerde, null)).windowedBy(windows).count(store(name)),
          Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()));
      case "suppressSessions" -> writeSuppressed(id, name, stream.groupByKey(Grouped.with(keySerde, null))
          .windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofSeconds(30), grace)).count(store(name)),
          Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()));
      // The limit is a whole number of rounds, so a key's own record ends it, whichever other keys its task has.
      // That is its last record: a restore can give a key that is buffered again its former time, also on plain Kafka.
      case "suppressTable" -> writeSuppressed(id, name, stream.filter((key, value) -> value / 100 <= SUPPRESSED_ROUNDS).groupByKey()
          .count(Composer.<KeyValueStore<Bytes, byte[]>>store(name).withCachingDisabled()),
          Suppressed.<Long>untilTimeLimit(Duration.ofMinutes(SUPPRESSED_ROUNDS), Suppressed.BufferConfig.unbounded()));
      // Both sides come from one input, so that neither can be ahead and close the windows of the other.
      case "leftJoinHalves" -> writeDelayed(id, stream.filter(Composer::isLeft).leftJoin(stream.filterNot(Composer::isLeft), Composer::mix, near, StreamJoined.as(name)));
      case "outerJoinHalves" -> writeDelayed(id, stream.filter(Composer::isLeft).outerJoin(stream.filterNot(Composer::isLeft), Composer::mix, near, StreamJoined.as(name)));
      case "to" -> {
        if (table != null) {
          write(id, table);
        } else {
          writeRecords(id, stream);
        }
      }
      default -> throw new IllegalArgumentException(node.toString());
    }
  }

  /**
   * Skips generated names up to a number. A name then tells its node, and a release never gives the name of one store to another,
   * which would break the application on plain Kafka too.
   */
  private void numberFrom(int first) {
    while (Integer.parseInt(internalStreamsBuilder.newProcessorName("")) < first) {
      continue;
    }
  }

  private static <S extends StateStore> Materialized<Long, Long, S> store(String name) {
    return name == null ? Materialized.with(null, null) : Materialized.as(name);
  }

  private static StoreBuilder<KeyValueStore<Long, Long>> store(int id) {
    return Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("node" + id), null, Serdes.Long());
  }

  private KStream<Long, Long> through(KStream<Long, Long> stream, int id, StreamPartitioner<Long, Long> partitioner) {
    stream.to(ownPrefix + id, Produced.streamPartitioner(partitioner));
    return stream(ownPrefix + id);
  }

  /** A hash that depends on the order of its arguments. */
  private static Long mix(Long left, Long right) {
    return (31 * (left == null ? 1 : left) + (right == null ? 2 : right)) % 1_000_000_007;
  }

  /** Mixes into each value the number of records that its entry of a store has had. */
  private <K> KStream<Long, Long> number(KStream<Long, Long> stream, String store, Serde<K> serde, BiFunction<Long, Long, K> entry) {
    return process(stream, Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore(store), serde, Serdes.Long()),
        (counts, record) -> mix(record.value(), increase(counts, entry.apply(record.key(), record.value()), 1)));
  }

  private static <K> long increase(KeyValueStore<K, Long> sums, K key, long amount) {
    long sum = Objects.requireNonNullElse(sums.get(key), 0L) + amount;
    sums.put(key, sum);
    return sum;
  }

  /** Replaces each value by a function of its record and a store. */
  private <K> KStream<Long, Long> process(KStream<Long, Long> stream, StoreBuilder<KeyValueStore<K, Long>> store,
      BiFunction<KeyValueStore<K, Long>, FixedKeyRecord<Long, Long>, Long> function) {
    addStateStore(store);
    return stream.processValues(() -> new ContextualFixedKeyProcessor<Long, Long, Long>() {
      @Override
      public void process(FixedKeyRecord<Long, Long> record) {
        context().forward(record.withValue(function.apply(context().getStateStore(store.name()), record)));
      }
    }, store.name());
  }

  /** Keeps a sum under each record's key, and scans them for the total of the task. */
  private void writeTotals(int id, KStream<Long, Long> stream) {
    addStateStore(store(id));
    write(stream.process(() -> new ContextualProcessor<Long, Long, String, Long>() {
      @Override
      public void process(Record<Long, Long> record) {
        KeyValueStore<Long, Long> sums = context().getStateStore("node" + id);
        increase(sums, record.key(), record.value());
        long total = 0;
        try (var entries = sums.all()) {
          while (entries.hasNext()) {
            total += entries.next().value;
          }
        }
        context().forward(record.withKey("entry of node " + id + ": partition " + context().taskId().partition()).withValue(total));
      }
    }, "node" + id));
  }

  private static KStream<Long, Long> shift(KStream<Long, Long> stream, int minutes) {
    return stream.processValues(() -> new ContextualFixedKeyProcessor<Long, Long, Long>() {
      @Override
      public void process(FixedKeyRecord<Long, Long> record) {
        context().forward(record.withTimestamp(record.timestamp() + Duration.ofMinutes(minutes).toMillis()));
      }
    });
  }

  /** A key changes sides after three or four rounds. Only the records next to a change find a partner. */
  private static boolean isLeft(Long key, Long value) {
    return (key + value / 100) % 7 < 4;
  }

  private <K> void writeSuppressed(int id, String name, KTable<K, Long> table, Suppressed<? super K> suppressed) {
    writeRecords(id, table.suppress(name == null ? suppressed : suppressed.withName(name + "-suppress")).toStream());
  }

  /** Writes results of which a repetition counts as a difference. */
  private void writeRecords(int id, KStream<?, Long> stream) {
    write(stream.selectKey((key, value) -> "record of node " + id + ": " + key + "=" + value));
  }

  /** Writes results that are compared only some rounds later. */
  private void writeDelayed(int id, KStream<Long, Long> stream) {
    write(stream.selectKey((key, value) -> "record with a delay, of node " + id + ": " + key + "=" + value));
  }

  private void write(int id, KTable<?, Long> table) {
    write(table.toStream((key, value) -> "entry of node " + id + ": " + key));
  }

  private void write(KStream<String, Long> stream) {
    stream.to(results, Produced.with(Serdes.String(), Serdes.Long()));
  }
}
