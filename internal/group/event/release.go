package event

import "github.com/coordinatord/coordinatord/internal/group/image"

// ReleaseStep says how far a group is to give up its partitions.
type ReleaseStep uint8

// The steps may come in any order.
const (
	ReleaseOff    ReleaseStep = iota // the group runs as usual
	ReleaseMerge                     // its lanes are levelled and merged
	ReleaseRevoke                    // delayed joins and syncs are also sent back to the gateways, which have the members revoke
	ReleaseClose                     // it also refuses joins and commits, as a loading coordinator does
)

// Release sets the step of a group that returns to Kafka, until the next Release or the end of leadership. It may be repeated, and the
// group need not exist. The response is a [ReleaseResult].
type Release struct {
	Req   ReqID
	Group string
	Step  ReleaseStep
}

// ReleaseResult answers [Release].
type ReleaseResult struct {
	Code     image.Code
	Members  []string // their ids, including those of joins in progress
	Merged   bool     // no member can hold a lane, and no classic rebalance is under way
	WaitsFor string   // unless Merged: why a return would repeat records, so that it has no time limit; "": it has one
	OpenTxns int      // transactions with staged offsets
	Final    bool     // the group is closed, and has neither members nor open transactions
	Repeated int64    // since the release began: processed records within this many offsets come again
}

func (Release) event()        {}
func (ReleaseResult) result() {}
