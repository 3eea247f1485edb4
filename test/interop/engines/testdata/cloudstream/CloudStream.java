import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.function.Consumer;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.support.KafkaHeaders;
import org.springframework.messaging.Message;

/** Instances of a Spring Cloud Stream application with enableDlq. It refuses the keys that begin with "dead". */
@EnableAutoConfiguration
public class CloudStream {
  public static void main(String[] args) throws Exception {
    Driver.serveInstances(CloudStream::start);
  }

  // Synchronized, since each start configures the logging of the whole JVM.
  private static synchronized AutoCloseable start(Driver.Command c) {
    String consumer = "spring.cloud.stream.kafka.bindings.handle-in-0.consumer.";
    SpringApplicationBuilder builder = new SpringApplicationBuilder(CloudStream.class).properties(Map.of(
        "instance", c.instance(),
        "spring.cloud.stream.kafka.binder.brokers", c.get("bootstrap"),
        "spring.cloud.stream.bindings.handle-in-0.destination", c.get("topic"),
        "spring.cloud.stream.bindings.handle-in-0.group", c.get("job"),
        consumer + "enableDlq", "true",
        "spring.main.banner-mode", "off",
        "logging.level.root", "warn"));
    if (c.has("dlqName")) {
      builder.properties(Map.of(consumer + "dlqName", c.get("dlqName")));
    }
    return builder.run();
  }

  @Bean
  Consumer<Message<String>> handle(@Value("${instance}") String instance) {
    return message -> {
      String key = new String(message.getHeaders().get(KafkaHeaders.RECEIVED_KEY, byte[].class), StandardCharsets.UTF_8);
      if (key.startsWith("dead")) {
        throw new IllegalStateException("the row has asked for this failure");
      }
      Driver.deliver(instance, message.getHeaders().get(KafkaHeaders.RECEIVED_PARTITION) + " " + key + " " + message.getPayload());
    };
  }
}
