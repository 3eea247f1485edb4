import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;

/** The program for --store-key. Its argument is a store of Spans.java, or the key encoding of Composer's composite keys. */
public final class StoreKeys {
  public static void main(String[] args) throws IOException {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    for (String line; (line = input.readLine()) != null;) {
      String[] entry = line.split(" ", -1);
      byte[] owner = recordKey(args[0], Base64.getDecoder().decode(entry[0]), Base64.getDecoder().decode(entry[1]));
      System.out.println(Base64.getEncoder().encodeToString(owner));
    }
  }

  private static byte[] recordKey(String layout, byte[] key, byte[] value) {
    return switch (layout) {
      case "spans" -> Spans.Span.decode(key).trace().getBytes(StandardCharsets.UTF_8);
      case "deadlines" -> Spans.Span.decode(value).trace().getBytes(StandardCharsets.UTF_8);
      default -> {
        Keys keys = new Keys();
        keys.configure(Map.of("key.encoding", layout), true);
        yield keys.serializer().serialize("", Long.valueOf(new String(key, StandardCharsets.UTF_8).split("/")[0]));
      }
    };
  }

  private StoreKeys() {}
}
