import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.processor.StandbyUpdateListener;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.TaskId;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * Instances of one application with group.protocol=streams, all in this process, so that no measurement includes the start of a JVM.
 * Arguments: bootstrap servers, topic, application id, state directory, threads of an instance, milliseconds of work per record, and
 * the state: "", "store", or "buffer-store" for a suppress() behind a store. Each line of input gets a line "answer FIGURE...":
 *
 * <ul>
 *   <li>{@code add TASKS RATE} starts an instance that restores at most RATE records a second (0: no limit), and waits until it processes
 *       TASKS tasks. Figures, in seconds: that wait, the longest pause of any task meanwhile, and the time spent restoring.
 *   <li>{@code rate MILLIS}: records a second, during that time.
 *   <li>{@code stop} closes all instances. {@code rename TOPIC ID} applies to later ones.
 *   <li>{@code watch} begins to look for the longest standstill of all tasks. {@code resumed TASKS} waits until the newest instance
 *       processes TASKS tasks. Figure: seconds from the beginning of that standstill until the last task's first record after it.
 * </ul>
 */
public final class Instances {
  private record Progress(int instance, Thread thread, long nanos) {}

  private static final Object LOCK = new Object();
  private static final Map<Integer, Progress> TASKS = new HashMap<>();
  private static final List<KafkaStreams> INSTANCES = new ArrayList<>();
  private static Standstill standstill = new Standstill();
  private static long processed;
  private static long longestPause;
  private static long restoring;

  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err); // the log would fill the pipe between two questions
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null;) {
      answers.println("answer " + answer(args, line.split(" ")));
    }
    Runtime.getRuntime().halt(0);
  }

  private static String answer(String[] args, String[] words) throws InterruptedException {
    String figures = "";
    switch (words[0]) {
      case "add" -> figures = add(args, INSTANCES.size() + 1, Integer.parseInt(words[1]), Integer.parseInt(words[2]));
      case "rate" -> figures = rate(Integer.parseInt(words[1]));
      case "resumed" -> figures = resumed(Integer.parseInt(words[1]), Integer.parseInt(args[4]));
      case "stop" -> INSTANCES.forEach(streams -> streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP)));
      case "rename" -> System.arraycopy(words, 1, args, 1, 2);
      case "watch" -> {
        synchronized (LOCK) {
          standstill = new Standstill();
        }
      }
      default -> throw new IllegalArgumentException(words[0]);
    }
    return figures;
  }

  /** The longest time without any record, and when each task had its first record afterwards. */
  private static final class Standstill {
    final Map<Integer, Long> resumed = new HashMap<>();
    long lastRecord = System.nanoTime();
    long begin;
    long length;

    void processed(int task, long now) {
      if (now - lastRecord > length) {
        begin = lastRecord;
        length = now - lastRecord;
        resumed.clear();
      }
      lastRecord = now;
      resumed.putIfAbsent(task, now);
    }
  }

  private static String resumed(int tasks, int threads) throws InterruptedException {
    synchronized (LOCK) {
      while (!processes(INSTANCES.size(), tasks, threads) || standstill.resumed.size() < tasks) {
        LOCK.wait(100);
      }
      return String.valueOf((Collections.max(standstill.resumed.values()) - standstill.begin) / 1e9);
    }
  }

  private static String add(String[] args, int instance, int tasks, int restoreRate) throws InterruptedException {
    int threads = Integer.parseInt(args[4]);
    Properties settings = new Properties();
    settings.putAll(Map.of("bootstrap.servers", args[0], "application.id", args[2], "state.dir", args[3] + "/" + instance,
        "group.protocol", "streams", "num.stream.threads", threads, "main.consumer.max.poll.records", 50));
    KafkaStreams streams = new KafkaStreams(topology(args[1], instance, Long.parseLong(args[5]), args[6]), settings);
    streams.setUncaughtExceptionHandler(error -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
      return null;
    });
    if (restoreRate > 0) {
      streams.setGlobalStateRestoreListener(new Brake(restoreRate));
      streams.setStandbyUpdateListener(new Brake(restoreRate));
    }
    long begin = System.nanoTime();
    synchronized (LOCK) {
      longestPause = 0;
      restoring = 0;
    }
    INSTANCES.add(streams);
    streams.start();
    synchronized (LOCK) {
      while (!processes(instance, tasks, threads)) {
        LOCK.wait();
      }
      long now = System.nanoTime();
      TASKS.values().forEach(task -> longestPause = Math.max(longestPause, now - task.nanos));
      return (now - begin) / 1e9 + " " + longestPause / 1e9 + " " + restoring / 1e9;
    }
  }

  private static boolean processes(int instance, int tasks, int threads) {
    List<Thread> owners = TASKS.values().stream().filter(task -> task.instance == instance).map(Progress::thread).toList();
    return owners.size() >= tasks && owners.stream().distinct().count() >= Math.min(tasks, threads);
  }

  private static String rate(int millis) {
    long before;
    long begin;
    synchronized (LOCK) {
      before = processed;
      begin = System.nanoTime();
    }
    sleep(millis);
    synchronized (LOCK) {
      return String.valueOf((processed - before) * 1e9 / (System.nanoTime() - begin));
    }
  }

  private static Topology topology(String topic, int instance, long work, String state) {
    if (state.equals("buffer-store")) {
      return suppressing(topic, instance, work);
    }
    boolean stateful = !state.isEmpty();
    Topology topology = new Topology().addSource("source", Serdes.String().deserializer(), Serdes.String().deserializer(), topic);
    topology.addProcessor("step", () -> new ContextualProcessor<String, String, Void, Void>() {
      @Override
      public void process(Record<String, String> record) {
        if (work > 0) {
          sleep(work);
        }
        if (stateful) {
          context().<KeyValueStore<String, String>>getStateStore("store").put(record.key(), "seen");
        }
        processed(instance, context().taskId().partition());
      }
    }, "source");
    if (stateful) {
      topology.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("store"), Serdes.String(), Serdes.String()), "step");
    }
    return topology;
  }

  /** Holds the last value of each key back for a day. */
  private static Topology suppressing(String topic, int instance, long work) {
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream(topic, Consumed.with(Serdes.String(), Serdes.String())).processValues(() -> new ContextualFixedKeyProcessor<String, String, String>() {
      @Override
      public void process(FixedKeyRecord<String, String> record) {
        if (work > 0) {
          sleep(work);
        }
        context().forward(record.withValue("seen"));
        processed(instance, context().taskId().partition());
      }
    }).toTable(Materialized.<String, String>as(Stores.persistentKeyValueStore("store"))
        .withKeySerde(Serdes.String()).withValueSerde(Serdes.String()).withCachingDisabled())
        .suppress(Suppressed.untilTimeLimit(Duration.ofDays(1), Suppressed.BufferConfig.unbounded()).withName("buffer"));
    return builder.build();
  }

  private static void processed(int instance, int task) {
    synchronized (LOCK) {
      Progress now = new Progress(instance, Thread.currentThread(), System.nanoTime());
      Progress before = TASKS.put(task, now);
      processed++;
      standstill.processed(task, now.nanos);
      if (before != null) {
        longestPause = Math.max(longestPause, now.nanos - before.nanos);
      }
      if (before == null || before.thread != now.thread) {
        LOCK.notifyAll();
      }
    }
  }

  /** Slows the restoring of active and of warm-up tasks alike, so that its duration does not depend on the machine. */
  private record Brake(int rate) implements StateRestoreListener, StandbyUpdateListener {
    private void hold(long records) {
      long begin = System.nanoTime();
      sleep(records * 1000 / rate);
      synchronized (LOCK) {
        restoring += System.nanoTime() - begin;
      }
    }

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long offset, long records) {
      hold(records);
    }

    @Override
    public void onBatchLoaded(TopicPartition partition, String store, TaskId task, long offset, long records, long end) {
      hold(records);
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long records) {}

    @Override
    public void onUpdateStart(TopicPartition partition, String store, long start) {}

    @Override
    public void onUpdateSuspended(TopicPartition partition, String store, long offset, long end, SuspendReason reason) {}
  }

  private static void sleep(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private Instances() {}
}
