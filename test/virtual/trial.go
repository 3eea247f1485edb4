package virtual

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/numbered"
)

// A Trial is a topic and the group that reads it. Both have its name.
type Trial struct {
	Name string
	// RecordBytes is the size of the values that are written from now on; 100 at first.
	RecordBytes int

	place   func(key string) int32 // the partition of a key
	bench   *Bench
	random  *rand.Rand
	ledger  *numbered.Ledger
	members []*Member
	// life ends with the test, and running counts all goroutines that then end.
	life    context.Context
	running sync.WaitGroup

	mu      sync.Mutex
	records []*Record
	calls   []Call
	pending int // records that no member has handled
}

// A Record has been written to a trial's topic. Its fields do not change.
type Record struct {
	Index     int // in the order of writing
	Key       string
	Partition int32
	Written   time.Duration

	number int // among the records of its key
}

// A Call is a finished call of a member's handler.
type Call struct {
	*Record
	Member     int   // in the order of [Trial.Add]
	Number     int32 // of the partition or lane, as the member saw it
	Poll       int   // how many records the poll had
	Begin, End time.Duration
}

// Lanes returns a trial whose group has lanes switched on.
func (b *Bench) Lanes(partitions int) *Trial { return b.trial("lanes", partitions) }

// Control returns a trial whose group runs as on Kafka.
func (b *Bench) Control(partitions int) *Trial { return b.trial("control", partitions) }

func (b *Bench) trial(kind string, partitions int) *Trial {
	b.trials++
	byKey := kgo.StickyKeyPartitioner(nil).ForTopic("")
	t := &Trial{
		Name: fmt.Sprint(kind, "-", b.trials), RecordBytes: 100,
		place: func(key string) int32 { return int32(byKey.Partition(&kgo.Record{Key: []byte(key)}, partitions)) },
		bench: b, random: rand.New(rand.NewPCG(1, 1)), ledger: numbered.NewLedger(), life: b.T.Context(),
	}
	b.T.Cleanup(t.running.Wait)
	_, err := kadm.NewClient(b.kafka).CreateTopic(t.life, int32(partitions), 1, nil, t.Name)
	require.NoError(b.T, err)
	return t
}

// Configure sets a config of the group, as lanes enable does: for example coordinatord.lanes.force.
func (t *Trial) Configure(name, value string) {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: t.Name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	resp, err := req.RequestWith(t.life, t.bench.Client())
	require.NoError(t.bench.T, err)
	require.NoError(t.bench.T, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}

// PlaceBy replaces Kafka's default partitioner. The group then gets lanes only with an explicit order, so that is set too.
func (t *Trial) PlaceBy(place func(key string) int32) {
	t.place = place
	t.Configure(laneconfig.OrderBy, "key")
}

// Write appends n records, and returns when the broker has them.
func (t *Trial) Write(n int, keys Keys) {
	require.NoError(t.bench.T, t.bench.kafka.ProduceSync(t.life, t.draw(n, keys)...).FirstErr())
}

// Feed writes records at a steady rate for a while, in the background.
func (t *Trial) Feed(perSecond float64, during time.Duration, keys Keys) {
	t.running.Go(func() {
		tick := time.NewTicker(time.Duration(float64(time.Second) / perSecond))
		defer tick.Stop()
		for n := int(perSecond * during.Seconds()); n > 0 && t.life.Err() == nil; n-- {
			t.fail(t.bench.kafka.ProduceSync(t.life, t.draw(1, keys)...).FirstErr())
			<-tick.C
		}
	})
}

// draw makes n further records due. A value begins with the record's index, and its rest does not compress.
func (t *Trial) draw(n int, keys Keys) []*kgo.Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]*kgo.Record, n)
	for i := range out {
		key := keys(t.random)
		r := &Record{Index: len(t.records), Key: key, Partition: t.place(key), Written: t.bench.Now(), number: t.ledger.Next(key)}
		value := binary.BigEndian.AppendUint64(nil, uint64(r.Index))
		for len(value) < t.RecordBytes {
			value = binary.BigEndian.AppendUint64(value, t.random.Uint64())
		}
		t.records = append(t.records, r)
		out[i] = &kgo.Record{Topic: t.Name, Partition: r.Partition, Key: []byte(key), Value: value[:max(8, t.RecordBytes)]}
	}
	t.pending += n
	t.calls = slices.Grow(t.calls, t.pending)
	return out
}

// fail reports an error of a background goroutine, unless the test has ended.
func (t *Trial) fail(err error) {
	if err != nil && t.life.Err() == nil {
		t.bench.T.Errorf("%s: %v", t.Name, err)
	}
}

func (t *Trial) record(r *kgo.Record) *Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.records[binary.BigEndian.Uint64(r.Value)]
}

func (t *Trial) note(c Call) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.ledger.Has(c.Key, c.number) {
		t.pending--
	}
	_ = t.ledger.Add(numbered.Delivery{Partition: c.Number, Key: c.Key, Number: c.number}) // the tally has it
	t.calls = append(t.calls, c)
}

// Calls returns the finished calls of all handlers, in the order of their ends.
func (t *Trial) Calls() []Call {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.calls)
}

// Pending returns how many records no member has handled yet.
func (t *Trial) Pending() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pending
}

// Oldest returns the first record that no member has handled yet, or nil.
func (t *Trial) Oldest() *Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(t.records, func(r *Record) bool { return !t.ledger.Has(r.Key, r.number) }); i >= 0 {
		return t.records[i]
	}
	return nil
}

// Tally counts the records that were repeated or out of order so far. Its Lost are those that are pending.
func (t *Trial) Tally() numbered.Tally { return t.ledger.Tally() }

// patience is how long Drain waits without any progress.
const patience = 10 * time.Minute

// Drain waits until all records are handled, and returns the end of the last call. It fails the test unless each record was handled once,
// in the order of its key.
func (t *Trial) Drain() time.Duration {
	t.bench.T.Helper()
	for pending, since := t.Pending(), time.Now(); pending > 0 && time.Since(since) < patience; time.Sleep(100 * time.Millisecond) {
		if now := t.Pending(); now != pending {
			pending, since = now, time.Now()
		}
	}
	require.NoError(t.bench.T, t.ledger.ExactlyOnce(), t.Name)
	calls := t.Calls()
	return calls[len(calls)-1].End
}
