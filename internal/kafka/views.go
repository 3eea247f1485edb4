package kafka

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// SetViews tells the directory which views there are. Their topics are looked at soon.
func (d *Directory) SetViews(im *view.Image) {
	d.views.Store(im)
	d.newViews.Store(true)
	d.RefreshSoon()
}

// Views returns all views; never nil.
func (d *Directory) Views() *view.Image {
	if im := d.views.Load(); im != nil {
		return im
	}
	return &noViews
}

var noViews view.Image

// Why a view is stopped. Clients are told that its partitions have no leader, and wait.
var (
	errViewNameTaken = errors.New("a topic of the view's name has appeared in Kafka: delete one of them")
	errViewNoTopic   = errors.New("its topic does not exist any more")
	errViewRecreated = errors.New("its topic was deleted and created anew: update the view")
)

// ViewState returns nil if a view can be read, as far as is known of its topic; otherwise the error says in words why it is
// stopped and what to do.
func (d *Directory) ViewState(v *view.View) error {
	if _, ok := d.topics.named(v.Name); ok {
		return errViewNameTaken
	}
	t, ok := d.topics.named(v.Topic)
	switch {
	case !ok:
		return errViewNoTopic
	case t.id != v.TopicID:
		return errViewRecreated
	case t.partitions != v.Partitions:
		return errViewGrown(int(t.partitions), v)
	}
	return nil
}

func errViewGrown(partitions int, v *view.View) error {
	return fmt.Errorf("its topic has %d partitions by now and had %d: update the view", partitions, v.Partitions)
}

// realTopics replaces the names and ids of views in a question about topics by those of the topics that they show.
func (d *Directory) realTopics(names []string, ids [][16]byte) ([]string, [][16]byte) {
	views := d.Views()
	if len(views.Views) == 0 {
		return names, ids
	}
	var topics []string
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		v := views.Named(name)
		if v != nil {
			topics = append(topics, v.Topic)
		}
		return v != nil
	})
	ids = slices.DeleteFunc(slices.Clone(ids), func(id [16]byte) bool {
		v := views.WithID(id)
		if v != nil {
			topics = append(topics, v.Topic)
		}
		return v != nil
	})
	return append(names, topics...), ids
}

// realOffsets replaces the virtual partitions in questions for offsets by the real ones. A view's partition has the offsets of
// its real one.
func (d *Directory) realOffsets(asks []OffsetAsk) []OffsetAsk {
	views := d.Views()
	if len(views.Views) == 0 {
		return asks
	}
	asks = slices.Clone(asks)
	for i := range asks {
		q := &asks[i]
		v := views.Named(q.Topic)
		if v == nil || q.ID != ([16]byte{}) && q.ID != v.ID {
			continue
		}
		if !v.Has(q.Partition) {
			q.Partition = -1 // which does not exist either
		} else {
			q.Partition = v.Real(q.Partition)
		}
		q.Topic, q.ID = v.Topic, v.TopicID
	}
	return asks
}

// ViewStopped tells whether a view cannot be read, by what Kafka has just said of its topic.
func (d *Directory) ViewStopped(v *view.View, topic *kmsg.MetadataResponseTopic, version int16) bool {
	err := error(nil)
	switch _, taken := d.topics.named(v.Name); {
	case taken:
		err = errViewNameTaken
	case version >= 10 && topic.TopicID != v.TopicID:
		err = errViewRecreated
	case len(topic.Partitions) != int(v.Partitions):
		err = errViewGrown(len(topic.Partitions), v)
	case version < 10:
		err = d.ViewState(v)
	}
	if err != nil && d.logDue(stoppedView{v.ID}) {
		d.log.Error("a view is stopped: its consumers wait", zap.String("view", v.Name), zap.String("topic", v.Topic), zap.Error(err))
	}
	return err != nil
}

// stoppedView is what Directory.logDue remembers of a view.
type stoppedView struct{ id [16]byte }

// EpochError compares a client's leader epoch (-1: none) with the real partition's and returns Kafka's error code, or 0. If the
// client is ahead, the code is NOT_LEADER_OR_FOLLOWER: the daemon often lags, and librdkafka would hand UNKNOWN_LEADER_EPOCH to
// its application.
func (d *Directory) EpochError(v *view.View, partition, epoch int32) int16 {
	if epoch < 0 {
		return 0
	}
	_, now, ok := d.leader(v.Topic, v.TopicID, v.Real(partition))
	switch {
	case !ok || now < 0 || now == epoch:
		return 0
	case epoch < now:
		return kerr.FencedLeaderEpoch.Code
	}
	_, _ = d.topics.join([]string{v.Topic}, nil) // nobody waits for the answer: the client asks again
	return codeNotLeader
}
