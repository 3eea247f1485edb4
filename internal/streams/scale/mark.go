package scale

// A mark is the factor less one, in the high bits of a leader epoch. So it rises with each scaling, and means the same for every
// application and daemon, also after a restore.
const (
	epochBits = 21
	// MaxEpoch is the highest leader epoch that can be marked. The next number is the unknown epoch of the next factor.
	MaxEpoch = 1<<epochBits - 2
	// MaxFactor is the highest factor that a mark can name.
	MaxFactor = 1 << (31 - epochBits)
)

// Mark returns a leader epoch of at most [MaxEpoch] as an application with this factor sees it. The unknown epoch, -1, is marked too:
// a consumer validates only a position that has an epoch, and that request shows the mark to a stale daemon.
func Mark(epoch, factor int32) int32 { return (factor-1)<<epochBits + max(epoch, -1) }

// Unmark is the inverse of [Mark]. An epoch without a mark has the factor 1.
func Unmark(marked int32) (epoch, factor int32) {
	if marked < 0 {
		return marked, 1
	}
	mark := (int64(marked) + 1) >> epochBits
	return int32(int64(marked) - mark<<epochBits), int32(mark) + 1
}
