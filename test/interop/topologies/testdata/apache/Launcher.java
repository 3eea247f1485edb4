import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.management.AttributeNotFoundException;
import javax.management.InstanceNotFoundException;
import javax.management.MBeanServer;
import javax.management.ObjectName;

/**
 * Runs the main class of its first argument, and saves the JMX attribute topology-description to the file of its second. One example ends
 * after five seconds, too soon for the tools of the guide.
 */
public final class Launcher {
  public static void main(String[] args) throws Exception {
    Thread.ofPlatform().daemon().start(() -> {
      try {
        Files.writeString(Path.of(args[1]), description());
      } catch (Exception e) {
        throw new IllegalStateException(e);
      }
    });
    Class.forName(args[0]).getMethod("main", String[].class).invoke(null, (Object) new String[0]);
  }

  private static String description() throws Exception {
    MBeanServer server = ManagementFactory.getPlatformMBeanServer();
    for (ObjectName clients = new ObjectName("kafka.streams:type=stream-metrics,client-id=*");; Thread.sleep(100)) {
      for (ObjectName client : server.queryNames(clients, null)) {
        try {
          return server.getAttribute(client, "topology-description").toString();
        } catch (AttributeNotFoundException | InstanceNotFoundException e) {
          continue; // the bean is registered again for each of its attributes
        }
      }
    }
  }

  private Launcher() {}
}
