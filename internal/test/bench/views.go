package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/test/lab"
)

const (
	viewFactor = 8
	viewRecord = 500       // bytes
	viewMemory = 256 + 100 // MiB: the cache, and all else
	viewsRead  = "coordinatord_view_read_bytes_total"
)

// views compares a topic of one partition, read through its view, with a real topic of eight partitions that has the same records.
func views(ctx context.Context, e *env) error {
	return e.withView(ctx, func(s *lab.Server, d *lab.Daemon, records int) error {
		if err := e.readViews(ctx, s, d, records, viewFactor, "eight consumers", 0.8); err != nil {
			return err
		}
		return e.readViews(ctx, s, d, records, 1, "one consumer", 0.5)
	})
}

// viewSoak has eight consumers read the view again and again for ten minutes, and notes the daemon's memory after each pass.
func viewSoak(ctx context.Context, e *env) error {
	return e.withView(ctx, func(_ *lab.Server, d *lab.Daemon, records int) error {
		var resident spread
		for end := time.Now().Add(e.seconds(600)); len(resident) < 2 || time.Now().Before(end); {
			if _, err := readAll(ctx, d.Bootstrap, "view-one.x8", records, viewFactor); err != nil {
				return err
			}
			all, _, err := d.Resident()
			if err != nil {
				return err
			}
			resident = append(resident, float64(all>>20))
		}
		early, late := resident[:len(resident)/2], resident[len(resident)/2:]
		e.table.add(row{
			what: "view, resident MiB over ten minutes: first half; second", ours: fmt.Sprintf("%v; %v", early, late),
			target: fmt.Sprintf("flat, <= %d", viewMemory), holds: verdictIf(late.median() <= 1.03*early.median() && slices.Max(resident) <= viewMemory),
		})
		return nil
	})
}

// withView runs a measurement on a daemon that has the view of a filled topic.
func (e *env) withView(ctx context.Context, measure func(s *lab.Server, d *lab.Daemon, records int) error) error {
	records := 1_600_000
	if e.quick {
		records = 40_000
	}
	s, err := e.server()
	if err != nil {
		return err
	}
	d, err := s.Start(ctx)
	if err != nil {
		return err
	}
	defer d.Kill()
	unfilled := map[string]int{"view-one": 1, "view-eight": viewFactor}
	if e.compressed > 0 {
		clear(unfilled)
	}
	for name, partitions := range unfilled {
		if err := e.topic(ctx, name, partitions); err != nil {
			return err
		}
		if err := e.fill(ctx, name, records); err != nil {
			return err
		}
	}
	out, err := exec.CommandContext(ctx, e.bin, "views", "create", "view-one.x8", "--of", "view-one", "--factor", fmt.Sprint(viewFactor), "--bootstrap", d.Bootstrap).CombinedOutput()
	if err != nil {
		return fmt.Errorf("views create: %w: %s", err, out)
	}
	return measure(s, d, records)
}

// readViews has consumers read both topics in turns.
func (e *env) readViews(ctx context.Context, s *lab.Server, d *lab.Daemon, records, consumers int, what string, goal float64) error {
	var kafka, view, cost, fetched spread
	for round := range e.rounds(5) + 1 {
		for _, topic := range turns([]string{"view-eight", "view-one.x8"}, round) {
			cpu, err := d.CPU()
			if err != nil {
				return err
			}
			before, err := s.Metric(ctx, viewsRead)
			if err != nil {
				return err
			}
			took, err := readAll(ctx, d.Bootstrap, topic, records, consumers)
			if err != nil {
				return err
			}
			used, err := d.CPU()
			if err != nil {
				return err
			}
			after, err := s.Metric(ctx, viewsRead)
			if err != nil {
				return err
			}
			rate := float64(records) / took.Seconds()
			e.say("%s, %s: %.0f records/s, %v of the daemon's processor time", what, topic, rate, used-cpu)
			if round == 0 {
				continue
			}
			if topic == "view-eight" {
				kafka = append(kafka, rate)
				continue
			}
			view = append(view, rate)
			cost = append(cost, (used-cpu).Seconds()/(float64(records)*viewRecord/1e9))
			fetched = append(fetched, (after-before)/e.compressed)
		}
	}
	ratio := view.over(kafka)
	e.table.add(row{"view, " + what + ", records/s", fmt.Sprintf("%.0f", view.median()), fmt.Sprintf("%.0f (real topic)", kafka.median()), ratio.String(), fmt.Sprintf(">= %.2f x", goal), verdictIf(ratio.median() >= goal)})
	e.table.add(row{what: "  processor seconds for each GB of records", ours: cost.String()})
	if consumers > 1 {
		all, own, err := d.Resident()
		if err != nil {
			return err
		}
		e.table.add(row{"  the topic read from Kafka, times", fetched.String(), "1", "", "<= 1.2", verdictIf(fetched.median() <= 1.2)})
		e.table.add(row{"  resident memory, MiB", fmt.Sprintf("%d (own %d)", all>>20, own>>20), "", "", fmt.Sprintf("<= %d", viewMemory), verdictIf(all>>20 <= viewMemory)})
	}
	return nil
}

// fill writes records with a thousand even keys, compressed with lz4 to about half of their size.
func (e *env) fill(ctx context.Context, topic string, records int) error {
	var wire atomic.Int64
	cl, err := kgo.NewClient(kgo.SeedBrokers(e.kafka), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.Lz4Compression()),
		kgo.ProducerLinger(10*time.Millisecond), kgo.WithHooks(writtenBatches{&wire}))
	if err != nil {
		return err
	}
	defer cl.Close()
	random := rand.New(rand.NewPCG(1, 2))
	words := strings.Fields("order customer amount currency street city status pending shipped returned invoice tax total item quantity price")
	var failed atomic.Pointer[error]
	for i := range records {
		value := make([]byte, 0, viewRecord+16)
		for len(value) < viewRecord {
			value = append(append(value, words[random.IntN(len(words))]...), ' ', byte('a'+random.IntN(26)), byte('a'+random.IntN(26)), byte('0'+random.IntN(10)))
		}
		cl.Produce(ctx, &kgo.Record{Key: fmt.Appendf(nil, "key-%d", i%1000), Value: value[:viewRecord]}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.CompareAndSwap(nil, &err)
			}
		})
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	if err := failed.Load(); err != nil {
		return *err
	}
	if topic == "view-one" {
		e.compressed = float64(wire.Load())
	}
	return nil
}

// writtenBatches adds up what a producer has written.
type writtenBatches struct{ bytes *atomic.Int64 }

func (w writtenBatches) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	w.bytes.Add(int64(m.CompressedBytes))
}

// readAll has consumers share the eight partitions of a topic, without a group, and returns how long they took for everything.
func readAll(ctx context.Context, addr, topic string, records, consumers int) (time.Duration, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var left atomic.Int64
	left.Store(int64(records))
	var wg sync.WaitGroup
	errs := make(chan error, consumers)
	begin := time.Now()
	for i := range consumers {
		from := map[int32]kgo.Offset{}
		for p := int32(i); p < viewFactor; p += int32(consumers) {
			from[p] = kgo.NewOffset().AtStart()
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))
		if err != nil {
			return 0, err
		}
		defer cl.Close()
		wg.Go(func() {
			for left.Load() > 0 {
				fetches := cl.PollFetches(ctx)
				if ctx.Err() != nil {
					return
				}
				if err := fetches.Err(); err != nil {
					errs <- err
					cancel()
					return
				}
				if left.Add(-int64(fetches.NumRecords())) <= 0 {
					cancel()
				}
			}
		})
	}
	wg.Wait()
	took := time.Since(begin)
	select {
	case err := <-errs:
		return 0, err
	default:
	}
	if left.Load() != 0 {
		return 0, fmt.Errorf("%s: %d of %d records are missing", topic, left.Load(), records)
	}
	return took, nil
}
