package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// progress is what the consumers of a group have handled, by key. Records of a key are numbered.
type progress struct {
	mu       sync.Mutex
	next     map[string]uint64 // of each key: the first that nobody has handled
	handled  int
	repeated int
	wrong    string
}

func (p *progress) handle(r *kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key, n := string(r.Key), binary.BigEndian.Uint64(r.Value)
	switch next := p.next[key]; {
	case n == next:
		p.next[key]++
		p.handled++
	case n < next:
		p.repeated++
	default:
		p.wrong = fmt.Sprintf("record %d of key %s came when %d was the next", n, key, next)
	}
}

func (p *progress) seen() (handled, repeated int, wrong string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.handled, p.repeated, p.wrong
}

// moveUnderLoad writes records all the time, while a group goes from a topic to its view and back.
type moveUnderLoad struct {
	t *testing.T
	d *node
	p progress
}

// consume runs so many consumers until they have handled so many records more, or everything up to total if that is set.
func (m *moveUnderLoad) consume(topic string, consumers, more, total int) {
	ctx, stop := context.WithCancel(testContext(m.t))
	defer stop()
	handled, _, _ := m.p.seen()
	goal := max(total, handled+more)
	var wg sync.WaitGroup
	for range consumers {
		cl := kafkaClient(m.t, m.d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		wg.Go(func() {
			defer cl.CloseAllowingRebalance()
			for ctx.Err() == nil {
				fetches := cl.PollRecords(ctx, 500)
				fetches.EachRecord(m.p.handle)
				if err := cl.CommitRecords(testContext(m.t), fetches.Records()...); err != nil {
					m.t.Errorf("commit: %v", err)
				}
				if n, _, wrong := m.p.seen(); n >= goal || wrong != "" {
					stop()
				}
				cl.AllowRebalance()
			}
		})
	}
	wg.Wait()
	m.d.awaitEmpty("g")
}

func (m *moveUnderLoad) move(to string) {
	r := runCommand(m.t, nil, "views", "move", "--group", "g", "--to", to, "--force", "--bootstrap", m.d.Bootstrap)
	require.Equal(m.t, exitOK, r.code, r.stderr)
}

// besideKafka tells whether COORDINATORD_KAFKA is set. It is taken out of the environment, since daemons know no such setting.
var besideKafka = func() bool {
	_, set := os.LookupEnv("COORDINATORD_KAFKA")
	return set && os.Unsetenv("COORDINATORD_KAFKA") == nil
}()

// TestAGroupMovesUnderLoad: with COORDINATORD_KAFKA=1, as make interop has it, before a real Kafka and with ten times as many records.
func TestAGroupMovesUnderLoad(t *testing.T) {
	t.Parallel()
	records, rate := 4000, 4000
	args := append([]string{"--data-dir", t.TempDir()}, freePorts(t, 1).args()...)
	if !besideKafka {
		args = append([]string{"dev"}, args...)
	} else {
		records = 40_000
		kafka, err := realkafka.Start(testContext(t), realkafka.Options{Heap: "512m", Dir: t.TempDir()})
		require.NoError(t, err)
		t.Cleanup(func() { _ = kafka.Close() })
		args = append([]string{"serve", "--kafka-brokers", kafka.Bootstrap()}, args...)
	}
	d := start(t, args...)
	_, err := kadm.NewClient(kafkaClient(t, d.Bootstrap)).CreateTopic(testContext(t), 3, 1, nil, "orders")
	require.NoError(t, err)
	r := runCommand(t, nil, "views", "create", "orders.x4", "--of", "orders", "--factor", "4", "--bootstrap", d.Bootstrap)
	require.Equal(t, exitOK, r.code, r.stderr)

	m := &moveUnderLoad{t: t, d: d, p: progress{next: map[string]uint64{}}}
	written, producer, ctx := make(chan error, 1), kafkaClient(t, d.Bootstrap), testContext(t)
	go func() { written <- writeNumbered(ctx, producer, records, rate) }()
	m.consume("orders", 1, records/4, 0)
	m.move("orders.x4")
	_, repeated, _ := m.p.seen()
	m.consume("orders.x4", 3, records/4, 0)
	m.move("orders")
	_, still, _ := m.p.seen()
	m.consume("orders", 1, 0, records)
	require.NoError(t, <-written)

	handled, all, wrong := m.p.seen()
	t.Logf("%d records, %d handled twice on the way to the view, %d on the way back", handled, still-repeated, all-still)
	require.Empty(t, wrong)
	require.Equal(t, records, handled, "nothing is lost")
	require.Zero(t, still-repeated, "to a view nothing is repeated")
}

// writeNumbered writes records with 300 keys, those of each key numbered, at so many a second.
func writeNumbered(ctx context.Context, cl *kgo.Client, records, rate int) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	var failed error
	for i := 0; i < records; {
		for range rate / 100 {
			if i == records {
				break
			}
			r := &kgo.Record{Topic: "orders", Key: fmt.Appendf(nil, "customer-%d", i%300), Value: binary.BigEndian.AppendUint64(nil, uint64(i/300))}
			cl.Produce(ctx, r, func(_ *kgo.Record, err error) {
				if err != nil {
					failed = err
				}
			})
			i++
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	return failed
}
