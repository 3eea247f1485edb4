package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/view"
)

// SetViews sets the current views, and schedules a refresh of their topics.
func (d *Directory) SetViews(im *view.Image) {
	d.views.Store(im)
	d.newViews.Store(true)
	d.RefreshSoon()
	d.viewWatch.request(false)
}

// Views returns all views; never nil.
func (d *Directory) Views() *view.Image {
	if im := d.views.Load(); im != nil {
		return im
	}
	return &noViews
}

var noViews view.Image

// Reasons for which a view is stopped. Clients see its partitions as leaderless, and wait.
var (
	errViewNameTaken = errors.New("a topic of the view's name has appeared in Kafka and has records: send its producers to the view's topic, and delete it directly at Kafka")
	errViewNoTopic   = errors.New("its topic does not exist any more")
	errViewRecreated = errors.New("its topic was deleted and created anew: update the view")
)

// ViewState returns nil if a view can be read, according to the cached metadata of its topic. Otherwise the error says why it is
// stopped and how to fix that. A view whose topic has grown serves the partitions that it has.
func (d *Directory) ViewState(v *view.View) error {
	t, ok := d.topics.named(v.Topic)
	if !ok {
		return errViewNoTopic
	}
	return d.viewState(v, t.id, t.partitions)
}

func (d *Directory) viewState(v *view.View, topicID [16]byte, partitions int32) error {
	if stray, ok := d.topics.named(v.Name); ok && (*d.viewWatch.written.Load())[stray.id] {
		return errViewNameTaken
	}
	if Recreated(v, topicID, partitions) {
		return errViewRecreated
	}
	if partitions <= v.RealPartitions() {
		return nil
	}
	_, err := v.Grow(partitions)
	return err
}

// Recreated reports whether a view's topic has been deleted and created again. Fewer partitions show that only without topic ids; with
// them, they come from a lagging broker.
func Recreated(v *view.View, topicID [16]byte, partitions int32) bool {
	return topicID != v.TopicID || topicID == [16]byte{} && partitions < v.RealPartitions()
}

// realTopics replaces the names and ids of views by the names of their topics.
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

// realOffsets replaces the virtual partitions in offset requests by the real ones. A view's partition has the offsets of its real one.
func (d *Directory) realOffsets(requests []OffsetRequest) []OffsetRequest {
	views := d.Views()
	if len(views.Views) == 0 {
		return requests
	}
	requests = slices.Clone(requests)
	for i := range requests {
		q := &requests[i]
		log := d.RealLog(fetch.Log{Topic: q.Topic, TopicID: q.ID, Partition: q.Partition})
		q.Topic, q.ID = log.Topic, log.TopicID
		q.Partition = log.Partition
	}
	return requests
}

// RealLog returns the real partition of a virtual one, and any other log as it is. A zero id stands for any view of the name.
func (d *Directory) RealLog(log fetch.Log) fetch.Log {
	v := d.Views().Named(log.Topic)
	if v == nil || log.TopicID != ([16]byte{}) && log.TopicID != v.ID {
		return log
	}
	partition := int32(-1) // which does not exist either
	if v.Has(log.Partition) {
		partition = v.Real(log.Partition)
	}
	return fetch.Log{Topic: v.Topic, TopicID: v.TopicID, Partition: partition}
}

// ViewStopped reports whether a view cannot be read, according to its topic in a fresh Metadata response. If the topic has changed, it
// triggers a check of all views.
func (d *Directory) ViewStopped(v *view.View, topic *kmsg.MetadataResponseTopic, version int16) bool {
	known, _ := d.topics.named(v.Topic)
	partitions := int32(len(topic.Partitions))
	if partitions > known.partitions || version >= 10 && topic.TopicID != known.id {
		d.viewWatch.request(false)
	}
	if version < 10 {
		return d.ViewState(v) != nil
	}
	return d.viewState(v, topic.TopicID, partitions) != nil
}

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
	_, _ = d.topics.join([]string{v.Topic}, nil) // in the background: the client retries
	return kerr.NotLeaderForPartition.Code
}
