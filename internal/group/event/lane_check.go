package event

import "github.com/coordinatord/coordinatord/internal/group/image"

// CheckLanes asks for the findings about a group, which need not have lanes, or exist. The response is a [CheckLanesResult].
type CheckLanes struct {
	Req   ReqID
	Group string
}

// CheckLanesResult answers [CheckLanes].
type CheckLanesResult struct {
	Code   image.Code
	Exists bool
	Lanes  LaneDescription
}

func (CheckLanes) event()        {}
func (CheckLanesResult) result() {}
