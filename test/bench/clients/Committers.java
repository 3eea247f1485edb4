import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The Java consumers of the failover benchmark; failover_clients.go describes the arguments and the output. */
public class Committers {
    public static void main(String[] args) throws Exception {
        for (int i = 0; i < Integer.parseInt(args[3]); i++) {
            int index = i;
            new Thread(() -> consume(args[0], args[1], args[2] + index, index, Duration.ofMillis(Long.parseLong(args[4])))).start();
        }
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    static void consume(String bootstrap, String topic, String group, int index, Duration pace) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", group, "enable.auto.commit", false);
        var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            try {
                consumer.poll(pace);
                if (consumer.assignment().isEmpty()) {
                    continue;
                }
                long begun = System.currentTimeMillis();
                consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(0)));
                System.out.println(index + " " + begun + " " + System.currentTimeMillis());
            } catch (KafkaException e) {
                System.err.println(group + ": " + e);
            }
        }
    }
}
