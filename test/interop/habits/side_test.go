package habits

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	keys = 64 // a round of the feed has one record of each
	// The feed writes a burst at each tick, so a round takes two seconds.
	burst = 16
	tick  = 500 * time.Millisecond
)

// A side is one of the two runs of a row, with topics of its own: on plain Kafka, or through the daemon.
type side struct {
	testbed.Bed
	row             *row
	onLanes         bool
	bootstrap, user string
	admin           *kadm.Client // of bootstrap, outside the scope
	dir             string       // for the files that applications share
	busy            []string     // the topics that the feed writes to
	groups          []*group     // the first is the row's
	outcome         outcome

	stopFeed func() // may be called at any time
	fed      atomic.Int64

	mu  sync.Mutex
	log map[recordID]*kgo.Record // the records that each group must process
}

// A topicKey is in one partition only.
type topicKey struct{ topic, key string }

type recordID struct {
	topicKey
	offset int64
}

func idOf(r *kgo.Record) recordID { return recordID{topicKey{r.Topic, string(r.Key)}, r.Offset} }

func newSide(bed *testbed.Bed, r *row, user string, onLanes bool) *side {
	s := &side{Bed: *bed, row: r, user: user, onLanes: onLanes, bootstrap: bed.Daemons.Nodes[0].Bootstrap, stopFeed: func() {}, log: map[recordID]*kgo.Record{}}
	if !onLanes {
		s.bootstrap = bed.Kafka.Broker(1).Addr
		s.Topic += "-control"
		s.CreateTopic(s.Topic, testbed.Topic{Partitions: r.partitions})
	}
	s.busy = []string{s.Topic}
	return s
}

func (s *side) run(t *testing.T) {
	s.T = t
	s.dir = t.TempDir()
	s.admin = kadm.NewClient(testbed.NewClient(t, s.bootstrap, kgo.ClientID("observer"), testbed.Login(s.user)))
	g := s.addGroup(s.row.groupPrefix+"app", s.row.app)
	defer func() {
		s.stopFeed()
		s.outcome.unfinished = t.Failed()
		if t.Failed() && s.onLanes {
			_, body, _ := s.Daemons.Nodes[0].Get(t.Context(), "/v1/groups/"+g.name)
			t.Logf("the group: %s", body)
		}
		for _, g := range s.groups {
			g.stop(g.members...)
			g.judge(&s.outcome)
		}
	}()
	if !s.row.enablesLate {
		g.enableLanes(s.row.enable...)
	}
	if s.row.play == nil {
		cycle(g)
	} else {
		s.row.play(g)
	}
	s.stopFeed()
	for _, g := range s.groups {
		g.catchUp()
	}
	s.outcome.notes = g.notes(t)
}

// await repeats a condition until it holds. It ends the side's test at a stall, or once a member has failed.
func (s *side) await(event string, condition func(*lab.Attempt)) {
	s.T.Helper()
	testbed.Until(s.T, *patience, tick, event, func() error {
		err := lab.Try(condition)
		if s.T.Failed() {
			s.T.FailNow()
		}
		return err
	})
}

// write adds n records to each busy topic, at Kafka itself.
func (s *side) write(n int) {
	var records []*kgo.Record
	for range n {
		key := int32((s.fed.Add(1) - 1) % keys)
		for _, topic := range s.busy {
			records = append(records, &kgo.Record{Topic: topic, Partition: key % s.row.partitions, Key: fmt.Append(nil, "k", key), Value: []byte("v")})
		}
	}
	if assert.NoError(s.T, s.Direct.ProduceSync(s.T.Context(), records...).FirstErr()) {
		s.expect(records)
	}
}

func (s *side) expect(records []*kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		s.log[idOf(r)] = r
	}
}

// forget removes records that no group is to get from now on.
func (s *side) forget(gone func(recordID) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.log, func(id recordID, _ *kgo.Record) bool { return gone(id) })
}

func (s *side) expected() map[recordID]*kgo.Record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.log)
}

func (s *side) startFeed() {
	s.stopFeed()
	s.stopFeed = testbed.NewBackground(s.T).Go(func(ctx context.Context) {
		for ; ctx.Err() == nil; lab.Pause(ctx, tick) {
			s.write(burst)
		}
	})
}

// pass waits for further rounds of the feed.
func (s *side) pass(rounds int64) {
	end := s.fed.Load() + rounds*keys
	s.await("further records", func(a *lab.Attempt) { require.GreaterOrEqual(a, s.fed.Load(), end) })
}

// readLog returns the records of a topic that has one partition and no gaps.
func (s *side) readLog(topic string) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(s.T.Context(), *patience)
	defer cancel()
	ends, err := s.Admin().ListEndOffsets(ctx, topic)
	require.NoError(s.T, err)
	reader := s.Producer(kgo.ConsumeTopics(topic))
	defer reader.Close()
	for int64(len(records)) < ends[topic][0].Offset {
		fetches := reader.PollFetches(ctx)
		require.NoError(s.T, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// An outage is the failure of a service that the applications depend on. A file shows it to those in other processes.
func (s *side) outageFile() string { return filepath.Join(s.dir, "outage") }

func (s *side) beginOutage() { require.NoError(s.T, os.WriteFile(s.outageFile(), nil, 0o600)) }
func (s *side) endOutage()   { require.NoError(s.T, os.Remove(s.outageFile())) }

func (s *side) inOutage() bool {
	_, err := os.Stat(s.outageFile())
	return err == nil
}

// restartDaemon stops the daemon, changes its data and starts it again. On plain Kafka it does nothing.
func (s *side) restartDaemon(change func(*lab.Node) error) {
	if s.onLanes {
		node := s.Daemons.Nodes[0]
		require.NoError(s.T, node.Stop())
		require.NoError(s.T, change(node))
		require.NoError(s.T, node.Start(s.T.Context()))
	}
}
