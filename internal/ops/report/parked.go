package report

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

// parkedTimeout bounds the count of parked records. It is below a gateway's wait for the leader, so a slow Kafka costs only the counts.
const parkedTimeout = 5 * time.Second

// ParkedKeys implements httpapi.Source. It costs Kafka nothing unless a key is parked.
func (rep *Reporter) ParkedKeys(ctx context.Context, group string) (laneconfig.Keys, error) {
	d, ok, err := rep.describe(ctx, group)
	switch {
	case err != nil:
		return laneconfig.Keys{}, err
	case !ok || rep.parts.Homes.StoredRoute(group).Kafka:
		return laneconfig.Keys{}, fmt.Errorf("%w group %s on the daemon", httpapi.ErrNotFound, group)
	}
	list := laneconfig.Keys{Group: group, Topics: topicsOf(&d), Keys: []laneconfig.ParkedKey{}, Order: orderOf(&d), ParksLeft: make(map[string]int)}
	rep.node.Loop().ReadImage(func(st *image.State) {
		im := st.Group(group)
		list.Spread, list.Uneven = im.Spread(), unevenPartitions(st, im)
		for i := 0; im != nil && i < len(im.Members); i++ { // members that keep crashing seldom have an assignment
			list.Topics = append(list.Topics, im.TopicsOf(i)...)
		}
		for _, s := range d.Parked {
			if t := st.LaneTable(s.Topic); t != nil {
				list.ParksLeft[s.Topic] = t.ParksLeft()
			}
		}
	})
	list.Topics = slices.Compact(slices.Sorted(slices.Values(append(list.Topics, rep.node.Loop().Home(group).Spec.Topics...))))
	if len(d.Parked) > 0 {
		ctx, cancel := context.WithTimeout(ctx, parkedTimeout)
		defer cancel()
		list.Keys = rep.parkedJSON(group, d.Parked, new(rep.measure(ctx, &d, nil)))
		rep.node.Loop().ReadImage(func(st *image.State) { list.ResumesAfter = st.LaneTrust(group).ResumesAfter })
	}
	return list, nil
}

// unevenPartitions lists the partitions of a group, which may be nil, whose keys are at different offsets.
func unevenPartitions(st *image.State, im *image.Group) (uneven []laneconfig.UnevenPartition) {
	if im == nil || im.Ranges == nil {
		return nil
	}
	for _, p := range im.Ranges.Partitions {
		if spread := p.Spread(); spread > 0 && (p.ID == st.PresentID(p.Topic, image.TopicID{}) || !st.Topic(p.Topic).Exists()) {
			uneven = append(uneven, laneconfig.UnevenPartition{
				Topic: p.Topic, Partition: p.Partition,
				Lowest: p.UnparkedFrontier().LowWatermark().Offset, Highest: p.Frontier.LowWatermark().Offset + spread,
			})
		}
	}
	return uneven
}

// ParkedGroups implements httpapi.Source.
func (rep *Reporter) ParkedGroups(ctx context.Context) (laneconfig.ParkedGroups, error) {
	loop := rep.node.Loop()
	if loop == nil {
		return laneconfig.ParkedGroups{}, fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	keys := make(map[string]int)
	err := loop.ReadGroups(ctx, func(_ *image.State, im *image.Group) {
		if im.HasParks() && !rep.parts.Homes.StoredRoute(im.Name).Kafka {
			keys[im.Name] = len(im.Parked())
		}
	})
	if err != nil {
		return laneconfig.ParkedGroups{}, unavailable(err)
	}
	return laneconfig.ParkedGroups{Keys: keys}, nil
}

func (rep *Reporter) parkedJSON(group string, slots []image.ParkedSlot, measured *lag.GroupLag) (keys []laneconfig.ParkedKey) {
	for _, s := range slots {
		k := laneconfig.ParkedKey{
			Topic: s.Topic, Partition: s.Partition, Slot: s.Slot, SlotHex: fmt.Sprintf("%08x", s.Slot), Cause: s.Cause.String(),
			Since: time.UnixMilli(s.Since).UTC(), Revoking: s.Revoking, Committed: s.Committed, Offset: -1, BadOffset: s.Offset,
			Repeats: s.Ahead - s.Committed, LostRecords: s.Lost, Delivering: time.Now().UnixMilli() < s.DeliverUntil,
		}
		if s.FirstKnown {
			k.FirstOffset = &s.First
		}
		t := measured.Topic(s.Topic)
		if waiting := t.ParkedAt(s.Partition, s.Slot); waiting != nil && waiting.Err == nil {
			addWaiting(&k, waiting, rep.retentionOf(t), measured.Time)
		}
		keys = append(keys, k)
	}
	rep.addRetries(group, slots, keys)
	return keys
}

func (rep *Reporter) retentionOf(t *lag.TopicLag) source.Retention {
	return rep.parts.Source.Retention(rep.cfg.Directory().RealLog(endOf(t.Name, t.ID, 0)))
}

func addWaiting(k *laneconfig.ParkedKey, waiting *lag.ParkedLag, retention source.Retention, now time.Time) {
	k.Offset = waiting.First
	k.WaitingRecords, k.Estimated = new(waiting.Records()), waiting.Estimated
	k.ReadUncommitted = waiting.Uncommitted
	if age, ok := waiting.Age(now); ok && waiting.Records() > 0 && retention.Time > 0 {
		k.RetentionSeconds = seconds(max(0, retention.Time-age))
	}
	switch {
	case !retention.Known:
		k.RetentionNote = "not known yet, or the daemon's user lacks DESCRIBE_CONFIGS on the topic"
	case retention.Compacts:
		k.RetentionNote = "compaction can remove all but the key's last record at any time"
	case retention.BySize:
		k.RetentionNote = "retention.bytes can delete records at any time"
	case retention.Time == 0:
		k.RetentionNote = "unlimited"
	}
}

// excludeParked makes the lag in offsets count from the slowest key that is not parked.
func excludeParked(g *httpapi.Group, measured *lag.GroupLag) {
	lagOf := func(topic string, partition int32, whole *int64) *int64 {
		p := measured.Topic(topic).Partition(partition)
		parked := slices.ContainsFunc(g.Parked, func(k laneconfig.ParkedKey) bool { return k.Topic == topic && k.Partition == partition })
		if whole == nil || !parked || p == nil || p.Err != nil {
			return whole
		}
		return new(max(0, p.End-p.From))
	}
	for i := range g.Offsets {
		if o := &g.Offsets[i]; o.Lag != nil {
			unparked := lagOf(o.Topic, o.Partition, o.Lag)
			g.Lag += *unparked - *o.Lag
			o.Lag = unparked
		}
	}
	for i := 0; g.Shared != nil && i < len(g.Shared.Partitions); i++ {
		p := &g.Shared.Partitions[i]
		p.Lag = lagOf(p.Topic, p.Partition, p.Lag)
	}
}
