package event

import "github.com/coordinatord/coordinatord/internal/group/image"

// Effects holds the outputs of one step of the group state machine, in order. The slices belong to that machine and are valid until its next call.
type Effects struct {
	Replies   []Reply     // responses to clients
	Proposals []Proposal  // records for the Raft log
	Notices   []Notice    // events for the log and the metrics
	Asks      []Ask       // ListOffsets lookups; their results come as OffsetsListed
	Lanes     LaneLookups // their results come as LanesLookedUp
}

// Token is the id of a proposal, until [Committed] or [ProposalFailed] reports its outcome.
type Token uint64

// Proposal is a record to replicate. Proposals reach the log in the order in which they were returned.
type Proposal struct {
	Token  Token
	Record image.Record
}
