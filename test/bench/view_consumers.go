package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const consumerClientID = "bench-consumer"

// workload is the records of a topic or view, in a share for each consumer.
type workload struct {
	topic  string
	shares []share
}

type share struct {
	partitions []int32
	records    int
}

// workloadOf has a share for each partition of a real topic.
func workloadOf(t *filledTopic) workload {
	b := workload{topic: t.name}
	for p := range t.partitions {
		b.shares = append(b.shares, share{[]int32{int32(p)}, t.perPartition})
	}
	return b
}

// merged returns the workload for a single consumer.
func (b workload) merged() workload {
	var all share
	for _, s := range b.shares {
		all = share{append(all.partitions, s.partitions...), all.records + s.records}
	}
	return workload{b.topic, []share{all}}
}

// shareReader is a consumer with its own connections, a fixed assignment, and the default fetch sizes.
type shareReader struct {
	share
	client   *kgo.Client
	consumed int
}

type shareReaders []*shareReader

func openReaders(addr string, b workload) (readers shareReaders, err error) {
	for _, s := range b.shares {
		from := map[int32]kgo.Offset{}
		for _, p := range s.partitions {
			from[p] = kgo.NewOffset().At(0)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ClientID(consumerClientID), kgo.KeepRetryableFetchErrors(),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{b.topic: from}))
		if err != nil {
			readers.close()
			return nil, err
		}
		readers = append(readers, &shareReader{share: s, client: client})
	}
	return readers, nil
}

func (rs shareReaders) close() {
	var wg sync.WaitGroup
	for _, r := range rs {
		wg.Go(r.client.Close)
	}
	wg.Wait()
}

// readUpTo polls until the reader has consumed n records in all.
func (r *shareReader) readUpTo(ctx context.Context, n int) error {
	for progress := time.Now(); r.consumed < n; {
		poll, cancel := context.WithDeadline(ctx, progress.Add(progressTimeout))
		fetches := r.client.PollRecords(poll, n-r.consumed)
		cancel()
		if fetches.NumRecords() > 0 {
			progress = time.Now()
		}
		for _, failed := range fetches.Errors() {
			// The client would retry a batch that the daemon refuses for ever.
			if !kerr.IsRetriable(failed.Err) || errors.Is(failed.Err, kerr.CorruptMessage) {
				return fmt.Errorf("a consumer has stopped after %d of %d records: %w", r.consumed, r.records, failed.Err)
			}
		}
		r.consumed += fetches.NumRecords()
	}
	return nil
}

// readShares has all readers consume their shares at once.
func (rs shareReaders) readShares(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	for _, r := range rs {
		wg.Go(func() {
			if err := r.readUpTo(ctx, r.records); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

func readAtFullSpeed(ctx context.Context, addr string, b workload) error {
	readers, err := openReaders(addr, b)
	if err != nil {
		return err
	}
	defer readers.close()
	return readers.readShares(ctx)
}

// readPaced returns a reading in which the slowest consumer takes at least d, and the speeds rise evenly to fastest times its speed.
// The consumers advance in common steps, so their distances are the same on a busy machine.
func readPaced(d time.Duration, fastest float64) func(context.Context, string, workload) error {
	const steps = 1000
	return func(ctx context.Context, addr string, b workload) error {
		readers, err := openReaders(addr, b)
		if err != nil {
			return err
		}
		defer readers.close()
		tick := time.NewTicker(d / steps)
		defer tick.Stop()
		for step := range steps {
			<-tick.C
			for i, r := range readers {
				speed := 1 + (fastest-1)*float64(i)/float64(len(readers)-1)
				if err := r.readUpTo(ctx, int(float64(r.records)*min(1, speed*float64(step+1)/steps))); err != nil {
					return err
				}
			}
		}
		return nil
	}
}
