package source

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// A slow disk or link delays Fetch alone, and a request that is sent again takes as long again. So a Fetch is not given up for its
// duration, but only if its broker answers nothing at all, or its connection stays silent for longer than any consumer would wait.

const (
	// fetchTimeout is how long a connection may be silent beyond the wait of its Fetch: the socket.timeout.ms of librdkafka.
	fetchTimeout = time.Minute
	// maxFetchTime bounds a response whose bytes keep arriving. It is the longest timeout that franz-go accepts.
	maxFetchTime = 15 * time.Minute
	// pingAfter is how long a broker may be silent on all connections before it has to answer a small request.
	pingAfter = 5 * time.Second
	// lateAfter is the time from which a Fetch counts as late. A dead broker has been noticed by then.
	lateAfter = pingAfter + kafka.RequestTimeout
	// lateCheck is the time between two looks at a late Fetch.
	lateCheck = time.Second
)

// fetchConn is a connection for Fetch requests.
type fetchConn struct {
	conn
	received       kafka.LastTime // of any byte
	throttledUntil time.Time
}

func (b *broker) newConn() *fetchConn {
	c := new(fetchConn)
	c.conn = conn{timeout: maxFetchTime, heard: []*kafka.LastTime{&c.received, &b.heard}}
	return c
}

// trouble is a Fetch that is late or has failed.
type trouble struct {
	err error
	at  time.Time
}

// Trouble returns why reads of a log have recently been late or have failed, naming its leader; nil if they have not. It does not block.
func (s *Source) Trouble(log fetch.Log) error {
	leader, _ := s.Leader(log)
	s.mu.Lock()
	b := s.brokers[leader]
	s.mu.Unlock()
	if b == nil {
		return nil
	}
	return b.recentTrouble()
}

func (b *broker) recentTrouble() error {
	if t := b.trouble.Load(); t != nil && time.Since(t.at) < avoidFor {
		return t.err
	}
	return nil
}

// supervised sends a Fetch request, and gives it up as described above.
func (b *broker) supervised(c *fetchConn, req *kmsg.FetchRequest) (kmsg.Response, error) {
	s := b.source
	ctx, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)
	sent := time.Now()
	if sent.Before(c.throttledUntil) { // the client holds the request back
		sent = c.throttledUntil
	}
	timeout := fetchTimeout + time.Duration(req.MaxWaitMillis)*time.Millisecond
	timer := time.AfterFunc(time.Until(sent)+pingAfter, func() {
		s.start(func() { cancel(b.supervise(ctx, c, sent, timeout)) })
	})
	defer timer.Stop()
	resp, err := c.request(ctx, s.dir, b.id, req)
	if err == nil || s.ctx.Err() != nil {
		return resp, err
	}
	if cause := context.Cause(ctx); cause != nil {
		c.close() // a cancelled request leaves it open
		s.dir.RefreshSoon()
		err = cause
		b.log.Warn("a read of records has timed out; lanes, views and filtered fetches of this broker's partitions wait", zap.Error(err))
	}
	b.trouble.Store(&trouble{fmt.Errorf("a Fetch from broker %d has failed: %w", b.id, err), time.Now()})
	return nil, err
}

// supervise returns why a Fetch is given up, or nil once ctx has ended.
func (b *broker) supervise(ctx context.Context, c *fetchConn, sent time.Time, timeout time.Duration) error {
	for {
		took := time.Since(sent)
		if min(took, c.received.Since(time.Now())) >= timeout {
			return fmt.Errorf("the broker has sent nothing of its response for %v", timeout)
		}
		if took >= lateAfter {
			err := fmt.Errorf("broker %d takes %v or more to answer a Fetch; its disk or the network is slow", b.id, took.Truncate(time.Second))
			b.trouble.Store(&trouble{err, time.Now()})
			b.log.Warn("a read of records is late; lanes, views and filtered fetches of this broker's partitions are slow", zap.Error(err))
		}
		if b.heard.Since(time.Now()) >= pingAfter {
			if err := b.ping(); err != nil && b.heard.Since(time.Now()) >= pingAfter {
				return fmt.Errorf("the broker answers no other request either: %w", err)
			}
		}
		if !await.Sleep(ctx, min(lateCheck, pingAfter-b.heard.Since(time.Now()))) {
			return nil
		}
	}
}

// ping sends a request that needs no disk, one for all connections that wait.
func (b *broker) ping() error {
	_, err, _ := b.pings.Do("", func() (any, error) {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = kafka.SoftwareName, kafka.SoftwareVersion
		ctx, cancel := context.WithTimeout(b.source.ctx, b.source.dir.Patience(kafka.RequestTimeout))
		defer cancel()
		resp, err := b.source.Request(ctx, b.id, req)
		if err == nil {
			b.heard.Set(time.Now())
		}
		return resp, err
	})
	return err
}

// whileNeeded returns a context for a read that ends if the broker is in trouble and another one leads the log.
func (b *broker) whileNeeded(ctx context.Context, log fetch.Log) (needed context.Context, stop func()) {
	needed, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(lateAfter, func() {
		defer cancel()
		for waiting := true; waiting; waiting = await.Sleep(needed, lateCheck) {
			if b.recentTrouble() == nil {
				continue
			}
			if leader, _ := b.source.Leader(log); leader != b.id {
				return
			}
			if b.source.metadataDue(log.Topic) {
				b.source.dir.RefreshTopicSoon(log.Topic)
			}
		}
	})
	return needed, func() {
		timer.Stop()
		cancel()
	}
}
