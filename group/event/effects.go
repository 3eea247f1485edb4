package event

import "github.com/coordinatord/coordinatord/group/image"

// Effects is what a step asks for, in order. The slices belong to the machine and are valid until its next call.
type Effects struct {
	Replies   []Reply
	Proposals []Proposal
	Notices   []Notice
	Asks      []Ask // offsets to be asked for at Kafka; answered with OffsetsListed
}

// Token names a proposal of the machine until its outcome is told with [Committed] or [ProposalFailed].
type Token uint64

// Proposal asks for a record to be replicated. Proposals reach the log in the order in which they were returned.
type Proposal struct {
	Token  Token
	Record image.Record
}
