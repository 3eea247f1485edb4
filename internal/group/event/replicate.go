package event

import "github.com/coordinatord/coordinatord/internal/group/image"

// Replicate proposes records that were decided outside the machine and carry their own precondition: [image.Link], [image.OffsetAdopt] and
// its commit.
// The answer is a [CommitResult] whose Partitions has a code for each record.
type Replicate struct {
	Req     ReqID
	Records []image.Record // at least one
}

func (Replicate) event() {}
