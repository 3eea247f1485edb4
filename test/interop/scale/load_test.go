package scale

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/streams"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	roundInterval = 500 * time.Millisecond
	slowdown      = 4 * time.Millisecond // with each round, so that a slow machine does not also get more state
	maxBacklog    = 30                   // rounds
)

var (
	customers = streams.Customers(8, 3)
	// firstRound is the event time of round 0. Each round is a second later.
	firstRound = time.Now().Add(-time.Hour).Truncate(time.Minute)
)

// A load writes rounds to Kafka itself: in each, one record of every customer to every stream.
type load struct {
	row        *row
	background *testbed.Background
	streams    []string
	written    atomic.Int64 // rounds
	newest     atomic.Int64 // the round of the result that was read last
	pause      func()       // returns once the current round is written
}

// newLoad creates the further inputs of the row's topology, and fills the tables. The load is paused.
func newLoad(r *row) *load {
	l := &load{row: r, streams: []string{r.Topic}, pause: func() {}, background: testbed.NewBackground(r.T)}
	if r.topology.joins {
		l.addJoinedInputs()
	}
	return l
}

// addJoinedInputs needs a paused load.
func (l *load) addJoinedInputs() {
	r := l.row
	r.CreateTopic(r.Topic+"-payments", testbed.Topic{Partitions: partitions})
	l.streams = append(l.streams, r.Topic+"-payments")
	var entries []*kgo.Record
	for _, table := range []string{"names", "regions"} {
		topic := r.Topic + "-" + table
		r.CreateTopic(topic, testbed.Topic{Partitions: partitions})
		for _, c := range customers {
			entries = append(entries, &kgo.Record{Topic: topic, Key: []byte(c), Value: []byte(table + "/" + c), Timestamp: firstRound.Add(-time.Second)})
		}
	}
	require.NoError(r.T, r.Producer().ProduceSync(r.T.Context(), entries...).FirstErr())
}

func (l *load) rounds() int { return int(l.written.Load()) }

// resume writes with a new producer, which knows the present sizes of the topics.
func (l *load) resume() {
	producer := l.row.Producer()
	l.pause = l.background.Go(func(ctx context.Context) {
		for ; ctx.Err() == nil; time.Sleep(roundInterval + time.Duration(l.rounds())*slowdown) {
			if l.written.Load() < l.newest.Load()+maxBacklog {
				l.write(producer, 1)
			}
		}
	})
}

func (l *load) write(producer *kgo.Client, rounds int) {
	var records []*kgo.Record
	for round := l.rounds(); round < l.rounds()+rounds; round++ {
		at := firstRound.Add(time.Duration(round) * time.Second)
		for _, topic := range l.streams {
			for _, c := range customers {
				records = append(records, &kgo.Record{Topic: topic, Key: []byte(c), Value: fmt.Append(nil, round), Timestamp: at})
			}
		}
	}
	t := l.row.T
	if err := producer.ProduceSync(t.Context(), records...).FirstErr(); t.Context().Err() == nil {
		assert.NoError(t, err)
	}
	l.written.Add(int64(rounds))
}
