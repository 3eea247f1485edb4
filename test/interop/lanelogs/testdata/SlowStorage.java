import java.io.InputStream;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.server.log.remote.storage.LocalTieredStorage;
import org.apache.kafka.server.log.remote.storage.LogSegmentData;
import org.apache.kafka.server.log.remote.storage.RemoteLogSegmentMetadata;
import org.apache.kafka.server.log.remote.storage.RemoteStorageException;
import org.apache.kafka.server.log.remote.storage.RemoteStorageManager;

/** The remote storage of Kafka's own tests, with the latency of an object store. */
public final class SlowStorage implements RemoteStorageManager {
  private static final long LATENCY_NANOS = 30_000_000;

  private final LocalTieredStorage storage = new LocalTieredStorage();

  @Override
  public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start) throws RemoteStorageException {
    LockSupport.parkNanos(LATENCY_NANOS);
    return storage.fetchLogSegment(segment, start);
  }

  @Override
  public InputStream fetchLogSegment(RemoteLogSegmentMetadata segment, int start, int end) throws RemoteStorageException {
    LockSupport.parkNanos(LATENCY_NANOS);
    return storage.fetchLogSegment(segment, start, end);
  }

  @Override
  public InputStream fetchIndex(RemoteLogSegmentMetadata segment, IndexType type) throws RemoteStorageException {
    return storage.fetchIndex(segment, type);
  }

  @Override
  public Optional<RemoteLogSegmentMetadata.CustomMetadata> copyLogSegmentData(RemoteLogSegmentMetadata segment, LogSegmentData data)
      throws RemoteStorageException {
    return storage.copyLogSegmentData(segment, data);
  }

  @Override
  public void deleteLogSegmentData(RemoteLogSegmentMetadata segment) throws RemoteStorageException {
    storage.deleteLogSegmentData(segment);
  }

  @Override
  public void configure(Map<String, ?> configs) {
    storage.configure(configs);
  }

  @Override
  public void close() {
    storage.close();
  }
}
