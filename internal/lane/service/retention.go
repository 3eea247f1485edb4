package service

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/raftstore"
)

// lanesPassedTimeout is how long a lane waits for the leader to confirm its loss. It covers an election.
const lanesPassedTimeout = 5 * time.Second

// opPassed asks whether the log start has passed every lane of a partition.
var opPassed = admin.Op[passedRequest, passedResponse]{Name: "lanes-passed", Place: admin.Leader}

type passedRequest struct {
	Deletion *cache.Deletion `json:"deletion,omitempty"`
}

type passedResponse struct {
	Passed bool `json:"lanes_passed,omitempty"`
}

// LaneLost is the LaneLost of a [cache.Config]. The daemons' knowledge of the deleted records decides, and without it the progress of the
// client's group.
func (svc *Service) LaneLost(ctx context.Context, d *cache.Deletion) bool {
	searches := []fetch.Search{d.Search}
	known := svc.cfg.Cursors.Known(searches)
	for _, next := range fetches.Search(ctx, svc.node.Peers(), searches) {
		known = append(known, next...)
	}
	for _, next := range known {
		if next.Epoch == d.Epoch && (next.Found || next.Offset >= d.LogStart) {
			return next.Offset < d.LogStart
		}
	}
	if passed := svc.lanesPassed(d); !passed || !svc.node.Clustered() {
		return passed
	}
	// This daemon may lack the newest commits. Without a leader the lane goes on at the log start, which skips no record that Kafka has.
	ctx, cancel := context.WithTimeout(ctx, lanesPassedTimeout)
	defer cancel()
	r, _ := opPassed.AtLeader(ctx, svc.cfg.Admin, passedRequest{d}) // a leader before v0.4.0 refuses the request
	return r.Passed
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
func (svc *Service) lanesPassed(d *cache.Deletion) (passed bool) {
	svc.node.Loop().ReadImage(func(st *image.State) {
		reached, ok := st.LanesReached(image.Client(d.Client), d.Log.Topic, d.Log.TopicID, d.Log.Partition, d.Cursors[0].Slots)
		passed = ok && reached+1 < d.LogStart // some clients commit the offset of their last processed record
	})
	return passed
}
