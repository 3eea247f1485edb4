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

// After a growth a number stands for another real partition, whose leader epoch may be lower. A Java consumer would ignore that metadata,
// so each growth raises all epochs of the input.
const (
	growthStep = 1 << 16
	maxGrowths = 30
)

// Marking converts the leader epochs of one input between Kafka and the application.
type Marking struct{ Factor, Growths int32 }

// Marking returns that of a topic for the application, which may be nil.
func (a *App) Marking(topic string) Marking {
	if in := a.Divided(topic); in != nil {
		return Marking{in.Factor(a.Factor), in.Growths}
	}
	return Marking{Factor: 1}
}

// MaxEpoch returns the highest leader epoch that can be shown.
func (m Marking) MaxEpoch() int32 { return MaxEpoch - m.Growths*growthStep }

// Shown returns one of Kafka's leader epochs as the application sees it.
func (m Marking) Shown(epoch int32) int32 { return Mark(epoch, m.Factor) + m.Growths*growthStep }

// Real is the inverse of [Marking.Shown]. An epoch without a mark stays as it is.
func (m Marking) Real(shown int32) int32 {
	epoch, factor := Unmark(shown)
	if factor == 1 {
		return epoch
	}
	return max(epoch-m.Growths*growthStep, -1)
}

// Current reports whether an epoch has this factor, and is not from before the last growth.
func (m Marking) Current(shown int32) bool {
	_, factor := Unmark(shown)
	return factor == m.Factor && max(shown, -1) >= m.Shown(-1)
}
