import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/**
 * Runs many applications in one JVM, which saves their starts. It answers the line "TAG port" with "TAG PORT", and serves
 * POST /start/ID, /status/ID and /stop/ID there. Each responds with the application's status. POST /describe/ID only saves a description.
 */
public final class Host {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Map<String, Instance> INSTANCES = new ConcurrentHashMap<>();

  public static void main(String[] args) throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext("/", Host::serve);
    server.start();
    System.out.println(IO.readln().split(" ")[0] + " " + server.getAddress().getPort());
  }

  private static void serve(HttpExchange exchange) throws IOException {
    String[] path = exchange.getRequestURI().getPath().split("/");
    Map<String, Object> status;
    try {
      JsonNode request = JSON.readTree(exchange.getRequestBody());
      status = switch (path[1]) {
        case "start" -> new Instance(request).start(path[2]);
        case "describe" -> {
          build(request);
          yield Map.of();
        }
        case "status" -> INSTANCES.get(path[2]).status();
        case "stop" -> INSTANCES.remove(path[2]).stop();
        default -> throw new IllegalArgumentException(path[1]);
      };
    } catch (RuntimeException e) {
      e.printStackTrace();
      status = Map.of("Failure", e.toString());
    }
    exchange.sendResponseHeaders(200, 0);
    JSON.writeValue(exchange.getResponseBody(), status);
  }

  private static Properties settings(JsonNode request) {
    Properties settings = new Properties();
    request.get("Settings").properties().forEach(setting -> settings.put(setting.getKey(), setting.getValue().asText()));
    return settings;
  }

  private static Topology build(JsonNode request) {
    JsonNode topology = request.get("Topology");
    StreamsBuilder builder = topology.isArray() ? new Composer(request) : topology.isObject() ? new Joins(request) : new Examples(request);
    return Streams.described(builder.build(settings(request)), settings(request));
  }

  private static final class Instance {
    private final KafkaStreams streams;
    private final AtomicInteger rebalances = new AtomicInteger();
    private volatile String failure = "";

    Instance(JsonNode request) {
      streams = new KafkaStreams(build(request), settings(request));
      streams.setStateListener((state, former) -> {
        if (state == KafkaStreams.State.REBALANCING) {
          rebalances.incrementAndGet();
        }
      });
      streams.setUncaughtExceptionHandler(e -> {
        failure = e + ", caused by " + e.getCause();
        return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
      });
    }

    Map<String, Object> start(String id) {
      INSTANCES.put(id, this);
      streams.start();
      return status();
    }

    Map<String, Object> stop() {
      if (!streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP).withTimeout(Duration.ofMinutes(1)))) {
        failure = "it does not close";
      }
      return status();
    }

    Map<String, Object> status() {
      List<String> topics = streams.metadataForLocalThreads().stream().flatMap(thread -> thread.activeTasks().stream())
          .flatMap(task -> task.topicPartitions().stream()).map(partition -> partition.topic()).toList();
      return Map.of("State", streams.state(), "Rebalances", rebalances.get(), "Failure", failure, "Assigned", topics);
    }
  }

  private Host() {}
}
