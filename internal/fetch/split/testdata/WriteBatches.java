// Writes the java-*.bin files beside it with Kafka's own code: record sets of each codec, compacted by its log cleaner, and one with transactions.
//
//	java -cp 'LIBS/*' WriteBatches.java    (LIBS: what "go run ./test/realkafka/cmd/kafka install" prints)
import java.nio.ByteBuffer;
import java.nio.file.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.utils.internals.BufferSupplier;

public class WriteBatches {
    static void append(MemoryRecordsBuilder b, int i) {
        byte[] key = i % 11 == 0 ? null : ("key-" + i % 7).getBytes();
        byte[] value = i % 13 == 0 ? null : ("value " + i + " of many that are alike, and " + i * 7919).getBytes();
        b.append(1_700_000_000_000L + i, key, value, i % 5 == 0 ? new Header[] {new RecordHeader("h", key)} : new Header[0]);
    }

    static void write(String name, ByteBuffer bytes) throws Exception {
        byte[] out = new byte[bytes.remaining()];
        bytes.get(out);
        Files.write(Path.of(name), out);
    }

    public static void main(String[] args) throws Exception {
        for (CompressionType type : CompressionType.values()) {
            ByteBuffer log = ByteBuffer.allocate(1 << 20);
            for (int batch = 0; batch < 4; batch++) {
                var b = MemoryRecords.builder(log, (byte) 2, Compression.of(type).build(), TimestampType.CREATE_TIME,
                    100 + batch * 50, -1, 7, (short) 1, batch * 50, false, 3);
                for (int i = 0; i < 50; i++) append(b, batch * 50 + i);
                b.close();
                log = b.buffer();
            }
            log.flip();
            ByteBuffer compacted = ByteBuffer.allocate(1 << 20);
            var filter = new MemoryRecords.RecordFilter(1_800_000_000_000L, 1000) {
                protected BatchRetentionResult checkBatchRetention(RecordBatch batch) {
                    return new BatchRetentionResult(BatchRetention.RETAIN_EMPTY, false);
                }
                protected boolean shouldRetainRecord(RecordBatch batch, org.apache.kafka.common.record.internal.Record r) {
                    return batch.baseOffset() == 100 || batch.baseOffset() != 200 && r.offset() % 50 < 45 && r.offset() % 3 != 0;
                }
            };
            write("java-" + type.name + ".bin",
                MemoryRecords.readableRecords(log).filterTo(filter, compacted, BufferSupplier.NO_CACHING, 1 << 20).outputBuffer().flip());
        }

        // Producer 1 aborts offsets 0 and 1, with its marker at 2; then it commits 3 and 4, with its marker at 5.
        ByteBuffer log = ByteBuffer.allocate(1 << 20);
        for (var end : new ControlRecordType[] {ControlRecordType.ABORT, ControlRecordType.COMMIT}) {
            int base = end == ControlRecordType.ABORT ? 0 : 3;
            var b = MemoryRecords.builder(log, (byte) 2, Compression.of(CompressionType.LZ4).build(), TimestampType.CREATE_TIME, base, -1, 1, (short) 0, base, true, 3);
            append(b, base + 1);
            append(b, base + 2);
            b.close();
            MemoryRecords.writeEndTransactionalMarker(b.buffer(), base + 2, 1_700_000_000_000L, 3, 1, (short) 0, new EndTransactionMarker(end, 0));
            log = b.buffer();
        }
        write("java-transactions.bin", log.flip());
    }
}
