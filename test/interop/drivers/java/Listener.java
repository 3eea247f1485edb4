import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RecordDeserializationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.slf4j.LoggerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.listener.ConsumerAwareRebalanceListener;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.util.backoff.FixedBackOff;

/** Interop driver of Spring Kafka's listener container, with its default commits and an endless back-off. It prints no commits. */
public final class Listener {
  private static final long HANDLER_MS = Long.parseLong(System.getenv().getOrDefault("INTEROP_HANDLER_MS", "0"));

  public static void main(String[] argv) {
    Lines.Args a = Lines.parse(argv);
    // Spring logs a stack trace for each attempt.
    ((ch.qos.logback.classic.Logger) LoggerFactory.getLogger("ROOT")).setLevel(ch.qos.logback.classic.Level.OFF);
    Map<String, Object> config = new HashMap<>(Map.of(
        ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, a.bootstrap,
        ConsumerConfig.GROUP_ID_CONFIG, a.group,
        ConsumerConfig.AUTO_OFFSET_RESET_CONFIG, "earliest"));
    if (a.variant.equals("consumer")) {
      config.put(ConsumerConfig.GROUP_PROTOCOL_CONFIG, "consumer");
    } else {
      config.put(ConsumerConfig.SESSION_TIMEOUT_MS_CONFIG, a.sessionMs());
      config.put(ConsumerConfig.HEARTBEAT_INTERVAL_MS_CONFIG, Lines.HEARTBEAT_MS);
    }
    ContainerProperties properties = new ContainerProperties(a.topic);
    properties.setMessageListener((MessageListener<String, String>) r -> {
      if (Fault.fails(r)) {
        throw new IllegalArgumentException("a bad record");
      }
      try {
        Thread.sleep(HANDLER_MS);
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
      Lines.record(r.topic(), r.partition(), r.offset(), r.key());
    });
    properties.setConsumerRebalanceListener(new ConsumerAwareRebalanceListener() {
      @Override
      public void onPartitionsAssigned(Consumer<?, ?> consumer, Collection<TopicPartition> partitions) {
        Lines.assigned(partitions.stream().map(TopicPartition::partition).toList());
      }
    });
    var container = new KafkaMessageListenerContainer<>(
        new DefaultKafkaConsumerFactory<>(config, new StringDeserializer(), Fault.VALUES), properties);
    container.setCommonErrorHandler(new DefaultErrorHandler(new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS)) {
      @Override
      public void handleOtherException(Exception e, Consumer<?, ?> consumer, MessageListenerContainer source, boolean batch) {
        if (e instanceof RecordDeserializationException bad) {
          Fault.fail(bad);
        } else {
          System.err.println(e);
        }
        super.handleOtherException(e, consumer, source, batch);
      }
    });
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      container.stop();
      Runtime.getRuntime().halt(0);
    }));
    container.start();
  }
}
