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

// due returns the groups that have changed, and those whose turn it is.
func (m *Mirror) due() ([]string, error) {
	first := m.cursor == coordinator.Cursor{}
	changed, resting, err := m.loop.Changed(&m.cursor, m.mirrors)
	switch {
	case err != nil:
		return nil, err
	case first || resting != nil: // a new term
		m.sweep.begin(resting)
	case m.sweep.ended():
		running, resting, err := m.loop.Changed(new(coordinator.Cursor), m.mirrors)
		if err != nil {
			return nil, err
		}
		changed = append(changed, running...)
		m.sweep.begin(resting)
	}
	return append(changed, m.sweep.next()...), nil
}

// postpone spares Kafka the retries of a failed job, unless the operator has asked for the mirror. Each denial is a line in a broker's log.
func (m *Mirror) postpone(j *job) {
	switch idle := !j.HasMembers && m.cfg.Clock.Now().Sub(time.UnixMilli(j.LastCommit)) >= activeAfterCommit; {
	case m.writing || !errors.Is(j.err, kerr.GroupAuthorizationFailed) && !errors.Is(j.err, kerr.TopicAuthorizationFailed):
	case idle && (j.Link == nil || !j.Link.Deleted): // the next sweep has it again
		delete(m.pending, j.Name)
	default:
		m.denied[j.Name] = true
	}
}
