package scale

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A topology is one of testdata/Shop.java.
type topology struct {
	name     string
	joins    bool
	standbys int
	stores   []string            // values of --store
	results  func(round int) int // of one customer

	mu        sync.Mutex
	reference [][]result // on plain Kafka, by round
}

var (
	// count counts by customer, and again behind a repartition topic.
	count = &topology{name: "count", stores: []string{"accounts=key-value", "counts=key-value"}, results: func(int) int { return 2 }}
	// shop adds joins with a table, a global table and a stream, windows with running and with final results, and sessions.
	shop = &topology{
		name: "shop", joins: true, standbys: 1,
		stores: []string{
			"accounts=key-value", "counts=key-value", "names=key-value", "windows=window", "closed=window", "sessions=session",
			"paid-this-join-store=window", "paid-other-join-store=window",
		},
		results: func(round int) int {
			n := 5 + min(round, 1) // a payment also joins the order of the round before
			if round%25 < 23 {
				n++ // a session goes on
			}
			if round > 0 && round%10 == 0 {
				n++ // a window closes
			}
			return n
		},
	}
)

// A result is a committed output record.
type result struct {
	Round      int // whose input causes it
	Key, Value string
}

func resultOf(r *kgo.Record) result {
	round := int(r.Timestamp.Sub(firstRound) / time.Second)
	if strings.HasPrefix(string(r.Key), "closed ") {
		round++ // it has the time of the window's last record
	}
	return result{round, string(r.Key), string(r.Value)}
}

// An output reads the committed records of a topic of one partition from Kafka itself.
type output struct {
	topic string

	mu      sync.Mutex
	results []result // not yet taken
	next    int64    // offset
}

func (r *row) newOutput(topic string) *output {
	r.CreateTopic(topic, testbed.Topic{})
	o := &output{topic: topic}
	reader := r.committedReader(topic)
	go func() {
		for r.T.Context().Err() == nil {
			reader.PollFetches(r.T.Context()).EachRecord(func(record *kgo.Record) {
				o.mu.Lock()
				defer o.mu.Unlock()
				o.next = record.Offset + 1
				if !record.Attrs.IsControl() {
					result := resultOf(record)
					o.results = append(o.results, result)
					r.load.newest.Store(int64(result.Round))
				}
			})
		}
	}()
	return o
}

// committedReader also returns transaction markers, so that it can be seen to reach the end of a log.
func (r *row) committedReader(topics ...string) *kgo.Client {
	return testbed.NewClient(r.T, r.Kafka.Bootstrap(), testbed.Login(r.user),
		kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(time.Second))
}

func (o *output) take() []result {
	o.mu.Lock()
	defer o.mu.Unlock()
	results := o.results
	o.results = nil
	return results
}

func (o *output) position() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.next
}

// A judge compares results with a reference. Counts are part of the results, so these also show the order of each key.
type judge struct {
	cached bool // the application's cache may drop a result in favour of a later one of its key
	seen   map[result]bool
	newest map[string]int // by key: the round after that of its last result
	// repeatable has the results from before a rewind that have not come again.
	repeatable map[result]bool
}

func newJudge() *judge { return &judge{seen: map[result]bool{}, newest: map[string]int{}} }

// add fails for a result that is repeated or not in the reference.
func (j *judge) add(reference [][]result, r result) error {
	switch {
	case j.seen[r]:
		return fmt.Errorf("repeated result %+v", r)
	case r.Round < 0 || r.Round >= len(reference):
		return fmt.Errorf("wrong result %+v: there is no such round", r)
	case !slices.Contains(reference[r.Round], r):
		ofKey := slices.DeleteFunc(slices.Clone(reference[r.Round]), func(other result) bool { return other.Key != r.Key })
		return fmt.Errorf("wrong result %+v: plain Kafka has %+v", r, ofKey)
	}
	j.seen[r] = true
	delete(j.repeatable, r)
	j.newest[r.Key] = r.Round + 1
	return nil
}

// complete fails if a result of the reference is missing.
func (j *judge) complete(reference [][]result) error {
	for _, results := range reference {
		for _, r := range results {
			if replaced := j.cached && j.newest[r.Key] > r.Round; !replaced && !j.seen[r] && !j.repeatable[r] {
				return fmt.Errorf("missing result %+v, of %d rounds", r, len(reference))
			}
		}
	}
	return nil
}

func TestJudge(t *testing.T) {
	reference := [][]result{{{0, "a", "1"}}, {{1, "a", "2"}}, {{2, "a", "3"}}}
	j := newJudge()
	require.ErrorContains(t, j.add(reference, result{1, "a", "1"}), "wrong")
	require.ErrorContains(t, j.add(reference, result{3, "a", "4"}), "wrong")
	require.NoError(t, j.add(reference, result{1, "a", "2"}))
	require.ErrorContains(t, j.add(reference, result{1, "a", "2"}), "repeated")
	require.ErrorContains(t, j.complete(reference[:2]), "missing")
	j.cached = true
	require.NoError(t, j.complete(reference[:2]))
	require.ErrorContains(t, j.complete(reference), "missing")
}
