package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// laneLost is the LaneLost of a [cache.Config]. The daemons' knowledge of the deleted records decides, and without it the progress of the
// client's group.
func (p *process) laneLost(ctx context.Context, d *cache.Deletion) bool {
	searches := []fetch.Search{d.Search}
	known := p.cursors.Known(searches)
	if p.cfg.clustered() {
		for _, next := range p.searchPeers(ctx, searches) {
			known = append(known, next...)
		}
	}
	for _, next := range known {
		if next.Epoch == d.Epoch && (next.Found || next.Offset >= d.LogStart) {
			return next.Offset < d.LogStart
		}
	}
	passed := false
	p.loop.Load().ReadImage(func(st *image.State) {
		reached, ok := st.LanesReached(image.Client(d.Client), d.Log.Topic, d.Log.TopicID, d.Log.Partition, d.Cursors[0].Slots)
		passed = ok && reached+1 < d.LogStart // some clients commit the offset of their last processed record
	})
	return passed
}
