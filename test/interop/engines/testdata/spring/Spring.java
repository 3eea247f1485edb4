import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.TopicPartition;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.retrytopic.DeadLetterPublishingRecovererFactory;
import org.springframework.kafka.retrytopic.RetryTopicConfigurationSupport;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.util.backoff.FixedBackOff;

/** Instances of two Spring Boot applications. Each argument of "start" is a property. */
public final class Spring {
  private static final Set<String> FAILED = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    Driver.serveInstances(Spring::start);
  }

  // Synchronized, since each start configures the logging of the whole JVM.
  private static synchronized ConfigurableApplicationContext start(Driver.Command c) {
    Map<String, Object> properties = new HashMap<>(c.args());
    properties.putAll(Map.of(
        "spring.kafka.bootstrap-servers", c.get("bootstrap"),
        "spring.kafka.consumer.group-id", c.get("job"),
        "spring.kafka.consumer.heartbeat-interval", "500ms",
        "spring.kafka.consumer.fetch-max-wait", "100ms",
        "spring.main.banner-mode", "off",
        "logging.level.root", "warn"));
    Class<?>[] sources = switch (c.get("retries")) {
      case "blocking" -> new Class<?>[] {Blocking.class};
      case "topics" -> new Class<?>[] {RetryTopics.class};
      case "topics-by-key" -> new Class<?>[] {RetryTopics.class, ByKey.class};
      default -> throw new IllegalArgumentException(c.get("retries"));
    };
    return new SpringApplicationBuilder(sources).properties(properties).run();
  }

  /** The keys that fail are those of spring_test.go: k0 always, k1 at the first attempt of each record. */
  private static void handle(String job, ConsumerRecord<String, String> r) {
    if (r.key().equals("k0") || r.key().equals("k1") && FAILED.add(job + " " + r.value())) {
      throw new Refused();
    }
    Driver.deliver(job, (r.topic().endsWith("-retry") ? -1 : r.partition()) + " " + r.key() + " " + r.value());
  }

  private static final class Refused extends RuntimeException {
    Refused() {
      super("the row has asked for this failure", null, false, false);
    }
  }

  /** Retries in place, for which the consumer seeks back, and then publishes a dead letter. */
  @EnableAutoConfiguration
  public static class Blocking {
    @Value("${job}")
    String job;

    @Bean
    DefaultErrorHandler errorHandler(KafkaTemplate<?, ?> template, @Value("${dead-letters}") String deadLetters) {
      return new DefaultErrorHandler(
          new DeadLetterPublishingRecoverer(template, (record, error) -> new TopicPartition(deadLetters, -1)), new FixedBackOff(0, 1));
    }

    @KafkaListener(topics = "${topic}")
    void listen(ConsumerRecord<String, String> record) {
      handle(job, record);
    }
  }

  /** Retries through the topic TOPIC-retry, and then publishes to TOPIC-dlt, with Spring's own choice of partitions. */
  @EnableAutoConfiguration
  public static class RetryTopics {
    @Value("${job}")
    String job;

    @RetryableTopic(attempts = "2", backOff = @BackOff(delay = 10), autoStartDltHandler = "false")
    @KafkaListener(topics = "${topic}")
    void listen(ConsumerRecord<String, String> record) {
      handle(job, record);
    }
  }

  /** Lets the producer choose the partitions of retries and dead letters. */
  @Configuration
  @EnableScheduling
  public static class ByKey extends RetryTopicConfigurationSupport {
    @Override
    protected Consumer<DeadLetterPublishingRecovererFactory> configureDeadLetterPublishingContainerFactory() {
      return factory -> factory.setPartitionResolver((record, topic) -> null);
    }
  }
}
