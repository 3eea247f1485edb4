import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.KafkaSourceBuilder;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.jobmaster.JobResult;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/** A Flink cluster whose jobs read a topic and count its records by key, in keyed state. */
public final class Flink {
  private static final Map<String, JobID> RUNNING = new ConcurrentHashMap<>();
  private static final Set<String> TO_FAIL = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    Driver.redirectLogs();
    MiniCluster cluster = new MiniCluster(new MiniClusterConfiguration.Builder()
        .setConfiguration(Configuration.fromMap(Map.of(
            "rest.bind-address", "127.0.0.1", "rest.address", "127.0.0.1", "rest.bind-port", "0",
            "execution.checkpointing.num-retained", "1000",
            "taskmanager.memory.network.min", "128m", "taskmanager.memory.network.max", "128m")))
        .setNumSlotsPerTaskManager(32)
        .build());
    cluster.start();
    Driver.serve(c -> {
      String job = c.get("job");
      return switch (c.verb()) {
        case "run" -> run(cluster, c);
        case "checkpoint" -> cluster.triggerCheckpoint(RUNNING.get(job)).get();
        case "fail" -> String.valueOf(TO_FAIL.add(job));
        case "has-failed" -> String.valueOf(!TO_FAIL.contains(job));
        case "stop" -> cluster.cancelJob(RUNNING.get(job)).get().toString();
        default -> throw new IllegalArgumentException(c.verb());
      };
    });
  }

  /** Returns when the job has ended. */
  private static String run(MiniCluster cluster, Driver.Command c) throws Exception {
    StreamExecutionEnvironment env = new StreamExecutionEnvironment(Configuration.fromMap(Map.of(
        "execution.checkpointing.interval", "2s",
        "execution.checkpointing.dir", "file://" + c.get("dir"),
        "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
        // Without restarts, an error of the source fails the row.
        "restart-strategy.type", c.has("output") ? "fixed-delay" : "none",
        "restart-strategy.fixed-delay.attempts", "5")));
    env.setParallelism(c.number("parallelism"));
    String job = c.get("job");
    DataStream<String> counted = env.fromSource(source(c), WatermarkStrategy.noWatermarks(), "source").uid(c.args().getOrDefault("uid", "source"))
        .keyBy(Flink::keyOf, Types.STRING)
        .map(new Count(job)).uid("count");
    if (c.has("output")) {
      counted.sinkTo(sink(c)).uid("sink");
    } else {
      counted.map(delivery -> {
        Driver.deliver(job, delivery);
        return delivery;
      }).sinkTo(new DiscardingSink<>());
    }

    JobGraph graph = env.getStreamGraph().getJobGraph();
    if (c.has("checkpoint")) {
      graph.setSavepointRestoreSettings(SavepointRestoreSettings.forPath(c.get("checkpoint"), c.has("uid")));
    }
    RUNNING.put(job, graph.getJobID());
    cluster.submitJob(graph).get();
    JobResult result = cluster.requestJobResult(graph.getJobID()).get();
    if (result.getSerializedThrowable().isPresent()) {
      throw result.getSerializedThrowable().get();
    }
    return "";
  }

  private static KafkaSource<String> source(Driver.Command c) {
    KafkaSourceBuilder<String> source = KafkaSource.<String>builder()
        .setBootstrapServers(c.get("bootstrap"))
        .setTopics(c.get("topic"))
        .setGroupId(c.get("job"))
        .setStartingOffsets(switch (c.get("start")) {
          case "earliest" -> OffsetsInitializer.earliest();
          case "latest" -> OffsetsInitializer.latest();
          case "committed" -> OffsetsInitializer.committedOffsets();
          default -> OffsetsInitializer.timestamp(Long.parseLong(c.get("start")));
        })
        .setProperty("isolation.level", "read_committed")
        .setDeserializer(new Deserializer());
    if (c.has("bounded")) {
      return source.setBounded(OffsetsInitializer.latest()).build();
    }
    return source.setProperty("partition.discovery.interval.ms", "2000").build();
  }

  private static KafkaSink<String> sink(Driver.Command c) {
    return KafkaSink.<String>builder()
        .setBootstrapServers(c.get("bootstrap"))
        .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
            .setTopic(c.get("output"))
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(c.get("job"))
        .setProperty("transaction.timeout.ms", String.valueOf(Duration.ofMinutes(10).toMillis()))
        .build();
  }

  private static String keyOf(String delivery) {
    return delivery.split(" ")[1];
  }

  private static final class Deserializer implements KafkaRecordDeserializationSchema<String> {
    @Override
    public void deserialize(ConsumerRecord<byte[], byte[]> r, Collector<String> out) {
      out.collect(r.partition() + " " + new String(r.key(), StandardCharsets.UTF_8) + " " + new String(r.value(), StandardCharsets.UTF_8));
    }

    @Override
    public TypeInformation<String> getProducedType() {
      return Types.STRING;
    }
  }

  private static final class Count extends RichMapFunction<String, String> {
    private final String job;
    private transient ValueState<Integer> count;

    Count(String job) {
      this.job = job;
    }

    @Override
    public void open(OpenContext context) {
      count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.INT));
    }

    @Override
    public String map(String delivery) throws Exception {
      if (TO_FAIL.remove(job)) {
        throw new IllegalStateException("the row has asked for this failure");
      }
      count.update(count.value() == null ? 1 : count.value() + 1);
      return delivery + " " + count.value();
    }
  }
}
