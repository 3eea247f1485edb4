import java.util.Properties;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/** Runs with group.protocol=streams until its first error, and prints the error. Arguments: bootstrap servers, topic, state directory. */
public class StreamsGroup {
    public static void main(String[] args) {
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("application.id", "streams");
        config.put("group.protocol", "streams");
        config.put("state.dir", args[2]);
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(args[1]);
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(0);
            return null;
        });
        streams.start();
    }
}
