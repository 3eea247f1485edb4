package mark

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// Place is a lane of a topic, under whichever number it is fetched.
type Place struct {
	Topic string
	ID    [16]byte
	Lane  lane.Lane
	Order order.Rule
}

// Reader is all that a fetch shows of who reads which lane.
type Reader struct {
	Client lane.Client
	Place  Place
}

// Kind says what a [Run] stands for. The values are part of the peer protocol, and of the file of a stopped daemon.
type Kind uint8

// The kinds of runs.
const (
	Served   Kind = iota // responses have taken the reader from From to To
	Reset                // the fetch at From has got OFFSET_OUT_OF_RANGE, so the reader goes on where its reset policy says
	Recalled             // like Served, but at any time in the past; it counts only for the grants of a former leader
	Empty                // the log has no record of the lane there, for any client
	Deleted              // the log begins at To, so a reader below that goes on by its reset policy; sarama does so without a fetch
)

// Run is a stretch of offsets of a lane, from From up to To, exclusive.
type Run struct {
	Reader   Reader
	Kind     Kind
	From, To int64
}

// Coverage says how complete the runs are, after the leader has asked all daemons for theirs.
type Coverage struct {
	// For is for how long no daemon has lost a run, as it does in a crash. For a daemon that has not responded, it is the time since the
	// leader first missed it.
	For time.Duration
	// Absent says that there is such a daemon. It may be cut off from the others, and go on serving the connections that it has admitted.
	Absent bool
}

// Claim asks the leader whether a connection may fetch a lane from an offset.
type Claim struct {
	Reader Reader
	Offset int64
	// RefusedFor is for how long the claims of the connection have been refused; 0: this is its first.
	RefusedFor time.Duration
	// AdmittedAgo is the age of the last claim of the connection that was admitted, or [Never].
	AdmittedAgo time.Duration
	// OthersIdle is the lowest [Ledger.Idle] of the reader on all daemons. It counts only in a final claim.
	OthersIdle time.Duration
}

// Never is the age of something that has not happened.
const Never = time.Duration(1<<63 - 1)

// Verdict answers a [Claim].
type Verdict struct {
	Admitted bool
	// If Admitted, the reader may fetch at any offset from From up to To, inclusive. From is at most the stored offset of its group, so its
	// runs prove their offsets to a later leader without those of other daemons.
	From, To int64
}

// Unasked returns the verdict by which a daemon admits a fetch while the cluster has daemons that keep no marks.
func Unasked(offset int64) Verdict { return Verdict{Admitted: true, To: offset} }

// Gap is the offsets between a mark and a claim or a commit above it. The part that has no record of the lane becomes an [Empty] run.
type Gap struct {
	Place    Place
	From, To int64
}
