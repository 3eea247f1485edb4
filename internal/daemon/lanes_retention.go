package daemon

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/raftstore"
)

// lanesPassedTimeout is how long a lane waits for the leader to confirm its loss. It covers an election.
const lanesPassedTimeout = 5 * time.Second

// laneLost is the LaneLost of a [cache.Config]. The daemons' knowledge of the deleted records decides, and without it the progress of the
// client's group.
func (p *process) laneLost(ctx context.Context, d *cache.Deletion) bool {
	searches := []fetch.Search{d.Search}
	known := p.cursors.Known(searches)
	for _, next := range p.searchPeers(ctx, searches) {
		known = append(known, next...)
	}
	for _, next := range known {
		if next.Epoch == d.Epoch && (next.Found || next.Offset >= d.LogStart) {
			return next.Offset < d.LogStart
		}
	}
	if passed := p.lanesPassed(d); !passed || !p.cfg.clustered() {
		return passed
	}
	// This daemon may lack the newest commits. Without a leader the lane goes on at the log start, which skips no record that Kafka has.
	ctx, cancel := context.WithTimeout(ctx, lanesPassedTimeout)
	defer cancel()
	return p.admin.LanesPassed(ctx, d)
}

// lanesPassedAtLeader is the Passed of an admin.Server.
func (p *process) lanesPassedAtLeader(d *cache.Deletion) (bool, error) {
	if !p.leads.Load() {
		return false, raftstore.ErrNotLeader
	}
	return p.lanesPassed(d), nil
}

// lanesPassed reports whether the log start has passed every lane of a client's group, by the commits that this daemon has applied.
func (p *process) lanesPassed(d *cache.Deletion) (passed bool) {
	p.loop.Load().ReadImage(func(st *image.State) {
		reached, ok := st.LanesReached(image.Client(d.Client), d.Log.Topic, d.Log.TopicID, d.Log.Partition, d.Cursors[0].Slots)
		passed = ok && reached+1 < d.LogStart // some clients commit the offset of their last processed record
	})
	return passed
}
