import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * Collects spans, whose record key is the id of their trace, and emits each trace some time after its first span. The store "spans" has
 * that id in the middle of its keys. The store "deadlines" has it only in its values, so a tombstone there does not tell its owner.
 */
final class Spans extends ContextualProcessor<String, JsonNode, String, String> {
  record Span(String tenant, String trace, long id) {
    byte[] encode() {
      return "%s|%s|%019d".formatted(tenant, trace, id).getBytes(StandardCharsets.UTF_8);
    }

    static Span decode(byte[] bytes) {
      String[] fields = new String(bytes, StandardCharsets.UTF_8).split("\\|");
      return new Span(fields[0], fields[1], Long.parseLong(fields[2]));
    }
  }

  static final Serde<Span> SPAN = Serdes.serdeFrom(
      (topic, span) -> span == null ? null : span.encode(), (topic, bytes) -> bytes == null ? null : Span.decode(bytes));
  private static final Duration LONGEST_TRACE = Duration.ofSeconds(150);

  private KeyValueStore<Span, String> spans;
  private KeyValueStore<String, Span> deadlines;

  @Override
  public void init(ProcessorContext<String, String> context) {
    super.init(context);
    spans = context.getStateStore("spans");
    deadlines = context.getStateStore("deadlines");
    context.schedule(Duration.ofSeconds(30), PunctuationType.STREAM_TIME, this::emit);
  }

  @Override
  public void process(Record<String, JsonNode> record) {
    Span span = new Span(record.value().get("tenant").asText(), record.key(), record.value().get("id").asLong());
    if (traceOf(span).isEmpty()) {
      deadlines.put(record.timestamp() + LONGEST_TRACE.toMillis() + "/" + span.id(), span);
    }
    spans.put(span, record.value().get("service").asText());
  }

  private void emit(long now) {
    for (KeyValue<String, Span> due : list(deadlines.range(null, Long.toString(now)))) {
      List<KeyValue<Span, String>> trace = traceOf(due.value);
      long deadline = Long.parseLong(due.key.split("/")[0]);
      context().forward(new Record<>(due.value.trace(), trace.stream().map(span -> span.value).toList().toString(), deadline));
      trace.forEach(span -> spans.delete(span.key));
      deadlines.delete(due.key);
    }
  }

  private List<KeyValue<Span, String>> traceOf(Span span) {
    return list(spans.range(new Span(span.tenant(), span.trace(), 0), new Span(span.tenant(), span.trace(), Long.MAX_VALUE)));
  }

  private static <K, V> List<KeyValue<K, V>> list(KeyValueIterator<K, V> iterator) {
    try (iterator) {
      List<KeyValue<K, V>> entries = new ArrayList<>();
      iterator.forEachRemaining(entries::add);
      return entries;
    }
  }
}
