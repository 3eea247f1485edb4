import io.confluent.parallelconsumer.PCRetriableException;
import io.confluent.parallelconsumer.ParallelConsumerOptions;
import io.confluent.parallelconsumer.ParallelStreamProcessor;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Instances of Confluent's Parallel Consumer. The key k0 fails while the row's directory has a file "failing". */
public final class Parallel {
  public static void main(String[] args) throws Exception {
    System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
    Driver.serveInstances(Parallel::start);
  }

  private static AutoCloseable start(Driver.Command c) {
    // The library refuses a consumer that commits by itself.
    Map<String, Object> settings = Map.of("bootstrap.servers", c.get("bootstrap"), "group.id", c.get("job"), "enable.auto.commit", "false");
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    var processor = ParallelStreamProcessor.createEosStreamProcessor(ParallelConsumerOptions.<String, String>builder().consumer(consumer).build());
    processor.subscribe(List.of(c.get("topic")));
    processor.poll(context -> {
      var r = context.getSingleConsumerRecord();
      if (r.key().equals("k0") && Files.exists(Path.of(c.get("dir"), "failing"))) {
        throw new PCRetriableException("the row has asked for this failure");
      }
      Driver.deliver(c.instance(), r.partition() + " " + r.key() + " " + r.value());
    });
    return processor;
  }
}
