package migrate

import (
	"context"
	"time"
)

// maxCollectInterval bounds the error of the delay. The image has only the last commit of a partition, so the mirror learns the time of
// an earlier one only by looking before the next.
const maxCollectInterval = time.Second

// watchChanges queues the changed groups until ctx ends, also while a batch waits for Kafka.
func (m *Mirror) watchChanges(ctx context.Context) {
	for ctx.Err() == nil {
		due, stop := m.cfg.Clock.NewTimer(maxCollectInterval)
		select {
		case <-due:
			m.collect()
		case done := <-m.scrapes:
			m.collect()
			close(done)
		case <-ctx.Done():
		}
		stop()
	}
}

// awaitChanges has the changes up to now queued. It gives up if the loop is stalled, which is when metrics matter most.
func (m *Mirror) awaitChanges() {
	timeout, stop := m.cfg.Clock.NewTimer(maxCollectInterval)
	defer stop()
	done := make(chan struct{})
	select {
	case m.scrapes <- done:
	case <-timeout:
		return
	}
	select {
	case <-done:
	case <-timeout:
	}
}

// collect queues the groups that have changed since its last call. It reports false if the mirror is off or another daemon leads.
func (m *Mirror) collect() bool {
	m.collecting.Lock()
	defer m.collecting.Unlock()
	if !m.writing && !m.cfg.Adopts() {
		return false
	}
	changes, err := m.loop.Changed(&m.cursor, m.mirrors)
	if err != nil {
		return false
	}
	if changes.All { // a new term
		m.sweep.begin(changes.Resting)
	}
	for _, c := range changes.Groups {
		m.backlog.changed(c.Group, c.At, c.Running)
	}
	return true
}
