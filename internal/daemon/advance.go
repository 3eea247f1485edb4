package daemon

import (
	"context"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/internal/view/advance"
)

// advanceOffsets lets the lag of groups that read views reach 0, while this daemon leads.
func (p *process) advanceOffsets() {
	advance.New(advance.Config{
		Views:   p.directory.Views,
		Offsets: p.viewOffsets,
		Source:  p.source,
		Refresh: func(ctx context.Context, topics []string) error { return p.directory.RefreshTopics(ctx, topics, nil) },
		Cached:  p.cache.Cached,
		Search:  p.cache.Search,
		Peers:   func(context.Context, []advance.Place) [][]cache.Seen { return nil },
		Move:    p.moveOffsets,
	}).Run(p.ctx)
}

// viewOffsets returns the committed offsets in views; nil if this daemon may not change them.
func (p *process) viewOffsets(views []view.View) []advance.Stored {
	if !p.leads.Load() || !p.allKnowSummaries() {
		return nil
	}
	topics := make([]coordinator.Topic, len(views))
	for i := range views {
		topics[i] = coordinator.Topic{Name: views[i].Name, ID: views[i].ID, Partitions: views[i].Size()}
	}
	var all []advance.Stored
	for _, o := range p.loop.Load().OffsetsOf(topics) {
		at := advance.Place{View: o.Topic, ID: o.ID, Partition: o.Partition, Offset: o.Offset}
		all = append(all, advance.Stored{Committed: advance.Committed{Group: o.Group, Place: at}, Epoch: o.Epoch, Origin: o.Origin})
	}
	return all
}

// moveOffsets proposes the records that replace committed offsets.
func (p *process) moveOffsets(moves []advance.Move) { p.loop.Load().Advance(advanceRecords(moves)) }

// advanceRecords makes one record for each group. It names views by the ids that they had when the moves were computed: one that was updated
// meanwhile has other records behind the same offset.
func advanceRecords(moves []advance.Move) (records []*image.OffsetRest) {
	byGroup := map[string]*image.OffsetRest{}
	for _, m := range moves {
		r := byGroup[m.Group]
		if r == nil {
			r = &image.OffsetRest{Group: m.Group, Set: true}
			byGroup[m.Group], records = r, append(records, r)
		}
		if n := len(r.Topics); n == 0 || r.Topics[n-1].Name != m.View || r.Topics[n-1].ID != m.ID {
			r.Topics = append(r.Topics, image.RestedTopic{Name: m.View, ID: m.ID})
		}
		t := &r.Topics[len(r.Topics)-1]
		t.Partitions = append(t.Partitions, image.RestedPartition{Partition: m.Partition, From: m.Offset, To: m.To, LeaderEpoch: m.Epoch})
	}
	return records
}
