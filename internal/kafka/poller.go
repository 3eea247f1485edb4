package kafka

import (
	"context"
	"sync"
	"time"
)

const (
	// pollEvery is the least pause between two regular rounds of a poller.
	pollEvery = 5 * time.Second
	// pollDutyCycle is the least ratio of the pause after a regular round to the duration of that round.
	pollDutyCycle = 20
	// pollIdle is how long a poller keeps refreshing data that is not read.
	pollIdle = 2 * time.Minute
	// pollTimeout bounds how long a caller waits for a round.
	pollTimeout = time.Second
)

// poller repeats a request to Kafka in the background. Callers that need fresh data share one extra round.
type poller struct {
	patience func(base time.Duration) time.Duration
	wake     chan struct{} // capacity 1

	mu     sync.Mutex
	next   chan struct{} // closed at the end of the round that begins next
	failed bool          // the last round has failed, or the present one is late
}

func newPoller(patience func(time.Duration) time.Duration) *poller {
	return &poller{patience: patience, wake: make(chan struct{}, 1), next: make(chan struct{})}
}

// run calls round until ctx ends. Regular rounds take at most a twentieth of the time, however large the cluster is.
func (p *poller) run(ctx context.Context, round func(ctx context.Context, regular bool) error) {
	timer := time.NewTimer(pollEvery)
	defer timer.Stop()
	for {
		regular := false
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
			regular = true
		}
		p.mu.Lock()
		done := p.next
		p.next = make(chan struct{})
		p.mu.Unlock()
		begin := time.Now()
		bounded, cancel := context.WithTimeout(ctx, p.patience(retryTimeout))
		err := round(bounded, regular)
		cancel()
		p.setFailed(err != nil)
		close(done)
		if regular && err == nil {
			timer.Reset(max(pollEvery, pollDutyCycle*time.Since(begin)))
		} else if regular {
			timer.Reset(pollEvery)
		}
	}
}

func (p *poller) setFailed(failed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed = failed
}

// request triggers an extra round and, with wait, waits for its end for at most pollTimeout. While Kafka fails, only the regular
// rounds run.
func (p *poller) request(wait bool) {
	p.mu.Lock()
	done, failed := p.next, p.failed
	p.mu.Unlock()
	if failed {
		return
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
	if wait {
		select {
		case <-done:
		case <-time.After(p.patience(pollTimeout)):
			p.setFailed(true)
		}
	}
}
