package migrate

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

// Unchanged groups are compared too: Kafka may have let offsets expire, or a group may have moved back.
const (
	// sweepRounds is the time from one sweep to the next, for each batch of resting groups, up to maxSweepRounds.
	sweepRounds    = 60
	maxSweepRounds = 30 * sweepRounds
)

// sweep spreads the groups without members over the rounds, so that they neither load Kafka nor hold up the running ones.
type sweep struct {
	resting []string // not compared yet
	rounds  int      // until the next sweep
}

func (s *sweep) begin(resting []string) {
	s.resting = resting
	s.rounds = min(sweepRounds*(1+len(resting)/batchGroups), maxSweepRounds)
}

func (s *sweep) ended() bool { return s.rounds <= 0 && len(s.resting) == 0 }

// next returns the groups of one round.
func (s *sweep) next() []string {
	batch := s.resting[:min(len(s.resting), batchGroups)]
	s.resting = s.resting[len(batch):]
	s.rounds--
	return batch
}

// queueUnchanged queues the groups whose turn it is in this round. An error means that another daemon leads.
func (m *Mirror) queueUnchanged() error {
	m.collecting.Lock()
	defer m.collecting.Unlock()
	now := m.cfg.Clock.Now()
	if m.sweep.ended() {
		all, err := m.loop.Changed(new(coordinator.Cursor), m.mirrors)
		if err != nil {
			return err
		}
		for _, c := range all.Groups {
			m.backlog.compare(now, c.Group)
		}
		m.sweep.begin(all.Resting)
	}
	m.backlog.compare(now, m.sweep.next()...)
	m.backlog.compare(now, m.dueRenewals(now)...)
	return nil
}

// postpone requeues a failed job, and returns for how long its group has not been mirrored. A denied group waits for the next multiple of
// sweepRounds, unless the operator has asked for the mirror. Each denial is a line in a broker's log.
func (m *Mirror) postpone(j *job) time.Duration {
	now := m.cfg.Clock.Now()
	denied := !m.writing && (errors.Is(j.err, kerr.GroupAuthorizationFailed) || errors.Is(j.err, kerr.TopicAuthorizationFailed))
	idle := !j.HasMembers && now.Sub(time.UnixMilli(j.LastCommit)) >= activeAfterCommit
	if denied && idle && (j.Link == nil || !j.Link.Deleted) { // the next sweep has it again
		m.backlog.drop(j.Name)
		return 0
	}
	return m.backlog.failed(j.Name, now, denied)
}
