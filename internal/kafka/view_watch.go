package kafka

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/view"
)

// viewWatch polls the topics behind views, and stray topics. A stray topic is one that Kafka has under the name of a view, usually
// because a client has requested that name directly from Kafka.
type viewWatch struct {
	*poller
	written atomic.Pointer[map[[16]byte]bool] // the ids of stray topics that have records; never changed
	checked chan struct{}                     // capacity 1: a round has ended
	logged  map[[16]byte]string               // by view: its problem in the last round; only checkViews uses it
}

func (w *viewWatch) init(d *Directory) {
	w.poller, w.checked = newPoller(d.Patience), make(chan struct{}, 1)
	w.written.Store(new(map[[16]byte]bool))
}

// ViewsChecked receives a value whenever the topics of all views have been refreshed: every few seconds, and soon after a Metadata
// response had more partitions than a view shows. It is for one receiver.
func (d *Directory) ViewsChecked() <-chan struct{} { return d.viewWatch.checked }

func (d *Directory) checkViews(ctx context.Context, _ bool) error {
	views := d.Views().Views
	var topics, names []string
	for i := range views {
		topics, names = append(topics, views[i].Topic), append(names, views[i].Name)
	}
	err := d.topics.fetch(ctx, topics, nil)
	select {
	case d.viewWatch.checked <- struct{}{}:
	default:
	}
	_ = d.topics.fetch(ctx, names, nil) // the daemon's user need not be allowed to describe these
	d.checkStrays(ctx, names)
	d.logProblems(views, err == nil)
	return err
}

// checkStrays finds the stray topics that have records. If a request fails, the topic's previous result stays.
func (d *Directory) checkStrays(ctx context.Context, names []string) {
	var requests []OffsetRequest
	for _, name := range names {
		t, _ := d.topics.named(name)
		for p := range int32(len(t.leaders)) {
			requests = append(requests, OffsetRequest{Topic: name, ID: t.id, Partition: p, At: AtEarliest})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pollEvery)
	defer cancel()
	// The log end offsets are fetched first: a log start offset that is fetched later is below the end only if there are records.
	latest := slices.Clone(requests)
	for i := range latest {
		latest[i].At = AtLatest
	}
	ends, starts := make([]OffsetResponse, len(requests)), make([]OffsetResponse, len(requests))
	d.offsets.list(ctx, latest, ends, indexes(len(requests)))
	d.offsets.list(ctx, requests, starts, indexes(len(requests)))
	before, written := *d.viewWatch.written.Load(), map[[16]byte]bool{}
	for i, request := range requests {
		if unknown := starts[i].Err != nil || ends[i].Err != nil; unknown && before[request.ID] || !unknown && starts[i].Offset < ends[i].Offset {
			written[request.ID] = true
		}
	}
	d.viewWatch.written.Store(&written)
}

// logProblems logs each change of a view's state. Unless the refresh succeeded, a topic that is not cached may well exist.
func (d *Directory) logProblems(views []view.View, responded bool) {
	problems := make(map[[16]byte]string)
	for i := range views {
		v := &views[i]
		before, stop := d.viewWatch.logged[v.ID], d.ViewState(v)
		problem := ""
		level := zap.InfoLevel
		message := "a view is healthy again"
		switch {
		case stop == errViewNoTopic && !responded: //nolint:errorlint // it is not wrapped
			problem = before
		case stop != nil:
			problem = stop.Error()
			level = zap.ErrorLevel
			message = "a view is stopped: its consumers wait"
		case d.HasStray(v):
			problem = StrayWarning(v)
			level = zap.WarnLevel
			message = "a view has a stray topic"
		}
		if problem != before {
			fields := []zap.Field{zap.String("view", v.Name), zap.String("topic", v.Topic)}
			if problem != "" {
				fields = append(fields, zap.String("error", problem))
			}
			d.log.Log(level, message, fields...)
		}
		problems[v.ID] = problem
	}
	d.viewWatch.logged = problems
}

// HasStray reports whether Kafka is known to have a topic with a view's name.
func (d *Directory) HasStray(v *view.View) bool {
	_, ok := d.topics.named(v.Name)
	return ok
}

// StrayWarning is the operator's warning about an empty stray topic.
func StrayWarning(v *view.View) string {
	return fmt.Sprintf("Kafka has an empty topic %s, and the view stops if it gets records: find the client that bypasses the daemon, and delete the topic directly at Kafka", v.Name)
}

// TopicPartitions returns how many partitions the topic that a view is bound to is known to have; 0 if it is not known or has gone.
func (d *Directory) TopicPartitions(v *view.View) int32 {
	if t, ok := d.topics.named(v.Topic); ok && t.id == v.TopicID {
		return t.partitions
	}
	return 0
}

// growthTimeout bounds how long a growth waits for the log start offsets of the new partitions.
const growthTimeout = 2 * time.Second

// NewLogStarts returns an offset for each of the first partitions of a view's topic. For those that the view does not show yet it is
// the log start offset. It is 0 for the others, and where the request fails, as for a partition without a leader: no record lies below
// 0.
func (d *Directory) NewLogStarts(ctx context.Context, v *view.View, partitions int32) []int64 {
	ctx, cancel := context.WithTimeout(ctx, d.Patience(growthTimeout))
	defer cancel()
	var requests []OffsetRequest
	for p := v.RealPartitions(); p < partitions; p++ {
		requests = append(requests, OffsetRequest{Topic: v.Topic, ID: v.TopicID, Partition: p, At: AtEarliest})
	}
	starts := make([]int64, partitions)
	for i, a := range d.ListOffsets(ctx, requests) {
		if a.Err == nil {
			starts[requests[i].Partition] = max(a.Offset, 0)
		}
	}
	return starts
}
