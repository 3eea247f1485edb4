import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/** Runs the commands of standard input, each on a thread of its own, so that one JVM serves all rows of a program. See program_test.go. */
final class Driver {
  private static final PrintStream OUT = System.out;

  interface Handler {
    /** Returns the text of the response. */
    String handle(Command command) throws Exception;
  }

  record Command(String verb, Map<String, String> args) {
    boolean has(String name) {
      return args.containsKey(name);
    }

    String get(String name) {
      if (!has(name)) {
        throw new IllegalArgumentException(verb + " needs " + name);
      }
      return args.get(name);
    }

    String instance() {
      return get("job") + "/" + get("instance");
    }

    int number(String name) {
      return Integer.parseInt(get(name));
    }
  }

  /** Leaves standard output to the driver: the programs log there. */
  static void redirectLogs() {
    System.setOut(System.err);
  }

  static void serve(Handler handler) throws Exception {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = in.readLine()) != null; ) {
      String[] fields = line.split("\t");
      Map<String, String> args = new HashMap<>();
      for (int i = 2; i < fields.length; i++) {
        String[] pair = fields[i].split("=", 2);
        args.put(pair[0], pair[1]);
      }
      new Thread(() -> respond(fields[0], handler, new Command(fields[1], args))).start();
    }
    Runtime.getRuntime().halt(0);
  }

  /** Serves the commands "start" and "stop" for the instances of an application. */
  static void serveInstances(Function<Command, AutoCloseable> start) throws Exception {
    Map<String, AutoCloseable> running = new ConcurrentHashMap<>();
    redirectLogs();
    serve(c -> {
      switch (c.verb()) {
        case "start" -> running.put(c.instance(), start.apply(c));
        case "stop" -> running.remove(c.instance()).close();
        default -> throw new IllegalArgumentException(c.verb());
      }
      return "";
    });
  }

  private static void respond(String id, Handler handler, Command command) {
    try {
      OUT.println("done " + id + " " + handler.handle(command));
    } catch (Throwable failure) {
      failure.printStackTrace();
      StringBuilder causes = new StringBuilder();
      for (Throwable t = failure; t != null; t = t.getCause()) {
        causes.append(t.toString().replace('\n', ' ')).append("; ");
      }
      OUT.println("failed " + id + " " + causes);
    }
  }

  /** Reports a record that has reached the application; the format is that of parseDelivery in ledger_test.go. */
  static void deliver(String job, String delivery) {
    OUT.println("record " + job + " " + delivery);
  }

  private Driver() {}
}
