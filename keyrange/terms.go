package keyrange

// The terms in which members and the coordinator talk about ranges. Frames, records and the worker library all use these types.

// Step is a position that holds from slot Lo up to the next step, or to the end of the described range.
type Step struct {
	Lo       uint32
	Position Position
}

// CommitRange is the progress of one range under one lease.
type CommitRange struct {
	Range    Range
	Lease    Lease
	Release  bool // the member gives up the range
	Reset    bool // the position may be lower than the committed one
	Position Position
}

// SlotLoad reports a slot that takes much of its worker's time.
type SlotLoad struct {
	Slot     uint32
	PerMille uint16 // thousandths of the worker's time since its last report, 0 to 1000
}

// Reset is the offset reset policy: where to start a partition for which the group has no committed offset.
type Reset uint8

// The reset policies.
const (
	ResetEarliest Reset = 0
	ResetLatest   Reset = 1
	ResetNone     Reset = 2 // such partitions are not assigned until an offset is committed for them
	ResetDuration Reset = 3 // at the first record that is younger than the age that the member gives
)

// DeclaredWorker is a worker as its member declares it.
type DeclaredWorker struct {
	ID     string // 1 to krframe.MaxWorkerID bytes of UTF-8, unique in the group
	Weight uint32 // capacity relative to other workers, 1 to krframe.MaxWeight
}
