// Package replicated keeps small values that are replicated as a whole through the Raft log: each change is a record with the next
// version, which is numbered. A repeated record, or one that was derived from an older version, is ignored.
//
// These values share log, materialised copy and snapshots with the groups. [Value.Handler] wraps the groups' handler, or that of another
// value, and takes out its own records.
package replicated
