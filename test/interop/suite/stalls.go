package suite

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// watchStalls notes when the whole machine stands still for so long that members have to fence themselves, until the returned function
// is called, once.
func watchStalls() func() []oracle.Span {
	quit, seen := make(chan struct{}), make(chan []oracle.Span, 1)
	go func() {
		t := time.NewTicker(tick)
		defer t.Stop()
		var stalls []oracle.Span
		for last := member.Monotonic(); ; {
			select {
			case <-quit:
				seen <- stalls
				return
			case <-t.C:
			}
			now := member.Monotonic()
			if time.Duration(now-last) > longAway {
				stalls = append(stalls, oracle.Span{From: last, To: now})
			}
			last = now
		}
	}()
	return func() []oracle.Span { close(quit); return <-seen }
}
