package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// viewConnections counts the connections on which the daemon fetches from the broker, on a backlog and then at the end of the logs.
func viewConnections(ctx context.Context, e *env) error {
	var count fetchConnections
	if _, err := e.filled(ctx, thousandPartitions); err != nil {
		return err
	}
	p, err := e.watchBroker(count.watch)
	if err != nil {
		return err
	}
	defer p.close()
	direct := e.kafka
	e.kafka = e.pumpAt
	defer func() { e.kafka = direct }()
	_, err = e.runPass(ctx, pass{shape: thousandPartitions, factor: viewFactor, read: func(ctx context.Context, addr string, b workload) error {
		readers, err := openReaders(addr, b)
		if err != nil {
			return err
		}
		defer readers.close()
		if err := readers.readShares(ctx); err != nil {
			return err
		}
		time.Sleep(2 * time.Second) // the consumers go on fetching
		return nil
	}})
	if err != nil {
		return err
	}
	peak := count.add(0)
	if peak == 0 {
		return errors.New("no fetch of the daemon has passed the proxy")
	}
	e.table.addCondition(fmt.Sprintf("view of %d partitions: the daemon's reading connections to the broker", thousandPartitions.partitions), float64(peak), 8)
	return nil
}

// fetchConnections counts the open connections that have carried a Fetch of the daemon itself.
type fetchConnections struct {
	mu         sync.Mutex
	open, peak int
}

func (f *fetchConnections) add(n int) (peak int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open += n
	f.peak = max(f.peak, f.open)
	return f.peak
}

func (f *fetchConnections) watch() func(request) {
	fetches := false
	return func(r request) {
		switch {
		case r == nil && fetches:
			f.add(-1)
		case r != nil && !fetches && r.key() == kmsg.Fetch && r.ofDaemon():
			fetches = true
			f.add(1)
		}
	}
}
