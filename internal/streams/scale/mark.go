package scale

// A mark is the factor less one, in the high bits of a leader epoch. So it rises with each scaling, and means the same for every
// application and daemon, also after a restore.
const (
	epochBits = 21
	// MaxEpoch is the highest leader epoch that can be marked.
	MaxEpoch = 1<<epochBits - 1
	// MaxFactor is the highest factor that a mark can name.
	MaxFactor = 1 << (31 - epochBits)
)

// Mark returns a leader epoch of at most [MaxEpoch] as an application with this factor sees it. An unknown epoch stays unknown.
func Mark(epoch, factor int32) int32 {
	if epoch < 0 {
		return epoch
	}
	return (factor-1)<<epochBits | epoch
}

// Unmark is the inverse of [Mark]. An unknown or unmarked epoch has the factor 1.
func Unmark(marked int32) (epoch, factor int32) {
	if marked < 0 {
		return marked, 1
	}
	return marked & MaxEpoch, marked>>epochBits + 1
}
