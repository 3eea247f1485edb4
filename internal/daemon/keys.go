package daemon

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/raftstore"
)

var _ gateway.KeyAdmin = laneSwitch{}

func refuseKeys(code image.Code, format string, args ...any) error {
	return &laneconfig.KeyError{Code: int16(code), Message: fmt.Sprintf(format, args...)}
}

// canPark refuses a cluster with an older daemon, and a group whose home is Kafka.
func (p *process) canPark(group string) error {
	if outdated := p.membersWithout(featureParks); outdated != nil {
		return refuseKeys(image.UnsupportedVersion, "parked keys need every daemon of the cluster to know them: upgrade or remove %s first", strings.Join(outdated, " and "))
	}
	if (routes{p}).Route(group).Kafka {
		return refuseKeys(image.GroupIDNotFound, "the group's home is Kafka, which parks no keys; groups describe says why")
	}
	return nil
}

// canChange makes the checks that an older leader would omit. Otherwise they are the leader's: a follower learns of a takeover later
// than the command that waits for it.
func (p *process) canChange(group string, op laneconfig.KeyOp) error {
	outdated := p.membersWithout(featurePositions)
	switch {
	case outdated == nil:
		return nil
	case op != laneconfig.Take:
		return p.canPark(group)
	}
	return refuseKeys(image.UnsupportedVersion, "the daemons do not have the group, and cannot take it from Kafka: upgrade or remove %s first", strings.Join(outdated, " and "))
}

// ListKeys implements gateway.KeyAdmin.
func (s laneSwitch) ListKeys(ctx context.Context, group string) (laneconfig.Keys, error) {
	list, err := s.p.ParkedKeys(ctx, group)
	if errors.Is(err, httpapi.ErrUnavailable) && s.p.cfg.clustered() {
		err = s.askLeader(ctx, httpapi.GroupPath(group)+"/keys", &list)
	}
	if !errors.Is(err, httpapi.ErrNotFound) && !errors.Is(err, laneconfig.ErrBehind) {
		return list, err
	}
	if err := s.p.canPark(group); err != nil {
		return list, err
	}
	return list, refuseKeys(image.GroupIDNotFound, "there is no group %.250s", group)
}

// FindKey implements gateway.KeyAdmin, from this node's replica.
func (s laneSwitch) FindKey(ctx context.Context, group string, q laneconfig.KeyQuery) ([]laneconfig.PartitionSlots, error) {
	id, partitions, err := s.p.topic(ctx, q.Topic)
	switch {
	case errors.Is(err, httpapi.ErrNotFound):
		return nil, refuseKeys(image.InvalidConfig, "%v", err)
	case err != nil:
		return nil, err
	case q.Number == nil:
		return s.p.searchKey(ctx, group, &q, id, partitions)
	}
	tables, _ := s.p.loop.Load().LaneTables()
	if l, ok := tables.ByID(id).Lane(*q.Number); ok {
		return []laneconfig.PartitionSlots{{Partition: l.Partition, Lo: l.Range.Lo, Hi: l.Range.Hi}}, nil
	}
	if *q.Number < 0 || *q.Number >= partitions {
		return nil, refuseKeys(image.InvalidConfig, "%d is neither a partition nor a lane of %s", *q.Number, q.Topic)
	}
	return []laneconfig.PartitionSlots{{Partition: *q.Number, Hi: math.MaxUint32}}, nil
}

// searchKey also looks at the committed offset of the key's own slot, which other parked keys may be far behind.
func (p *process) searchKey(ctx context.Context, group string, q *laneconfig.KeyQuery, id image.TopicID, partitions int32) (places []laneconfig.PartitionSlots, err error) {
	key := append([]byte{}, q.Key...) // the empty key is not the null key
	committed := make(map[int32]int64)
	p.loop.Load().ReadImage(func(st *image.State) {
		im := st.Group(group)
		for partition := int32(0); im != nil && partition < partitions; partition++ {
			if offset, ok := slotOffset(im, q.Topic, id, partition, keyrange.Slot(key, 0)); ok {
				committed[partition] = offset
			}
		}
	})
	found, err := p.keys.Find(ctx, time.Now(), p.source, p.watch, q.Topic, key, committed)
	if err != nil {
		return nil, refuseKeys(image.InvalidConfig, "the key was not found in %s: %v", q.Topic, err)
	}
	for _, f := range found {
		places = append(places, laneconfig.PartitionSlots{Partition: f.Partition, Hi: math.MaxUint32})
	}
	return places, nil
}

// ChangeKey implements gateway.KeyAdmin.
func (s laneSwitch) ChangeKey(ctx context.Context, group, user string, c laneconfig.KeyChange) error {
	if err := s.p.canChange(group, c.Op); err != nil {
		return err
	}
	if s.p.cfg.clustered() {
		return s.p.admin.ChangeKey(ctx, group, user, c)
	}
	return s.p.storeKeyChange(ctx, group, user, c)
}

var parkOps = map[laneconfig.KeyOp]image.ParkOp{
	laneconfig.Park: image.OpPark, laneconfig.Retry: image.OpRetry, laneconfig.Skip: image.OpSkip, laneconfig.Deliver: image.OpDeliver,
}

// storeKeyChange runs on the leader.
func (p *process) storeKeyChange(ctx context.Context, group, user string, c laneconfig.KeyChange) error {
	loop := p.loop.Load()
	if loop == nil {
		return raftstore.ErrNotLeader
	}
	if c.Op == laneconfig.Take {
		return incident{p, loop, group}.take(ctx)
	}
	if err := p.canPark(group); err != nil {
		return err
	}
	change := event.ChangePark{
		Op: parkOps[c.Op], Group: group, Topic: c.Topic, ID: c.TopicID, Partition: c.Partition, Slot: c.Slot, Offset: -1, From: c.From, To: c.To, User: user,
		For: time.Duration(c.Millis) * time.Millisecond,
	}
	if c.Offset != nil {
		change.Offset = *c.Offset
	}
	store := loop.ChangePark
	if change.Op == image.OpPark {
		store = incident{p, loop, group}.park
	}
	switch result, err := store(ctx, change); {
	case err != nil || result.Code == image.None:
		return asNotLeader(err)
	case result.Code == image.InvalidRequest && isStored(loop, &change):
		return nil
	case result.Message != "":
		return refuseKeys(result.Code, "%s", result.Message)
	default:
		return fmt.Errorf("the coordinator responded with %s", result.Code)
	}
}

// isStored reports whether the image has the result of a change. A request is resent if the leader is lost before it responds.
func isStored(loop *coordinator.Loop, c *event.ChangePark) (stored bool) {
	loop.ReadImage(func(st *image.State) {
		im, id := st.Group(c.Group), st.PresentID(c.Topic, c.ID)
		if im == nil {
			return
		}
		_, park := im.ParkAt(&image.ParkChange{Topic: c.Topic, ID: id, Partition: c.Partition, Slot: c.Slot})
		offset, committed := slotOffset(im, c.Topic, id, c.Partition, c.Slot)
		switch {
		case c.Topic == "":
			stored = !im.HasParks()
		case c.Op == image.OpPark:
			stored = park != nil
		default:
			stored = committed && park == nil && offset >= c.To
		}
	})
	return stored
}

func slotOffset(im *image.Group, topic string, id image.TopicID, partition int32, slot uint32) (offset int64, committed bool) {
	at, committed := im.Committed(topic, id, partition)
	if p, _ := im.ParkAt(&image.ParkChange{Topic: topic, ID: id, Partition: partition}); p != nil {
		return max(at.Offset, p.Frontier.At(slot).Offset), committed
	}
	return at.Offset, committed
}
