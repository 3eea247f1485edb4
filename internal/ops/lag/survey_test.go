package lag

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
	"github.com/coordinatord/coordinatord/keyrange"
)

// story is a group of one member on a log of 100 records, under a monitor.
type story struct {
	*model
	t       *testing.T
	group   Group
	monitor *Monitor
	pass    func(rounds int)
}

func (s *story) commit(offset int64) {
	s.group.Topics, s.group.Active = readerAt("topic", offset).group().Topics, time.Now()
	s.group.Topics[0].Whole = true
}

func (s *story) join() {
	s.group.Members, s.group.Active = 1, time.Now()
	s.group.Joins++
	s.group.Lost = false
}

func (s *story) leave(timedOut bool) {
	s.group.Members, s.group.Active = 0, time.Now()
	s.group.Lost, s.group.Linger = timedOut, 0
}

// stays checks in each round of a time whether the group is stalled.
func (s *story) stays(stalled bool, d time.Duration) {
	s.t.Helper()
	for round := range d / interval {
		s.pass(1)
		require.Equal(s.t, stalled, len(s.monitor.Last().Survey.Stalls) > 0, "after %v", round*interval)
	}
}

func (s *story) stalls() {
	s.t.Helper()
	s.stays(false, stall.Patience)
	s.stays(true, time.Minute)
}

func TestProvenStalls(t *testing.T) {
	const long = 15 * time.Minute
	for name, tell := range map[string]func(*story){
		"a hang outlasts its members, and ends with a commit": func(s *story) {
			s.stalls()
			s.leave(false)
			s.stays(true, long)
			s.join()
			s.stays(true, time.Minute)
			s.commit(8)
			s.stays(false, interval)
		},
		"a member times out early": func(s *story) {
			s.stays(false, 2*interval)
			s.leave(true)
			s.stays(false, stall.Patience-2*interval)
			s.stays(true, long)
		},
		"the only reader of a topic times out": func(s *story) {
			s.stalls()
			s.group.Lost, s.group.Topics[0].Whole = true, false
			s.stays(true, long)
		},
		"members crash between the measurements": func(s *story) {
			for start := range 6 {
				s.join()
				s.leave(false)
				s.stays(start >= 3, 2*time.Minute)
			}
		},
		"retention passes a hang": func(s *story) {
			s.stalls()
			s.start = 50
			s.stays(true, time.Minute)
		},
		"a stop and a later start": func(s *story) {
			s.stays(false, 2*interval)
			s.leave(false)
			s.stays(false, 5*time.Minute)
			s.join()
			s.stays(false, stall.Patience/2)
		},
		"a static member stops": func(s *story) {
			s.group.Linger = 5 * time.Minute
			s.stays(false, s.group.Linger)
			s.leave(true)
			s.stays(false, long)
		},
		"a quiet topic gets one record": func(s *story) {
			s.stays(false, interval)
			s.commit(100)
			s.stays(false, long)
			s.write(1, 1, evenKeys)
			s.stalls()
		},
		"markers and aborted records": func(s *story) {
			s.transaction(5, true)
			s.transaction(5, false)
			s.commit(105)
			s.stays(false, long)
		},
		"a client commits its last record": func(s *story) {
			s.stays(false, interval)
			s.commit(99)
			s.transaction(5, false)
			s.stays(false, long)
			s.write(1, 1, evenKeys)
			s.stalls()
		},
		"a last record is in doubt until the group stays at another": func(s *story) {
			doubts := func() []stall.Stall { return s.monitor.Last().Survey.Doubts[s.group.Name] }
			s.commit(99)
			s.stays(false, 2*stall.Patience)
			require.Len(s.t, doubts(), 1)
			require.True(s.t, doubts()[0].Last)
			s.write(1, 1, evenKeys)
			s.commit(100)
			s.stays(false, long)
			require.Empty(s.t, doubts())
			require.Empty(s.t, s.monitor.Last().Stalls(new(s.monitor.Meter.Measure(s.t.Context(), s.group))))
		},
		"a lane waits while its member works through another, until it is retried or the other has ended": func(s *story) {
			const half = 1 << 31
			s.write(1000, 10, evenKeys)
			lanes := []progress.Reader{{Member: "m", Slots: keyrange.Range{Hi: half - 1}}, {Member: "m", Slots: keyrange.Range{Lo: half, Hi: math.MaxUint32}}}
			s.group.Readers = progress.Readers{{Topic: topicName}: lanes}
			other := int64(8)
			work := func(stalled bool, d time.Duration) {
				for range d / interval {
					other += 10
					s.group.Topics[0].Positions[0].Steps[1].Offset = other
					s.stays(stalled, interval)
				}
			}
			s.group.Topics[0].Positions[0].Steps = []Step{{0, 7}, {half, other}}
			work(false, 3*stall.Patience)
			require.Empty(s.t, s.monitor.Last().Stalls(new(s.monitor.Meter.Measure(s.t.Context(), s.group))))
			lanes[0].Balks = true
			work(false, stall.Patience-interval)
			work(true, stall.Patience)

			lanes[0].Balks = false
			s.group.Topics[0].Positions[0].Steps = []Step{{0, 50}, {half, 1100}}
			s.stays(false, stall.Patience)
			s.stays(true, stall.Patience)
		},
		"a hang behind an open transaction, which only a reader of uncommitted records can have": func(s *story) {
			s.stable = 3
			s.stays(false, long)
			s.answer.Uncommitted = true
			s.stalls()
		},
		"a lane that is ahead waits for its member's older records, although a rebalance has made that fetch it again": func(s *story) {
			const half = 1 << 31
			s.write(1000, 10, evenKeys)
			s.group.Readers = progress.Readers{{Topic: topicName}: {
				{Member: "m", Slots: keyrange.Range{Hi: half - 1}, Balks: true}, {Member: "m", Slots: keyrange.Range{Lo: half, Hi: math.MaxUint32}, Balks: true},
			}}
			s.group.Topics[0].Positions[0].Steps = []Step{{0, 500}, {half, 0}}
			other := &s.group.Topics[0].Positions[0].Steps[1].Offset
			for ; *other < 500+10*int64(stall.Patience/interval-2); *other += 10 {
				s.stays(false, interval)
			}
			for range 4 {
				*other += 10
				s.pass(1)
			}
			s.stays(true, interval)
		},
		"a record crashes one member after another, while each advances in another lane": func(s *story) {
			const half = 1 << 31
			s.write(3000, 10, evenKeys)
			lanes := []progress.Reader{{Slots: keyrange.Range{Hi: half - 1}}, {Slots: keyrange.Range{Lo: half, Hi: math.MaxUint32}}}
			bystanders := []progress.Reader{{Member: "a"}, {Member: "b"}, {Member: "c"}}
			s.group.Readers = progress.Readers{{Topic: topicName}: lanes, {Topic: topicName, Number: 1}: bystanders}
			s.group.Topics[0].Positions[0].Steps = []Step{{0, 7}, {half, 8}}
			work := func(member string, stalled bool, d time.Duration) {
				lanes[0].Member, lanes[1].Member = member, member
				for range d / interval {
					s.group.Topics[0].Positions[0].Steps[1].Offset += 10
					s.stays(stalled, interval)
				}
			}
			for _, b := range bystanders { // the lane moves among members that stay
				work(b.Member, false, stall.Patience)
			}
			work("stopped", false, stall.Patience)
			work("its successor", false, 2*stall.Patience)
			work("the next", false, stall.Patience/2)
			work("another", false, stall.Patience/2-interval)
			work("the last", true, stall.Patience)

			s.group.Topics[0].Positions[0].Steps[0].Offset = 50
			work("killed", false, interval)
			s.stays(false, 45*time.Second) // its session
			work("the heir", false, 2*interval)
			work("the heir", true, stall.Patience)
		},
		"a topic that is no longer read": func(s *story) {
			s.group.Topics[0].Whole = false
			s.stays(false, long)
		},
		"no commit": func(s *story) {
			s.commit(-1)
			s.answer.Positions = map[int32]readers.Position{0: {Began: -1, Last: -1}}
			s.stays(false, long)
			s.answer.Positions[0] = readers.Position{Began: 3, Last: 100}
			s.stalls()
		},
		"an outage neither proves nor ends a stall": func(s *story) {
			s.stays(false, interval)
			require.Equal(s.t, 1, s.monitor.Last().Survey.Early)
			s.listErr = errors.New("away")
			s.stays(false, long)
			require.Equal(s.t, 1, s.monitor.Last().Survey.Blind)
			s.listErr = nil
			s.stays(false, stall.Patience/2)
			s.pass(int(stall.Patience / interval))
			s.listErr = errors.New("away")
			s.stays(true, long)
		},
		"records that cannot be read": func(s *story) {
			s.fetchCode = kerr.TopicAuthorizationFailed.Code
			s.stays(false, long)
			require.Equal(s.t, 1, s.monitor.Last().Survey.Blind)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &story{model: newModel(), t: t}
				s.write(100, 10, evenKeys)
				s.join()
				s.commit(7)
				s.monitor, s.pass = startMonitor(t, s.model, func(context.Context) ([]Group, error) { return []Group{s.group}, nil })
				tell(s)
			})
		})
	}
}
