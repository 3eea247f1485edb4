package twin

import (
	"sync"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	groupevent "github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// modelGroups is the replicated state of the readers' groups.
type modelGroups struct {
	mu        sync.Mutex
	state     *image.State
	committed sync.Map // the names of those with read_committed
}

func (g *modelGroups) read(f func(*image.State)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f(g.state)
}

// apply passes a record through its byte form, and then its group, as the Raft log and a snapshot do.
func (d *modelDaemons) apply(r image.Record) {
	d.groups.read(func(st *image.State) {
		decodeAndApply := func(b []byte) {
			if decoded, err := image.DecodeRecord(b); assert.NoError(d.t, err) {
				st.Apply(decoded)
			}
		}
		decodeAndApply(image.AppendRecord(nil, r))
		var values [][]byte
		st.TakeDirty(func(_ image.Key, value image.Record) { values = append(values, image.AppendRecord(nil, value)) })
		for _, b := range values {
			decodeAndApply(b)
		}
		st.TakeDirty(func(image.Key, image.Record) {})
	})
}

// lead lets a daemon advance offsets.
func (d *modelDaemons) lead(n *modelDaemon) {
	n.advancer = &coordinator.Advancer{
		Views: d.image, Read: d.groups.read, MayCompact: n.source.MayCompact, Now: time.Now, LookUp: n.cursors.LookUp,
		Ready: func() bool { return true },
		LeaderEpoch: func(log fetch.Log) int32 {
			_, epoch := n.source.Leader(log)
			return epoch
		},
		ReadsCommitted: func(group, _ string) bool {
			_, committed := d.groups.committed.Load(group)
			return committed
		},
		Propose: func(records []*image.OffsetRest) {
			go func() {
				travel(n.ctx, -6)
				for _, r := range records {
					d.apply(r)
				}
			}()
		},
	}
	n.cursors.Add(n.advancer.Round, coordinator.AdvanceRounds)
}

func (d *modelDaemons) commit(c client, group string, offsets map[int32]position) {
	if c.committed {
		d.groups.committed.Store(group, nil)
	}
	topic := image.OffsetTopic{Name: c.view, ID: d.image().Named(c.view).ID}
	for p, at := range offsets {
		topic.Partitions = append(topic.Partitions, image.OffsetPartition{Partition: p, Offset: at.offset, LeaderEpoch: at.epoch})
	}
	d.apply(&image.GroupMeta{Group: group, Sequence: 1, ProtocolType: "consumer"}) // it once had members, and so gets first offsets
	d.apply(&image.OffsetCommit{Group: group, Precondition: image.Precondition{Simple: true}, ExpireTime: -1, Topics: []image.OffsetTopic{topic}})
}

func (d *modelDaemons) committed(c client, group string, partitions []int32) map[int32]position {
	leader, id := d.nodes[0].Load(), d.image().Named(c.view).ID
	request := groupevent.FetchGroup{Group: group, All: partitions == nil, Topics: []image.PartitionSet{{Topic: c.view, Partitions: partitions}}}
	verified := leader.advancer.Verify(leader.ctx, []groupevent.FetchGroup{request}, image.Client{})
	topic := groupevent.FetchedTopic{Topic: c.view}
	d.groups.read(func(st *image.State) {
		st.Group(group).PlainOffsets(c.view, id).Each(func(p int32, o image.Offset) {
			topic.Partitions = append(topic.Partitions, groupevent.FetchedPartition{Partition: p, Offset: o.Offset, LeaderEpoch: o.Epoch})
		})
		result := groupevent.FetchResult{Groups: []groupevent.FetchedGroup{{Group: group, Topics: []groupevent.FetchedTopic{topic}}}}
		verified.Rewrite(st, result, image.Client{})
	})
	offsets := map[int32]position{}
	for _, p := range topic.Partitions {
		if p.Offset >= 0 {
			offsets[p.Partition] = position{p.Offset, p.LeaderEpoch}
		}
	}
	return offsets
}
