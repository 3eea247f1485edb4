package laneconfig

// Stall is a committed offset that has stood still before unprocessed records, as operators see it.
type Stall struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"` // real, or of a view
	// Offset is the first unprocessed one. The record that fails may lie anywhere in the batch that begins here.
	Offset  int64 `json:"offset"`
	Seconds int64 `json:"seconds"` // at least so long
	// Lo and Hi are the first and the last slot that stand there.
	Lo uint32 `json:"lo"`
	Hi uint32 `json:"hi"`
	// LastRecord says that no record follows, and that the group may be one that commits the offsets of processed records.
	LastRecord bool `json:"last_record,omitempty"`
	// Uncommitted says that the group has no commit of the partition, which therefore cannot be split.
	Uncommitted bool `json:"uncommitted,omitempty"`
	// Unread says, for people, why the daemon itself has not read the records, or reads them late. No record is then known to fail.
	Unread string `json:"unread,omitempty"`
}
