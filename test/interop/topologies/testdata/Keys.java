import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serializer;

/** The serde of keys, which are numbers in the encoding of the setting key.encoding. */
public final class Keys implements Serde<Long> {
  private String encoding;

  @Override
  public void configure(Map<String, ?> settings, boolean isKey) {
    encoding = settings.get("key.encoding").toString();
  }

  @Override
  public Serializer<Long> serializer() {
    return (topic, key) -> key == null ? null : switch (encoding) {
      case "string" -> ("customer-" + key).getBytes(StandardCharsets.UTF_8);
      case "json" -> ("{\"id\":" + key + "}").getBytes(StandardCharsets.UTF_8);
      case "int" -> ByteBuffer.allocate(4).putInt(key.intValue()).array();
      case "long" -> ByteBuffer.allocate(8).putLong(key).array();
      case "framed" -> ByteBuffer.allocate(13).put((byte) 0).putInt(42).putLong(key).array();
      default -> throw new IllegalArgumentException(encoding);
    };
  }

  @Override
  public Deserializer<Long> deserializer() {
    return (topic, key) -> key == null ? null : switch (encoding) {
      case "string", "json" -> Long.valueOf(new String(key, StandardCharsets.UTF_8).replaceAll("\\D", ""));
      default -> Long.valueOf(ByteBuffer.wrap(key).getInt(key.length - 4));
    };
  }
}
