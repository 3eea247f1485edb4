import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The Java consumers of the lane benchmarks; lane_clients.go describes the input and the output. */
public class Sleepers {
    static final int INDEX_DIGITS = 9;
    static final int COST_DIGITS = 6;
    static final Set<String> stopped = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            String[] words = line.split(" ");
            if (words[0].equals("stop")) {
                stopped.add(words[1]);
            } else {
                new Thread(() -> consume(words[1], words[2], words[3], Long.parseLong(words[4]), words[5], words[6].equals("poll"))).start();
            }
        });
        Runtime.getRuntime().halt(0);
    }

    static void consume(String group, String bootstrap, String member, long costMillis, String protocol, boolean commitsEachPoll) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", group, "auto.offset.reset", "earliest"));
        switch (protocol) {
            case "cooperative" -> config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
            case "consumer" -> config.put("group.protocol", "consumer");
            default -> {}
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(group));
            while (!stopped.contains(group)) {
                var records = consumer.poll(Duration.ofSeconds(1));
                for (var record : records) {
                    String micros = record.value().substring(INDEX_DIGITS, INDEX_DIGITS + COST_DIGITS);
                    long begin = System.nanoTime();
                    Thread.sleep(Character.isDigit(micros.charAt(0)) ? Duration.ofNanos(1000 * Long.parseLong(micros)) : Duration.ofMillis(costMillis));
                    long end = System.nanoTime();
                    int index = Integer.parseInt(record.value().substring(0, INDEX_DIGITS));
                    System.out.println("call " + group + " " + member + " " + record.partition() + " " + index + " " + record.key() + " " + begin + " " + end);
                }
                if (commitsEachPoll && !records.isEmpty()) {
                    consumer.commitAsync();
                }
            }
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
