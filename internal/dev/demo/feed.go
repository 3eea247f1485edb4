package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// feed writes records to a topic of one partition.
type feed struct {
	t      *trace
	topic  string
	keys   *keys
	client *kgo.Client

	mu   sync.Mutex // guards dice and err
	dice *rand.Rand
	err  error // the first record that was refused
}

func newFeed(bootstrap, topic string, t *trace, k *keys, seed uint64) (*feed, error) {
	// Consumers with the client id of a producer on their host would get no lanes.
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ClientID("feed"),
		kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(1<<20))
	if err != nil {
		return nil, err
	}
	return &feed{t: t, topic: topic, keys: k, client: client, dice: rand.New(rand.NewPCG(seed, uint64(len(topic))))}, nil
}

func (f *feed) close() { f.client.Close() }

// send produces one record asynchronously; "" draws a random key.
func (f *feed) send(key string) {
	f.mu.Lock()
	if key == "" {
		key = f.keys.draw(f.dice)
	}
	f.mu.Unlock()
	at := f.t.now()
	// A record that was sent before the demo ends must be counted, so the context is not the demo's.
	f.client.Produce(context.Background(), &kgo.Record{Key: []byte(key)}, func(r *kgo.Record, err error) {
		if err != nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.err == nil {
				f.err = fmt.Errorf("cannot produce to the topic %s: %w", f.topic, err)
			}
			return
		}
		f.t.write(r.Offset, key, at)
	})
}

// flush waits until all that was sent is written.
func (f *feed) flush(ctx context.Context) error {
	if err := f.client.Flush(ctx); err != nil {
		return context.Cause(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// backlog writes n records at once.
func (f *feed) backlog(ctx context.Context, n int) error {
	for range n {
		f.send("")
	}
	return f.flush(ctx)
}

// steady writes so many records a second until it is stopped. It skips those that would put it further ahead of the consumers than a
// time, because a machine that has become busy processes less than was planned.
func (f *feed) steady(perSecond float64, ahead time.Duration) (stop func(context.Context) error) {
	quit, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		began, sent := time.Now(), 0
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
			}
			due := int(time.Since(began).Seconds() * perSecond)
			for range min(due-sent, int(ahead.Seconds()*perSecond)-f.t.lag()) {
				f.send("")
			}
			sent = due // skipped records are not sent later
		}
	}()
	once := sync.OnceFunc(func() { close(quit) })
	return func(ctx context.Context) error {
		once()
		<-ended
		return f.flush(ctx)
	}
}
