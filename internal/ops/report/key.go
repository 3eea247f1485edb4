package report

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	laneservice "github.com/coordinatord/coordinatord/internal/lane/service"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Key implements httpapi.Source.
func (rep *Reporter) Key(ctx context.Context, q httpapi.KeyQuery) (httpapi.Key, error) {
	ctx, stop := context.WithTimeout(ctx, describeTimeout)
	defer stop()
	d, ok, err := rep.describe(ctx, q.Group)
	switch {
	case err != nil:
		return httpapi.Key{}, err
	case !ok:
		return httpapi.Key{}, fmt.Errorf("%w group %s", httpapi.ErrNotFound, q.Group)
	}
	rule := orderOf(&d)
	if rule.By == order.None {
		return httpapi.Key{}, fmt.Errorf("%w owner of a key: group %s has --order-by none, so each key's records go to all its members", httpapi.ErrNotFound, q.Group)
	}
	began := time.Now()
	id, partitions, err := rep.parts.Lanes.LookUpTopic(ctx, q.Topic)
	if err != nil {
		return httpapi.Key{}, err
	}
	k := httpapi.Key{Group: q.Group, Topic: q.Topic, Partition: q.Partition, PartitionBy: "given", Frontier: -1, Shared: d.Shared != nil, Header: rule.Header}
	k.Slot = rule.Slot(q.Key, 0)
	k.SlotHex = fmt.Sprintf("%08x", k.Slot)
	tables, _ := rep.node.Loop().LaneTables()
	switch l, isLane := tables.ByID(id).Lane(q.Partition); {
	case isLane && !l.Range.Has(k.Slot):
		return httpapi.Key{}, fmt.Errorf("%w such key in lane %d, which has other keys of partition %d", httpapi.ErrNotFound, q.Partition, l.Partition)
	case isLane: // the number that its consumer logs as the partition
		k.Partition = l.Partition
	case q.Partition >= 0:
	case rule.By == order.Header: // no partitioner knows the header
		k.Partition, k.PartitionBy = 0, "records"
		if partitions > 1 {
			rep.findPartition(ctx, &k, q.Key, &d)
		}
		if k.NotFound != "" {
			return httpapi.Key{}, fmt.Errorf("%w record with that value of the header %s (%s); name its partition", httpapi.ErrNotFound, rule.Header, k.NotFound)
		}
	default:
		k.Partition, k.PartitionBy = kafka.JavaPartition(q.Key, partitions), "murmur2"
		if v := rep.cfg.Directory().Views().Named(q.Topic); v != nil {
			k.Partition = v.PartitionFor(kafka.JavaPartition(q.Key, v.RealPartitions()), q.Key, 0)
		}
		if partitions > 1 {
			rep.findPartition(ctx, &k, q.Key, &d)
		}
	}
	if k.Partition >= partitions {
		return httpapi.Key{}, fmt.Errorf("%w partition %d of topic %s, which has %d", httpapi.ErrNotFound, k.Partition, q.Topic, partitions)
	}
	if d.Shared != nil {
		findSlot(&k, d.Shared, id)
	} else {
		findOwner(&k, &d)
		if err := rep.findResumption(ctx, &k, id); err != nil {
			return httpapi.Key{}, err
		}
	}
	for _, s := range d.Parked {
		if s.Topic != k.Topic || s.Partition != k.Partition || s.Slot != k.Slot {
			continue
		}
		k.Parked = true
		if d.Shared == nil { // a group without members has no ranges that would show it
			k.Frontier, k.Range.Offset, k.Range.Reason = s.Committed, s.Committed, "its key is parked"
		}
	}
	ctx, cancel := context.WithTimeout(ctx, rep.cfg.Directory().Patience(laneservice.LookupTimeout))
	defer cancel()
	if b := rep.parts.Watch.Bounds(ctx, rep.cfg.Directory().RealLog(endOf(q.Topic, id, k.Partition)), watch.Need{Since: began}); b.Code == 0 {
		k.LogEnd, k.Lag = known(b.High), offsetLag(b.High, k.Frontier)
	}
	return k, nil
}

// orderOf returns the rule by which the slots of a described group are meant.
func orderOf(d *coordinator.Description) (rule order.Rule) {
	if d.Lanes != nil {
		rule = d.Lanes.Order
	}
	return rule
}

// findPartition replaces the guess in k by the partition in which records have the key. Only topics that the group reads are searched:
// ACLs do not apply to HTTP, which must not reveal the keys of other topics.
func (rep *Reporter) findPartition(ctx context.Context, k *httpapi.Key, key []byte, d *coordinator.Description) {
	committed, reads := positionsIn(d, k.Topic)
	if !reads {
		k.NotFound = "the group does not read the topic"
		return
	}
	places, err := rep.parts.Lanes.LocateKey(ctx, k.Topic, orderOf(d), key, committed)
	if err != nil {
		k.NotFound = err.Error()
		return
	}
	if places[0].Partition != k.Partition {
		k.Partition, k.PartitionBy = places[0].Partition, "records"
	}
	k.FoundAt = known(places[0].Offset)
	for _, other := range places[1:] {
		k.AlsoIn = append(k.AlsoIn, other.Partition)
	}
}

// positionsIn returns a group's committed offsets in a topic, and whether it has offsets or assignments there.
func positionsIn(d *coordinator.Description, topic string) (committed map[int32]int64, reads bool) {
	committed = map[int32]int64{}
	for _, t := range d.Offsets {
		for _, o := range t.Partitions {
			if t.Topic == topic {
				committed[o.Partition], reads = o.Offset, true
			}
		}
	}
	for i := range d.Members {
		for _, a := range assignmentJSON(d, i) {
			reads = reads || a.Topic == topic
		}
	}
	if d.Shared != nil {
		reads = reads || slices.ContainsFunc(d.Shared.Partitions, func(p event.DescribedPartition) bool { return p.Topic == topic })
	}
	return committed, reads
}

// findSlot fills in the owner of the key's slot in a range group.
func findSlot(k *httpapi.Key, d *event.RangeDescription, id image.TopicID) {
	whole := keyrange.Whole()
	k.Range = httpapi.Range{Lo: whole.Lo, Hi: whole.Hi, State: string(event.RangeFree), Offset: -1, Reason: "the group has no offset of the partition yet"}
	var found *event.DescribedPartition
	for i := range d.Partitions {
		p := &d.Partitions[i]
		if p.Topic != k.Topic || p.Partition != k.Partition {
			continue
		}
		if p.ID == id || p.ID == (image.TopicID{}) && found == nil { // any other id belongs to an earlier topic of the same name
			found = p
		}
	}
	if found == nil {
		return
	}
	if len(found.Steps) > 0 {
		k.Frontier = found.Lowest(keyrange.Range{Lo: k.Slot, Hi: k.Slot})
	}
	for i := range found.Ranges {
		if found.Ranges[i].Range.Has(k.Slot) {
			k.Range = rangeJSON(found, &found.Ranges[i])
		}
	}
}

// findResumption fills in the offset at which the next member of a stopped group would begin the key. The partition's committed offset is
// that of its slowest key, which may be parked far behind.
func (rep *Reporter) findResumption(ctx context.Context, k *httpapi.Key, id image.TopicID) error {
	groups, err := rep.progress(ctx, k.Group)
	if len(groups) == 0 {
		return err
	}
	if offset, ok := groups[0].OffsetOf(k.Topic, id, k.Partition, k.Slot); ok {
		k.Frontier = offset
	}
	return nil
}

// findOwner fills in the owner of the key's partition in a classic group.
func findOwner(k *httpapi.Key, d *coordinator.Description) {
	whole := keyrange.Whole()
	k.Range = httpapi.Range{Lo: whole.Lo, Hi: whole.Hi, State: string(event.RangeFree), Offset: -1}
	for _, t := range d.Offsets {
		for _, o := range t.Partitions {
			if t.Topic == k.Topic && o.Partition == k.Partition {
				k.Frontier, k.Range.Offset = o.Offset, o.Offset
			}
		}
	}
	for i := range d.Members {
		for _, a := range assignmentJSON(d, i) {
			if a.Topic == k.Topic && slices.Contains(a.Partitions, k.Partition) {
				k.Range.State = string(event.RangeOwned)
				k.Range.MemberID = d.Members[i].MemberID
				k.Range.Plain = true
			}
		}
	}
}
