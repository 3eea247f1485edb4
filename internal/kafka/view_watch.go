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

// viewWatch follows the topics behind views, and stray topics: those that Kafka has under the name of a view, mostly because a client has
// asked Kafka itself for the name.
type viewWatch struct {
	*poller
	written atomic.Pointer[map[[16]byte]bool] // the ids of stray topics that have records; never changed
	checked chan struct{}                     // capacity 1: a round has ended
	logged  map[[16]byte]string               // by view: its problem in the last round; only checkViews uses it
}

func (w *viewWatch) init() {
	w.poller, w.checked = newPoller(), make(chan struct{}, 1)
	w.written.Store(new(map[[16]byte]bool))
}

// ViewsChecked receives a value when Kafka has been asked about the topics of all views: every few seconds, and soon after a client was
// told of more partitions than a view shows. It is for one receiver.
func (d *Directory) ViewsChecked() <-chan struct{} { return d.viewWatch.checked }

func (d *Directory) checkViews(ctx context.Context, _ bool) error {
	views := d.Views().Views
	var topics, names []string
	for i := range views {
		topics, names = append(topics, views[i].Topic), append(names, views[i].Name)
	}
	err := d.topics.askKafka(ctx, topics, nil)
	select {
	case d.viewWatch.checked <- struct{}{}:
	default:
	}
	_ = d.topics.askKafka(ctx, names, nil) // the daemon's user need not have the right to describe these
	d.checkStrays(ctx, names)
	d.logProblems(views, err == nil)
	return err
}

// checkStrays finds out which stray topics have records. Where Kafka does not say, what was known stays.
func (d *Directory) checkStrays(ctx context.Context, names []string) {
	var asks []OffsetRequest
	for _, name := range names {
		t, _ := d.topics.named(name)
		for p := range int32(len(t.leaders)) {
			asks = append(asks, OffsetRequest{Topic: name, ID: t.id, Partition: p, At: AtEarliest})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pollEvery)
	defer cancel()
	// The ends come first: a start that is asked for later is below an end only if there are records.
	latest := slices.Clone(asks)
	for i := range latest {
		latest[i].At = AtLatest
	}
	ends, starts := make([]OffsetResponse, len(asks)), make([]OffsetResponse, len(asks))
	d.offsets.list(ctx, latest, ends, indexes(len(asks)))
	d.offsets.list(ctx, asks, starts, indexes(len(asks)))
	before, written := *d.viewWatch.written.Load(), map[[16]byte]bool{}
	for i, ask := range asks {
		if unknown := starts[i].Err != nil || ends[i].Err != nil; unknown && before[ask.ID] || !unknown && starts[i].Offset < ends[i].Offset {
			written[ask.ID] = true
		}
	}
	d.viewWatch.written.Store(&written)
}

// logProblems logs each change of a view's state. Unless Kafka has answered, a topic that is not known may well exist.
func (d *Directory) logProblems(views []view.View, answered bool) {
	problems := make(map[[16]byte]string)
	for i := range views {
		v := &views[i]
		before, stop := d.viewWatch.logged[v.ID], d.ViewState(v)
		problem, level, message := "", zap.InfoLevel, "a view is in order again"
		switch {
		case stop == errViewNoTopic && !answered: //nolint:errorlint // it is not wrapped
			problem = before
		case stop != nil:
			problem, level, message = stop.Error(), zap.ErrorLevel, "a view is stopped: its consumers wait"
		case d.HasStray(v):
			problem, level, message = StrayWarning(v), zap.WarnLevel, "a view has a stray topic"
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

// HasStray tells whether Kafka is known to have a topic of a view's name.
func (d *Directory) HasStray(v *view.View) bool {
	_, ok := d.topics.named(v.Name)
	return ok
}

// StrayWarning tells an operator of an empty stray topic.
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

// growthPatience bounds how long a growth waits for the log starts of the new partitions.
const growthPatience = 2 * time.Second

// NewLogStarts returns an offset for each of so many partitions of a view's topic. For those that the view does not show yet it is the log
// start. It is 0 for the others, and where Kafka does not tell, as for a partition that has no leader yet: no record lies below 0.
func (d *Directory) NewLogStarts(ctx context.Context, v *view.View, partitions int32) []int64 {
	ctx, cancel := context.WithTimeout(ctx, growthPatience)
	defer cancel()
	var asks []OffsetRequest
	for p := v.RealPartitions(); p < partitions; p++ {
		asks = append(asks, OffsetRequest{Topic: v.Topic, ID: v.TopicID, Partition: p, At: AtEarliest})
	}
	starts := make([]int64, partitions)
	for i, a := range d.ListOffsets(ctx, asks) {
		if a.Err == nil {
			starts[asks[i].Partition] = max(a.Offset, 0)
		}
	}
	return starts
}
