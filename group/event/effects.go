package event

import "github.com/coordinatord/coordinatord/group/image"

// Effects holds the outputs of a step, in order. The slices belong to the machine and are valid until its next call.
type Effects struct {
	Replies   []Reply
	Proposals []Proposal
	Notices   []Notice
	Asks      []Ask // ListOffsets lookups; their results come as OffsetsListed
}

// Token identifies a proposal until [Committed] or [ProposalFailed] reports its outcome.
type Token uint64

// Proposal is a record to replicate. Proposals reach the log in the order in which they were returned.
type Proposal struct {
	Token  Token
	Record image.Record
}
