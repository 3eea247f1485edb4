package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Inspection asks all daemons how the members of a group fetch, and whether they may.
type Inspection struct {
	Group    string
	AskedAt  time.Duration // on the machine's clock
	Holdings []Holding
	Access   []TopicAccess

	// Complete is a result: every daemon that serves clients has responded.
	Complete bool
	// Unguarded is a result: Access is not filled in, since all members count as readers.
	Unguarded bool
}

// Holding is a lane or a whole partition of a plain member.
type Holding struct {
	Client    image.Client
	Topic     string
	ID        image.TopicID
	Partition int32
	Range     keyrange.Range
	Order     order.Rule    // of Range
	Number    int32         // under which it is fetched
	Age       time.Duration // older fetches do not count
	// A member that resumes from its commits begins from Low up to High, inclusive. Low is negative if that is not to be judged.
	Low  keyrange.Position
	High int64
	// Committed is the present committed offset; negative if there is none.
	Committed int64
	// Held says that a hold has kept all records from the member since the grant.
	Held bool
	// Chosen is the offset of a challenge, at which the member is expected in place of Low; 0: none.
	Chosen int64

	Reading // result, but for GrantedAt
	// Own is a result: the member itself is among the readers, with a Fetch version of at most Version.
	Own     bool
	Version int16
	// UnknownLibrary is a result: the daemon does not know the client library of some reader.
	UnknownLibrary bool
	// FromStart is a result, if FirstKnown: the first fetch was at the log start, and no ListOffsets has asked for another offset.
	FromStart bool
	// Gap is a result: the content of [Holding.GapOffsets].
	Gap Gap
}

// GapOffsets returns the offsets that the first fetch has skipped or repeats, from inclusive. There are none if it was as expected.
func (h *Holding) GapOffsets() (from, to int64) {
	switch {
	case !h.FirstKnown || h.Low.Offset < 0 || h.Chosen > 0 && h.First == h.Chosen:
		return 0, 0
	case h.First < h.Low.Offset:
		return h.First, h.Low.Offset
	}
	return h.High, max(h.High, h.First)
}

// Gap says whether a first fetch that is not at the committed offset matters.
type Gap uint8

// The values of [Gap].
const (
	GapHarmless Gap = iota // it has no record of the range, or the log lacks the committed offset, so that the client had to reset
	GapRecords
	GapUnknown // the log could not be read, or a daemon replied too slowly to date the first fetch; another inspection may tell
)

// TopicAccess asks which subscribers of a topic have READ on it.
type TopicAccess struct {
	Topic   string
	Members []string

	Allowed map[string]bool // result, by member id; missing: not checked yet
}
