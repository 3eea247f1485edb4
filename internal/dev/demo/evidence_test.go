package demo

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// story builds a trace by hand: each step is an event.
type story struct {
	records []record
	runs    []run
	mishaps []mishap
	seq     int
}

func (s *story) now() event {
	s.seq++
	return event{s.seq, time.Duration(s.seq) * time.Millisecond}
}

func (s *story) write(keys ...string) *story {
	for _, k := range keys {
		s.records = append(s.records, record{key: k})
	}
	return s
}

func (s *story) begin(worker string, lease uint64, offset int64) int {
	key := ""
	if offset >= 0 && offset < int64(len(s.records)) {
		key = s.records[offset].key
	}
	s.runs = append(s.runs, run{offset: offset, key: key, worker: worker, lease: lease, begin: s.now()})
	return len(s.runs) - 1
}

func (s *story) end(i int) { s.runs[i].end, s.runs[i].done = s.now(), true }

// do is a run from its begin to its end.
func (s *story) do(worker string, lease uint64, offsets ...int64) *story {
	for _, o := range offsets {
		s.end(s.begin(worker, lease, o))
	}
	return s
}

func (s *story) judge() oracle.Verdict { return verdictOf(s.records, s.runs, s.mishaps) }

func (s *story) mishap(c oracle.Cause, worker string) {
	s.mishaps = append(s.mishaps, mishap{c, worker, time.Second, s.now()})
}

func rules(v oracle.Verdict) []oracle.Rule {
	var out []oracle.Rule
	for _, x := range v.Violations {
		out = append(out, x.Rule)
	}
	return out
}

func TestOracleAcceptsOrderPerKey(t *testing.T) {
	s := (&story{}).write("a", "b", "a", "b")
	s.do("w0", 5, 1, 3).do("w1", 6, 0) // b overtakes a, which is in order
	s.do("w2", 9, 2)                   // a moves
	v := s.judge()
	require.Empty(t, v.Violations)
	require.Empty(t, v.Lost)
	require.Empty(t, v.Duplicates)
	require.Equal(t, 4, v.Processed)
	require.Equal(t, 4, v.Handled)
}

func TestOracleFindsPlantedFaults(t *testing.T) {
	for name, c := range map[string]struct {
		plant func(s *story)
		rules []oracle.Rule
		lost  []int64
	}{
		"a later record of a key first": {func(s *story) { s.do("w0", 5, 2, 0, 1, 3) }, []oracle.Rule{oracle.Gap}, nil},
		"a record is skipped":           {func(s *story) { s.do("w0", 5, 0, 1, 4, 3) }, []oracle.Rule{oracle.Gap}, []int64{2}},
		"a new owner begins too late": {func(s *story) {
			s.do("w0", 5, 0, 1)
			s.do("w1", 6, 4, 3)
		}, []oracle.Rule{oracle.Gap}, []int64{2}},
		"two handlers of a key": {func(s *story) {
			first := s.begin("w0", 5, 0)
			second := s.begin("w1", 6, 0)
			s.end(first)
			s.end(second)
			s.do("w1", 6, 1, 2, 3)
		}, []oracle.Rule{oracle.Overlap}, nil},
		"the next record before the one that runs has ended": {func(s *story) {
			first := s.begin("w0", 5, 0)
			second := s.begin("w0", 5, 2)
			s.end(first)
			s.end(second)
			s.do("w0", 5, 1, 3)
		}, []oracle.Rule{oracle.Gap, oracle.Overlap}, nil},
		"a handler that never ended is not done": {func(s *story) {
			s.do("w0", 5, 1, 3)
			s.begin("w0", 5, 0)
			s.begin("w1", 6, 2)
		}, []oracle.Rule{oracle.Gap, oracle.Overlap}, []int64{0, 2}},
		"an old owner goes on": {func(s *story) {
			s.do("w0", 5, 0).do("w1", 6, 2).do("w0", 5, 2)
			s.do("w0", 5, 1, 3)
		}, []oracle.Rule{oracle.Stale}, nil},
		"a record that nobody wrote": {func(s *story) {
			s.do("w0", 5, 0, 1, 2, 3)
			s.do("w0", 5, 99)
		}, []oracle.Rule{oracle.Foreign}, nil},
		"another record at an offset": {func(s *story) {
			s.do("w0", 5, 0, 1, 2, 3)
			s.runs[3].key = "a"
		}, []oracle.Rule{oracle.Foreign}, []int64{3}},
		"nobody handles a record": {func(s *story) { s.do("w0", 5, 0, 1, 2) }, nil, []int64{3}},
		"a failed run is not done": {func(s *story) {
			s.do("w0", 5, 0, 1, 2, 3)
			s.runs[0].done = false
		}, []oracle.Rule{oracle.Gap}, []int64{0}},
	} {
		t.Run(name, func(t *testing.T) {
			s := (&story{}).write("a", "b", "a", "b")
			if name == "a record is skipped" || name == "a new owner begins too late" {
				s.write("a")
			}
			c.plant(s)
			v := s.judge()
			require.Equal(t, c.rules, rules(v), "%v", v.Violations)
			var lost []int64
			for _, r := range v.Lost {
				lost = append(lost, r.Offset)
			}
			require.Equal(t, c.lost, lost)
			require.Equal(t, len(s.records)-len(c.lost), v.Processed)
		})
	}
}

func TestOracleExplainsDuplicates(t *testing.T) {
	for name, c := range map[string]struct {
		plant func(s *story)
		want  map[oracle.Cause]int
	}{
		"killed": {func(s *story) {
			s.do("w0", 5, 0, 1)
			s.mishap(causeKill, "w0")
			s.do("w1", 6, 0, 1)
		}, map[oracle.Cause]int{causeKill: 2}},
		"another worker was killed": {func(s *story) {
			s.do("w0", 5, 0, 1)
			s.mishap(causeKill, "w7")
			s.do("w1", 6, 0, 1)
		}, map[oracle.Cause]int{oracle.Unexplained: 2}},
		"killed before": {func(s *story) {
			s.mishap(causeKill, "w0")
			s.do("w0", 5, 0, 1).do("w1", 6, 0)
		}, map[oracle.Cause]int{oracle.Unexplained: 1}},
		"killed long after it had committed": {func(s *story) {
			s.do("w0", 5, 0)
			s.seq += 1001
			s.do("w0", 5, 1)
			s.mishap(causeKill, "w0")
			s.do("w1", 6, 0, 1)
		}, map[oracle.Cause]int{causeKill: 1, oracle.Unexplained: 1}},
		"a session ended while the handler ran": {func(s *story) {
			i := s.begin("w0", 5, 0)
			s.mishap(causeSession, "w0")
			s.end(i)
			s.do("w1", 6, 0, 1)
		}, map[oracle.Cause]int{causeSession: 1}},
		"a plain consumer": {func(s *story) {
			s.do("w0", 5, 0, 1).do("plain", 0, 0, 1)
		}, map[oracle.Cause]int{causePlain: 2}},
		"after a plain consumer": {func(s *story) {
			s.do("plain", 0, 0, 1).do("w0", 5, 1)
		}, map[oracle.Cause]int{oracle.Unexplained: 1}},
		"a rewind of a key is no reordering": {func(s *story) {
			s.records = []record{{key: "a"}, {key: "a"}}
			s.do("w0", 5, 0, 1)
			s.mishap(causeKill, "w0")
			s.do("w1", 6, 0, 1)
		}, map[oracle.Cause]int{causeKill: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			s := (&story{}).write("a", "b")
			c.plant(s)
			v := s.judge()
			require.Empty(t, v.Violations)
			require.Empty(t, v.Lost)
			require.Equal(t, c.want, v.Duplicates)
			require.Len(t, v.Unexplained, c.want[oracle.Unexplained])
		})
	}
}

// A random history of workers that do everything right is accepted, whatever the interleaving; with one random fault it is
// not.
func TestOracleOnRandomHistories(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := history(r)
		v := s.judge()
		require.Empty(t, v.Violations, "seed %d", seed)
		require.Empty(t, v.Lost, "seed %d", seed)
		require.Empty(t, v.Duplicates, "seed %d", seed)

		s = history(r)
		what := plantOne(s, r)
		v = s.judge()
		require.True(t, len(v.Violations) > 0 || len(v.Lost) > 0 || len(v.Unexplained) > 0, "seed %d: %s is not found", seed, what)
	}
}

// history is one of several workers that take random keys, and give them on, under growing leases.
func history(r *rand.Rand) *story {
	s := &story{}
	queues := map[string][]int64{}
	for range 60 {
		k := string(rune('a' + r.IntN(6)))
		queues[k] = append(queues[k], int64(len(s.records)))
		s.write(k)
	}
	type owner struct {
		worker string
		lease  uint64
		run    int // -1: none
	}
	owners := map[string]*owner{}
	lease := uint64(10)
	for left := len(s.records); left > 0; {
		k := string(rune('a' + r.IntN(6)))
		o := owners[k]
		switch {
		case o == nil:
			lease++
			owners[k] = &owner{fmt.Sprintf("w%d", r.IntN(3)), lease, -1}
		case o.run >= 0:
			s.end(o.run)
			o.run = -1
			left--
		case len(queues[k]) > 0 && r.IntN(4) > 0:
			o.run = s.begin(o.worker, o.lease, queues[k][0])
			queues[k] = queues[k][1:]
		default:
			delete(owners, k)
		}
	}
	return s
}

// plantOne breaks one thing.
func plantOne(s *story, r *rand.Rand) string {
	i := r.IntN(len(s.runs))
	switch r.IntN(4) {
	case 0:
		s.runs[i].done = false
		return "a run that failed"
	case 1:
		again := s.runs[i]
		again.begin, again.end = s.now(), s.now()
		again.lease = 1000
		s.runs = append(s.runs, again)
		return "a run without cause"
	case 2:
		s.runs[i].offset = int64(len(s.records))
		return "a record that does not exist"
	default:
		s.runs = append(s.runs[:i], s.runs[i+1:]...)
		return "a lost record"
	}
}
