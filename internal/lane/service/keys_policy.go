package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane/deadletter"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// The leader skips a record that the retries have blamed in two steps: it copies the record, and once Kafka has acknowledged that, it asks
// the state machine to drop it. Nothing is stored in between, so after a crash or an election the record is copied again.

const (
	skipInterval = time.Second
	copyTimeout  = 30 * time.Second
	// copyPause follows a failure. A copy that has timed out may have been written.
	copyPause = 30 * time.Second
)

// dueSkip is a blamed record of a group.
type dueSkip struct {
	image.ParkedSlot
	copier deadletter.Copier
	gap    int64 // from a committed offset to the one at which the consumers resume
}

// skipKey names a parked key.
type skipKey struct {
	group, topic string
	partition    int32
	slot         uint32
}

func keyOfSlot(group string, s *image.ParkedSlot) skipKey {
	return skipKey{group, s.Topic, s.Partition, s.Slot}
}

// copyFailures has the last failure of each record that is due to be skipped.
type copyFailures struct {
	mu    sync.Mutex
	byKey map[skipKey]copyFailure
}

type copyFailure struct {
	text string
	at   time.Time
}

func (c *copyFailures) of(key skipKey) copyFailure {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byKey[key]
}

func (c *copyFailures) add(key skipKey, text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey = make(map[skipKey]copyFailure)
	}
	c.byKey[key] = copyFailure{text, time.Now()}
}

func (c *copyFailures) keepOnly(due []dueSkip) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byKey, func(key skipKey, _ copyFailure) bool {
		return !slices.ContainsFunc(due, func(s dueSkip) bool { return keyOfSlot(s.copier.Group, &s.ParkedSlot) == key })
	})
}

// CopyFailure returns why the blamed record of a parked key has not been copied; "" if no copy has failed.
func (svc *Service) CopyFailure(group string, s *image.ParkedSlot) string {
	return svc.copyFailures.of(keyOfSlot(group, s)).text
}

// RunSkips copies and skips blamed records while this daemon leads, until ctx ends.
func (svc *Service) RunSkips(ctx context.Context) {
	for await.Sleep(ctx, skipInterval) {
		due := svc.dueSkips()
		svc.copyFailures.keepOnly(due)
		tried := make(map[string]bool) // one skip may reach a group's limit, and the next record would be copied in vain
		for i := range due {
			s, group := &due[i], due[i].copier.Group
			key := keyOfSlot(group, &s.ParkedSlot)
			if tried[group] || time.Since(svc.copyFailures.of(key).at) < copyPause {
				continue
			}
			tried[group] = true
			if err := svc.skip(ctx, s); err != nil && ctx.Err() == nil {
				svc.copyFailures.add(key, err.Error())
				svc.cfg.Logger.Warn("a bad record was not skipped, and its key stays parked", zap.String("group", group), zap.String("topic", s.Topic),
					zap.Int32("partition", s.Partition), zap.Int64("offset", s.Attempts.Record), zap.Error(err))
			}
		}
	}
}

func (svc *Service) dueSkips() (due []dueSkip) {
	loop := svc.node.Loop()
	if loop == nil || !svc.node.Leads() {
		return nil
	}
	now := time.Now().UnixMilli()
	loop.ReadImage(func(st *image.State) {
		for im, policy := range st.RetryingGroups {
			for _, s := range im.Parked() {
				if outlook, _ := im.OutlookOf(&s, policy, now); outlook != image.SkipDue || s.Revoking {
					continue
				}
				d := dueSkip{ParkedSlot: s, copier: deadletter.Copier{Group: im.Name, Order: im.Order, To: policy.SkipTo}}
				if st.LaneTrust(im.Name).ResumesAfter {
					d.gap = 1
				}
				due = append(due, d)
			}
		}
	})
	return slices.DeleteFunc(due, func(s dueSkip) bool { return svc.canPark(s.copier.Group) != nil })
}

func (svc *Service) skip(ctx context.Context, s *dueSkip) error {
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(copyTimeout))
	defer cancel()
	s.copier.NewClient = svc.cfg.Directory.NewClusterClient
	record, err := svc.readBlamed(ctx, s)
	if err != nil {
		return fmt.Errorf("the daemon cannot read the record: %w", err)
	}
	copied, err := s.copier.Copy(ctx, s.Slot, func(yield func(*kgo.Record, error) bool) { yield(record, nil) })
	switch {
	case err != nil:
		return fmt.Errorf("the daemon's user cannot copy to %s%s: %w", s.copier.To, deadletter.Hint(err), err)
	case copied == 0:
		return errors.New("the log has another key at the record's offset")
	}
	result, err := svc.node.Loop().ChangePark(ctx, event.ChangePark{
		Op: image.OpSkip, Group: s.copier.Group, Topic: s.Topic, ID: s.ID, Partition: s.Partition, Slot: s.Slot,
		From: s.Attempts.From, To: s.Attempts.Record + 1 - s.gap, CopiedTo: s.copier.To,
		Stay: s.Offset > s.Attempts.Record, // the named record has yet to be tried
	})
	if err == nil && result.Code != image.None {
		err = fmt.Errorf("%s %s", result.Code, result.Message)
	}
	if err != nil {
		return fmt.Errorf("the record was copied, and may be copied again: %w", err)
	}
	return nil
}

// readBlamed reads one batch, past the cache. The cache has served that batch as part of a lane, so it is within the bounds on memory.
func (svc *Service) readBlamed(ctx context.Context, s *dueSkip) (*kgo.Record, error) {
	client, err := s.copier.NewClient()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	topic, offset := scan.Topic{Client: client, Name: s.Topic}, s.Attempts.Record
	for page, err := range topic.Fetch(func() int32 { return 1 }).Scan(ctx, fetch.Log{Topic: s.Topic, Partition: s.Partition}, offset, offset+1, scan.ReadUncommitted) {
		if err != nil {
			return nil, err
		}
		records, err := page.Records()
		if err != nil {
			return nil, err
		}
		if metadata, err := topic.Metadata(ctx); err == nil && metadata.TopicID == s.ID && len(records) > 0 && !records[0].Attrs.IsControl() {
			return records[0], nil
		}
	}
	return nil, errors.New("it has been deleted")
}

// internalTopics are those to which Kafka lets no client write.
var internalTopics = []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}

// CheckSkipTarget implements gateway.LaneAdmin.
func (svc *Service) CheckSkipTarget(ctx context.Context, group, target string) (topics []string, err error) {
	if slices.Contains(internalTopics, target) {
		return nil, refuseKeys(image.InvalidConfig, "the topic %s is internal to Kafka, and takes no dead letters; name another topic", target)
	}
	if topics, err = svc.topicsOf(ctx, group); err != nil {
		return nil, err
	}
	if slices.Contains(topics, target) {
		return nil, refuseKeys(image.InvalidConfig, "the group reads %s itself, and would get its bad records again, out of order; name another topic", target)
	}
	client := svc.cfg.Directory.ClientFor(kafka.ForClients)
	probe := acl.Probes(acl.Topic, acl.Write, []string{target}, func(key int16) int16 { return svc.cfg.Directory.MaxVersion(key, -1) })[0]
	resp, err := client.Request(ctx, probe.Req)
	if err != nil {
		return nil, err
	}
	if probe.Verdicts(resp)[0] == acl.Denied {
		return nil, refuseKeys(image.InvalidConfig, "the daemon copies with its own login, whose user needs the operation WRITE on the topic %s", target)
	}
	if _, err := (&scan.Topic{Client: client, Name: target}).Metadata(ctx); errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, refuseKeys(image.InvalidConfig, "the dead-letter topic %s does not exist; create it first", target)
	} else if err != nil {
		return nil, err
	}
	return topics, nil
}

// topicsOf returns the topics that a group reads or has offsets of, sorted. The group need not exist.
func (svc *Service) topicsOf(ctx context.Context, group string) ([]string, error) {
	list, err := svc.ListKeys(ctx, group)
	if _, absent := errors.AsType[*laneconfig.KeyError](err); !absent {
		return list.Topics, err
	}
	offsets, err := kadm.NewClient(svc.cfg.Directory.ClientFor(kafka.ForClients)).FetchOffsets(ctx, group)
	if errors.Is(err, kerr.GroupIDNotFound) || errors.Is(err, kerr.GroupAuthorizationFailed) {
		return nil, nil
	}
	return slices.Sorted(maps.Keys(offsets)), err
}
