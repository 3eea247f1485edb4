import java.io.File;
import java.net.URI;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.spark.api.java.function.MapFunction;
import org.apache.spark.api.java.function.VoidFunction2;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Encoders;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.DataStreamWriter;
import org.apache.spark.sql.streaming.StreamingQuery;
import org.apache.spark.sql.streaming.Trigger;

/** A local Spark whose queries read a topic. Arguments that begin with "option." are options of the Kafka source. */
public final class Spark {
  private static final Set<String> FAILED = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    Driver.redirectLogs();
    SparkSession spark = SparkSession.builder()
        .master("local[8]")
        .config("spark.ui.enabled", false)
        .config("spark.log.level", "WARN")
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.driver.bindAddress", "127.0.0.1")
        .getOrCreate();
    Driver.serve(c -> switch (c.verb()) {
      case "batch" -> batch(spark, c);
      case "stream" -> stream(spark, c);
      case "read-files" -> readFiles(spark, c);
      default -> throw new IllegalArgumentException(c.verb());
    });
  }

  private static Map<String, String> options(Driver.Command c) {
    Map<String, String> options = new HashMap<>(Map.of(
        "kafka.bootstrap.servers", c.get("bootstrap"),
        "subscribe", c.get("topic"),
        "kafka.isolation.level", "read_committed",
        "failOnDataLoss", "true"));
    c.args().forEach((name, value) -> {
      if (name.startsWith("option.")) {
        options.put(name.substring("option.".length()), value);
      }
    });
    return options;
  }

  private static Dataset<String> deliveries(Dataset<Row> records) {
    return records.selectExpr("concat_ws(' ', partition, cast(key as string), cast(value as string))").as(Encoders.STRING());
  }

  private static String batch(SparkSession spark, Driver.Command c) {
    deliveries(spark.read().format("kafka").options(options(c)).load()).collectAsList().forEach(d -> Driver.deliver(c.get("job"), d));
    return "";
  }

  /** Continues from the checkpoint until it has read all that the topic has, and returns the number of records of each micro-batch. */
  private static String stream(SparkSession spark, Driver.Command c) throws Exception {
    String job = c.get("job");
    Dataset<String> deliveries = deliveries(spark.readStream().format("kafka").option("startingOffsets", "earliest").options(options(c)).load());
    if (c.has("fail-at")) {
      String end = " " + c.get("fail-at");
      deliveries = deliveries.map((MapFunction<String, String>) d -> {
        if (d.endsWith(end) && FAILED.add(job)) {
          throw new IllegalStateException("the row has asked for this failure");
        }
        return d;
      }, Encoders.STRING());
    }
    DataStreamWriter<String> writer = deliveries.writeStream().option("checkpointLocation", c.get("dir")).trigger(Trigger.AvailableNow());
    StreamingQuery query = c.has("files")
        ? writer.format("text").start(c.get("files"))
        : writer.foreachBatch((VoidFunction2<Dataset<String>, Long>) (batch, id) -> batch.collectAsList().forEach(d -> Driver.deliver(job, d))).start();
    query.awaitTermination();
    return Arrays.toString(Arrays.stream(query.recentProgress()).mapToLong(p -> p.numInputRows()).toArray());
  }

  /** Delivers the files that the file sink has committed, in the order in which it wrote them. */
  private static String readFiles(SparkSession spark, Driver.Command c) throws Exception {
    for (File file : Arrays.stream(spark.read().text(c.get("files")).inputFiles())
        .map(uri -> new File(URI.create(uri)))
        .sorted(Comparator.comparingLong(File::lastModified))
        .toList()) {
      Files.readAllLines(file.toPath()).forEach(d -> Driver.deliver(c.get("job"), d));
    }
    return "";
  }
}
