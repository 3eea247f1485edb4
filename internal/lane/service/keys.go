package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/raftstore"
)

// opKeyChange parks, retries or skips a key.
var opKeyChange = admin.Op[keyRequest, keyResponse]{Name: "key-change", Place: admin.Leader}

type keyRequest struct {
	Change *keyChange `json:"key_change,omitempty"`
}

type keyChange struct {
	Group string `json:"group"`
	User  string `json:"user"`
	laneconfig.KeyChange
}

type keyResponse struct {
	Refusal *laneconfig.KeyError `json:"key_error,omitempty"`
}

func refuseKeys(code image.Code, format string, args ...any) error {
	return &laneconfig.KeyError{Code: int16(code), Message: fmt.Sprintf(format, args...)}
}

// canPark refuses a group whose home is Kafka.
func (svc *Service) canPark(group string) error {
	if svc.cfg.Homes.StoredRoute(group).Kafka {
		return refuseKeys(image.GroupIDNotFound, "the group runs on Kafka, which parks no keys; groups describe says why")
	}
	return nil
}

// ListKeys implements gateway.LaneAdmin.
func (svc *Service) ListKeys(ctx context.Context, group string) (laneconfig.Keys, error) {
	list, err := svc.cfg.Reports.ParkedKeys(ctx, group)
	if errors.Is(err, httpapi.ErrUnavailable) && svc.node.Clustered() {
		err = svc.askLeader(ctx, httpapi.GroupPath(group)+"/keys", &list)
	}
	if !errors.Is(err, httpapi.ErrNotFound) {
		return list, err
	}
	if err := svc.canPark(group); err != nil {
		return list, err
	}
	return list, refuseKeys(image.GroupIDNotFound, "there is no group %.250s", group)
}

// FindKey implements gateway.LaneAdmin, from this node's replica.
func (svc *Service) FindKey(ctx context.Context, group string, q laneconfig.KeyQuery) ([]laneconfig.PartitionSlots, error) {
	id, partitions, err := svc.LookUpTopic(ctx, q.Topic)
	switch {
	case errors.Is(err, httpapi.ErrNotFound):
		return nil, refuseKeys(image.InvalidConfig, "%v", err)
	case err != nil:
		return nil, err
	case q.Number == nil:
		return svc.searchKey(ctx, group, &q, id, partitions)
	}
	tables, _ := svc.node.Loop().LaneTables()
	if l, ok := tables.ByID(id).Lane(*q.Number); ok {
		return []laneconfig.PartitionSlots{{Partition: l.Partition, Lo: l.Range.Lo, Hi: l.Range.Hi}}, nil
	}
	if *q.Number < 0 || *q.Number >= partitions {
		return nil, refuseKeys(image.InvalidConfig, "%d is neither a partition nor a lane of %s", *q.Number, q.Topic)
	}
	return []laneconfig.PartitionSlots{{Partition: *q.Number, Hi: math.MaxUint32}}, nil
}

// LookupTimeout bounds each lookup for a key, at a fast broker.
const LookupTimeout = 3 * time.Second

// LookUpTopic returns the id and the partition count of a topic, refreshed from Kafka if possible.
func (svc *Service) LookUpTopic(ctx context.Context, name string) (id image.TopicID, partitions int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(LookupTimeout))
	defer cancel()
	refreshErr := svc.cfg.Directory.RefreshTopics(ctx, []string{name}, nil)
	id, partitions, ok := svc.cfg.Directory.LookupName(name)
	switch {
	case ok:
		return id, partitions, nil
	case refreshErr != nil:
		return id, 0, fmt.Errorf("the topic is %w: %w", httpapi.ErrUnavailable, refreshErr)
	default:
		return id, 0, fmt.Errorf("%w topic %s", httpapi.ErrNotFound, name)
	}
}

// LocateKey finds the partitions whose records have a key, or under a rule by a header that value. committed has a group's offsets, by partition.
func (svc *Service) LocateKey(ctx context.Context, topic string, rule order.Rule, key []byte, committed map[int32]int64) ([]source.KeyRecord, error) {
	return svc.keys.Find(ctx, time.Now(), svc.cfg.Source, svc.cfg.Watch, topic, rule, key, committed)
}

// searchKey also looks at the committed offset of the key's own slot, which other parked keys may be far behind.
func (svc *Service) searchKey(ctx context.Context, group string, q *laneconfig.KeyQuery, id image.TopicID, partitions int32) (places []laneconfig.PartitionSlots, err error) {
	key := append([]byte{}, q.Key...) // the empty key is not the null key
	committed := make(map[int32]int64)
	svc.node.Loop().ReadImage(func(st *image.State) {
		im := st.Group(group)
		for partition := int32(0); im != nil && partition < partitions; partition++ {
			if offset, ok := slotOffset(im, q.Topic, id, partition, q.Order.Slot(key, 0)); ok {
				committed[partition] = offset
			}
		}
	})
	found, err := svc.LocateKey(ctx, q.Topic, q.Order, key, committed)
	if err != nil {
		return nil, refuseKeys(image.InvalidConfig, "the key was not found in %s: %v", q.Topic, err)
	}
	for _, f := range found {
		places = append(places, laneconfig.PartitionSlots{Partition: f.Partition, Hi: math.MaxUint32})
	}
	return places, nil
}

// ChangeKey implements gateway.LaneAdmin.
func (svc *Service) ChangeKey(ctx context.Context, group, user string, c laneconfig.KeyChange) error {
	if c.NoRetry && svc.node.ClusterVersion() < version.V2 { // an older leader would drop the field, and report success
		return refuseKeys(image.InvalidRequest, "%s", lane.OptionTooEarly)
	}
	r, err := opKeyChange.AtLeader(ctx, svc.cfg.Admin, keyRequest{&keyChange{group, user, c}})
	if r.Refusal != nil {
		return r.Refusal
	}
	return err
}

func (svc *Service) serveKeyChange(ctx context.Context, req keyRequest) (r keyResponse, err error) {
	if req.Change == nil {
		return r, admin.ErrMalformed
	}
	if req.Change.Op == laneconfig.Park || req.Change.Op == laneconfig.Skip { // a command of v0.5.0 knows no other rule
		req.Change.OrderBy = cmp.Or(req.Change.OrderBy, order.Default.OrderBy())
	}
	err = svc.storeKeyChange(ctx, req.Change.Group, req.Change.User, req.Change.KeyChange)
	r.Refusal, _ = errors.AsType[*laneconfig.KeyError](err)
	return r, err
}

var parkOps = map[laneconfig.KeyOp]image.ParkOp{
	laneconfig.Park: image.OpPark, laneconfig.Retry: image.OpRetry, laneconfig.Skip: image.OpSkip, laneconfig.Deliver: image.OpDeliver,
}

// storeKeyChange runs on the leader.
func (svc *Service) storeKeyChange(ctx context.Context, group, user string, c laneconfig.KeyChange) error {
	loop := svc.node.Loop()
	if loop == nil {
		return raftstore.ErrNotLeader
	}
	if c.Op == laneconfig.Take {
		return incident{svc, loop, group}.take(ctx)
	}
	if err := svc.canPark(group); err != nil {
		return err
	}
	change := event.ChangePark{
		Op: parkOps[c.Op], Group: group, Topic: c.Topic, ID: c.TopicID, Partition: c.Partition, Slot: c.Slot, Offset: -1, From: c.From, To: c.To, User: user,
		OrderBy: c.OrderBy, For: time.Duration(c.Millis) * time.Millisecond, NoRetry: c.NoRetry,
	}
	if c.Offset != nil {
		change.Offset = *c.Offset
	}
	store := loop.ChangePark
	if change.Op == image.OpPark {
		store = incident{svc, loop, group}.park
	}
	switch result, err := store(ctx, change); {
	case err != nil || result.Code == image.None:
		return coordinator.AsNotLeader(err)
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
			stored = park != nil && (!c.NoRetry || park.Attempts.Stage == lane.Manual)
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
