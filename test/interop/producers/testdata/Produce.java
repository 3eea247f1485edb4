import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Produces the lines KEY:VALUE of the standard input. Arguments: bootstrap, topic, client id, mode. */
public class Produce {
    public static void main(String[] args) throws Exception {
        boolean plain = args[3].equals("plain"), transactional = args[3].equals("transactional");
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("client.id", args[2]);
        settings.put("metadata.max.age.ms", "2000");
        settings.put("enable.idempotence", String.valueOf(!plain));
        settings.put("max.in.flight.requests.per.connection", plain ? "1" : "5");
        if (transactional) {
            settings.put("transactional.id", "java");
        }
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            if (transactional) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            var lines = new BufferedReader(new InputStreamReader(System.in));
            for (String line; (line = lines.readLine()) != null; ) {
                String[] record = line.split(":");
                producer.send(new ProducerRecord<>(args[1], record[0], record[1]), (stored, failure) -> {
                    if (failure != null) {
                        failure.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                });
            }
            producer.flush();
            if (transactional) {
                producer.commitTransaction();
            }
        }
    }
}
