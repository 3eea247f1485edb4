package kafka

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicList has the sorted names of all topics that the daemon's user may describe, and of their listed views. It never changes.
type TopicList struct{ Names []string }

// topicLister keeps the list current while any group subscribes by regex.
type topicLister struct {
	*poller
	list atomic.Pointer[TopicList]
	used LastTime
}

// TopicList returns the same pointer for as long as the topics are the same, and nil while no recent list is known. With fresh it
// waits for Kafka, at most a second; otherwise it never blocks.
func (d *Directory) TopicList(fresh bool) *TopicList {
	l := &d.lister
	l.used.Set(time.Now())
	if fresh || l.list.Load() == nil {
		l.request(fresh)
	}
	return l.list.Load()
}

// AllTopics requests the names of all topics that the daemon's user may describe.
func (d *Directory) AllTopics(ctx context.Context) ([]string, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, d.client)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(resp.Topics))
	for i := range resp.Topics {
		if name := resp.Topics[i].Topic; name != nil && LegalTopic(*name) {
			names = append(names, *name)
		}
	}
	return names, kerr.ErrorForCode(resp.ErrorCode)
}

// Hidden reports whether Kafka's ACLs keep a topic, which need not exist, out of [Directory.AllTopics].
func (d *Directory) Hidden(ctx context.Context, topic string) (bool, error) {
	resp, err := d.metadata(ctx, d.client, []string{topic}, nil)
	return err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code, err
}

func (d *Directory) listTopics(ctx context.Context, _ bool) error {
	l := &d.lister
	if !l.used.Within(pollIdle, time.Now()) {
		l.list.Store(nil)
		return nil
	}
	names, err := d.AllTopics(ctx)
	if err != nil {
		l.list.Store(nil) // a stale list would revoke newer topics from a member that comes from another daemon
		return err
	}
	views := d.Views()
	names = slices.DeleteFunc(names, func(name string) bool { return views.Named(name) != nil })
	slices.Sort(names)
	topics := names
	for i := range views.Views {
		v := &views.Views[i]
		if _, exists := slices.BinarySearch(topics, v.Topic); exists && v.Listed {
			names = append(names, v.Name)
		}
	}
	slices.Sort(names)
	if old := l.list.Load(); old == nil || !slices.Equal(old.Names, names) {
		l.list.Store(&TopicList{names})
	}
	return nil
}
