import java.util.function.Function;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;

/** A Spring Cloud Stream application that counts the visits of each user. Its second release also counts those of each page. */
@EnableAutoConfiguration
public class Visits {
  public static void main(String[] args) {
    SpringApplication.run(Visits.class, args);
  }

  @Bean
  public Function<KStream<String, String>, KStream<String, Long>> count(@Value("${release}") int release,
      @Value("${spring.cloud.stream.bindings.count-out-0.destination}") String results) {
    return visits -> {
      KStream<String, Long> users = visits.groupByKey().count(Materialized.as("users")).toStream();
      if (release > 1) {
        visits.groupBy((user, page) -> page, Grouped.with(Serdes.String(), Serdes.String())).count(Materialized.as("pages")).toStream().to(results);
      }
      return users;
    };
  }
}
