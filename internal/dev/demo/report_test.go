package demo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

func fine() *Report {
	return &Report{
		workers: 8, session: 3 * time.Second,
		alone:  speed{records: 50, inWindow: 50, to: time.Second, overall: time.Second},
		beside: speed{records: 250, inWindow: 200, from: time.Second, to: 3 * time.Second, overall: 3 * time.Second},
		ranged: speed{records: 2000, inWindow: 1600, from: time.Second, to: 3 * time.Second, overall: 3 * time.Second},
		calm:   50 * time.Millisecond, hung: 600 * time.Millisecond, added: time.Second, plainHandled: 10, committed: 3000,
		verdict:      oracle.Verdict{Records: 3000, Processed: 3000, Handled: 3010, Duplicates: map[oracle.Cause]int{causeKill: 10}},
		plainVerdict: oracle.Verdict{Records: 100, Processed: 100, Handled: 100},
	}
}

func TestReportHolds(t *testing.T) {
	r := fine()
	require.True(t, r.OK(), r)
	require.InDelta(t, 8, r.speedUp(), 0.001)
	require.NotContains(t, r.String(), "FALLS SHORT")
	require.Contains(t, r.String(), "duplicates: 10, "+string(causeKill))
	require.NotContains(t, r.String(), "the log is in")
}

func TestReportFallsShort(t *testing.T) {
	for name, spoil := range map[string]func(r *Report){
		"slow":                     func(r *Report) { r.ranged.to += 200 * time.Millisecond },
		"no plain consumer":        func(r *Report) { r.beside = speed{} },
		"a short window":           func(r *Report) { r.ranged.inWindow, r.ranged.to = 800, 2*time.Second },
		"order":                    func(r *Report) { r.verdict.Violations = []oracle.Violation{{Rule: oracle.Gap}} },
		"order of the plain one":   func(r *Report) { r.plainVerdict.Violations = []oracle.Violation{{Rule: oracle.Gap}} },
		"lost":                     func(r *Report) { r.verdict.Lost = []oracle.Record{{Offset: 7}} },
		"lost by the plain one":    func(r *Report) { r.plainVerdict.Lost = []oracle.Record{{Offset: 7}} },
		"nothing at all":           func(r *Report) { r.verdict = oracle.Verdict{}; r.committed = 0 },
		"a duplicate":              func(r *Report) { r.verdict.Unexplained = []oracle.Duplicate{{}} },
		"a plain duplicate":        func(r *Report) { r.plainVerdict.Handled++ },
		"held back":                func(r *Report) { r.hung = r.calm + mayHold + 1 },
		"delays were not measured": func(r *Report) { r.calm = 0 },
		"nobody was added":         func(r *Report) { r.added = 0 },
		"nothing plain":            func(r *Report) { r.plainHandled = 0 },
		"not committed":            func(r *Report) { r.committed-- },
	} {
		t.Run(name, func(t *testing.T) {
			r := fine()
			spoil(r)
			require.False(t, r.OK())
			require.Contains(t, r.String(), "FALLS SHORT")
		})
	}
}

func TestReportNamesFaults(t *testing.T) {
	r := fine()
	r.Log = "/somewhere/log"
	r.verdict.Violations = []oracle.Violation{{Rule: oracle.Gap, HandlerCall: oracle.HandlerCall{Offset: 7, Key: new("k"), Worker: "w1"}, Detail: "why"}}
	r.verdict.Lost = []oracle.Record{{Offset: 9}}
	s := (&story{}).write("a", "b", "c", "d", "e").do("w1", 1, 3).do("w0", 1, 4)
	s.mishap(causeKill, "w0")
	r.verdict.Unexplained = s.do("w2", 2, 3, 4).judge().Unexplained
	text := r.String()
	require.Contains(t, text, "order: out of order: offset 7, key k, worker w1: why\n")
	require.Contains(t, text, "lost: offset 9\n")
	require.Contains(t, text, "duplicate: offset 3, key d, first by w1, again by w2: unexplained\n")
	require.NotContains(t, text, "offset 4,")
	require.Contains(t, text, "the log is in /somewhere/log\n")
}
