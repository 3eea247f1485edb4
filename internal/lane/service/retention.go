package service

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/raftstore"
)

// confirmTimeout is how long a reader waits for the leader to confirm its loss. It covers an election.
const confirmTimeout = 5 * time.Second

// opPassed asks whether the log start has passed every lane of a partition.
var opPassed = admin.Op[passedRequest, passedResponse]{Name: "lanes-passed", Place: admin.Leader}

type passedRequest struct {
	Deletion *cache.Deletion `json:"deletion,omitempty"`
}

type passedResponse struct {
	Passed bool `json:"lanes_passed,omitempty"`
}

// GroupInLog is the GroupInLog of a [cache.Config] for a lane.
func (svc *Service) GroupInLog(ctx context.Context, d *cache.Deletion) (bool, error) {
	if passed := svc.lanesPassed(d); !passed || !svc.node.Clustered() {
		return !passed, nil
	}
	// This daemon may lack the newest members and commits.
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	r, err := opPassed.AtLeader(ctx, svc.cfg.Admin, passedRequest{d})
	return !r.Passed, err
}

// CatchUp waits until this daemon has applied all that was committed before the call. False: no leader has confirmed that in time.
func (svc *Service) CatchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return !svc.node.Clustered() || svc.node.HasLeader() && ownReplica{svc.node, &svc.cfg}.catchUp(ctx)
}

func (svc *Service) servePassed(ctx context.Context, req passedRequest) (passedResponse, error) {
	switch {
	case req.Deletion == nil || len(req.Deletion.Cursors) != 1:
		return passedResponse{}, admin.ErrMalformed
	case !svc.node.Leads():
		return passedResponse{}, raftstore.ErrNotLeader
	case !svc.lanesPassed(req.Deletion):
		return passedResponse{}, nil
	}
	err := confirmLeadership(ctx, svc.node.Store())
	return passedResponse{err == nil}, err
}

// lanesPassed reports whether the log start has passed every lane of a client's group, by the commits that this daemon has applied.
// That is so for a client without a group, too.
func (svc *Service) lanesPassed(d *cache.Deletion) (passed bool) {
	svc.node.Loop().ReadImage(func(st *image.State) {
		reached, ok := st.LanesReached(image.Client(d.Client), d.Log.Topic, d.Log.TopicID, d.Log.Partition, d.Cursors[0].Slots, d.LogStart)
		passed = !ok || reached+1 < d.LogStart // some clients commit the offset of their last processed record
	})
	return passed
}
