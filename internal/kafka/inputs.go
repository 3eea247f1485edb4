package kafka

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/view"
)

// Reasons for which an input of a scaled application is stopped. It waits until the leader has changed the record.
var (
	errInputMissing   = errors.New("the topic is not known to exist")
	errInputRecreated = errors.New("the topic was deleted and created anew")
	errInputGrown     = errors.New("the topic has gained partitions")
)

const inputLookupTimeout = time.Second

// InputState returns nil if a scaled application can read the view of an input, according to the cached metadata. It waits only for
// a topic that is not cached.
func (d *Directory) InputState(ctx context.Context, v *view.View) error {
	t, ok := d.topics.named(v.Topic)
	if !ok {
		ctx, cancel := context.WithTimeout(ctx, inputLookupTimeout)
		defer cancel()
		_ = d.topics.fetch(ctx, []string{v.Topic}, nil) // after an error the topic stays unknown
		t, ok = d.topics.named(v.Topic)
	}
	switch {
	case !ok:
		return errInputMissing
	case t.id != v.TopicID:
		return errInputRecreated
	case t.partitions > v.Partitions:
		return errInputGrown
	}
	return nil
}

// An input with another partitioner has misplaced keys in each read. So the brokers are asked about one topic at most maxSizeChecks times
// in sizeCheckWindow, and a growth of such an input is only found by the usual refresh.
const (
	maxSizeChecks   = 6
	sizeCheckWindow = time.Minute
)

// A sizeCheck has what the brokers have said of one topic's size.
type sizeCheck struct {
	mu         sync.Mutex // held while they are asked, so that the tasks of a topic share a check
	id         [16]byte
	partitions int32
	began      [maxSizeChecks]time.Time // the newest first
}

// ConfirmInput is [Directory.InputState] for an input in which a misplaced key was read at a time. It asks all brokers, since the producer
// may have learned of a growth from one that is ahead of the others.
func (d *Directory) ConfirmInput(ctx context.Context, v *view.View, misplaced time.Time) error {
	if err := d.InputState(ctx, v); err != nil {
		return err
	}
	entry, ok := d.sizeChecks.Load(v.Topic)
	if !ok {
		entry, _ = d.sizeChecks.LoadOrStore(v.Topic, new(sizeCheck))
	}
	c := entry.(*sizeCheck)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id != v.TopicID {
		c.id, c.partitions, c.began = v.TopicID, 0, [maxSizeChecks]time.Time{}
	}
	if now := time.Now(); c.partitions <= v.Partitions && !c.began[0].After(misplaced) && now.Sub(c.began[maxSizeChecks-1]) >= sizeCheckWindow {
		copy(c.began[1:], c.began[:])
		c.began[0] = now
		c.partitions = max(c.partitions, d.largestSize(ctx, v))
	}
	if c.partitions > v.Partitions {
		return errInputGrown
	}
	return nil
}

// largestSize returns the most partitions that a broker knows of a view's topic; 0 if none responds.
func (d *Directory) largestSize(ctx context.Context, v *view.View) int32 {
	ctx, cancel := context.WithTimeout(ctx, d.Patience(inputLookupTimeout))
	defer cancel()
	brokers := d.Table().AllIDs()
	sizes := make([]int32, len(brokers)+1)
	var requests sync.WaitGroup
	for i, b := range brokers {
		requests.Go(func() {
			resp, err := d.metadata(ctx, d.client.Broker(int(b)), []string{v.Topic}, nil)
			if err == nil && len(resp.Topics) == 1 && resp.Topics[0].TopicID == v.TopicID {
				sizes[i] = int32(len(resp.Topics[0].Partitions))
			}
		})
	}
	requests.Wait()
	return slices.Max(sizes)
}
