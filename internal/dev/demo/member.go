package demo

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

// member is a range member with one worker. It is named after the worker.
type member struct {
	name   string
	client *worker.Client
	net    *network
	t      *trace
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // valid once ended is closed
}

// startMember lets a worker join the group. failed is called if it ends by itself.
func startMember(name, bootstrap string, session time.Duration, h *simulatedHandler, log *slog.Logger, failed func(error)) (*member, error) {
	m := &member{name: name, net: newNetwork(), t: h.t, ended: make(chan struct{})}
	client, err := worker.New(worker.Config{
		Brokers: []string{bootstrap}, Group: group, Topics: []string{topic}, Handler: h.ranges,
		Workers: []worker.Worker{{ID: name}}, Concurrency: 1,
		SessionTimeout: session, HeartbeatInterval: heartbeat, CommitInterval: commitInterval, ShutdownTimeout: shutdown,
		OnLost:  func([]worker.Range) { h.t.lose(name, uncommitted) },
		Logger:  log.With("worker", name),
		Options: []kgo.Opt{kgo.Dialer(m.net.dial)},
	})
	if err != nil {
		return nil, err
	}
	m.client = client
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	go func() {
		m.err = client.Run(ctx)
		close(m.ended)
		if ctx.Err() == nil {
			failed(fmt.Errorf("the worker %s ended: %w", name, m.err))
		}
	}()
	return m, nil
}

// leave lets the worker finish, commit, release its ranges and leave the group.
func (m *member) leave() error {
	m.cancel()
	<-m.ended
	return m.err
}

// kill simulates kill -9: the worker's running handlers do not count, and it can send nothing more. It returns the moment, and the
// ranges that the worker had. All records that were written before committedBy are known to be committed.
func (m *member) kill(committedBy time.Duration) (event, []worker.RangeStatus) {
	ranges := m.client.Status().Ranges
	e := m.t.kill(m.name, uncommitted+m.t.now()-committedBy)
	m.net.cut()
	m.cancel()
	return e, ranges
}
