package event

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// LaneGrantedAgain is the notice of a lost mark.
const LaneGrantedAgain NoticeKind = "lane granted again at its commit"

// LanesServed tells the fence of offsets that the daemons have handed out. It has no response.
type LanesServed struct {
	Runs []mark.Run // the machine may reorder them
	// Coverage is set if the leader has just asked all daemons. It counts for the claims and commits that follow.
	Coverage *mark.Coverage
}

// ClaimLanes asks whether connections may fetch lanes from some offsets. The response is a [ClaimLanesResult].
type ClaimLanes struct {
	Req    ReqID
	Claims []mark.Claim
	// Final says that the runs of all daemons have been collected, and the gaps of a former result searched. Only then does a refusal
	// count against a member.
	Final bool
}

// ClaimLanesResult answers [ClaimLanes].
type ClaimLanesResult struct {
	Code     image.Code
	Verdicts []mark.Verdict // parallel to the claims
	Gaps     []mark.Gap     // of the claims that were refused
}

func (LanesServed) event()       {}
func (ClaimLanes) event()        {}
func (ClaimLanesResult) result() {}
