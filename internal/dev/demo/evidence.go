package demo

import (
	"cmp"
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// The causes of duplicates that the demo provokes.
const (
	causeKill    oracle.Cause = "its worker was killed before it had committed it"
	causeSession oracle.Cause = "its worker's session had ended"
	causePlain   oracle.Cause = "a plain consumer began at the low watermark"
)

// verdictOf hands a trace to the oracle. The instants are the numbers of the events.
func verdictOf(records []record, runs []run, mishaps []mishap) oracle.Verdict {
	keys := make([]*string, len(records))
	for offset := range records {
		keys[offset] = &records[offset].key
	}
	e := oracle.Evidence{Keys: map[int32][]*string{0: keys}}
	endedAt := map[int64]time.Duration{}
	for i := range runs {
		r := &runs[i]
		ended := cmp.Or(int64(r.end.seq), math.MaxInt64)
		endedAt[ended] = r.end.at
		e.HandlerCalls = append(e.HandlerCalls, oracle.HandlerCall{
			Worker: r.worker, Lease: r.lease, Offset: r.offset, Key: &r.key, Begun: int64(r.begin.seq), Ended: ended, Done: r.done,
		})
	}
	e.Explain = func(before, again *oracle.HandlerCall) oracle.Cause {
		for _, m := range mishaps {
			between := before.Begun < int64(m.seq) && int64(m.seq) < again.Ended
			if m.worker == before.Worker && between && m.at-endedAt[before.Ended] <= m.reach {
				return m.cause
			}
		}
		if again.Lease == 0 && before.Lease > 0 {
			return causePlain
		}
		return oracle.Unexplained
	}
	return *e.Judge()
}
