import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.iceberg.Table;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.hadoop.HadoopTables;

/** Reads the table that the Iceberg sink writes. Each command reports the rows that were committed since the last one. */
public final class Iceberg {
  private static final HadoopTables TABLES = new HadoopTables();
  private static final Map<String, Long> LAST_SNAPSHOT = new HashMap<>();

  public static void main(String[] args) throws Exception {
    Driver.redirectLogs();
    Driver.serve(Iceberg::read);
  }

  private static synchronized String read(Driver.Command c) throws Exception {
    String path = c.get("dir") + "/db/records";
    Table table = TABLES.exists(path) ? TABLES.load(path) : null;
    if (table == null || table.currentSnapshot() == null) {
      return "";
    }
    Long now = table.currentSnapshot().snapshotId();
    Long last = LAST_SNAPSHOT.put(path, now);
    if (now.equals(last)) {
      return "";
    }
    var scan = IcebergGenerics.read(table);
    List<Record> rows = new ArrayList<>();
    try (var added = (last == null ? scan.useSnapshot(now) : scan.appendsBetween(last, now)).build()) {
      added.forEach(rows::add);
    }
    rows.sort(Comparator.comparing(row -> (Long) row.getField("offset"))); // a table has no order
    rows.forEach(row -> Driver.deliver(c.get("job"), row.getField("partition") + " " + row.getField("record")));
    return "";
  }
}
