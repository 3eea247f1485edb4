package virtual

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// working returns when the last of some members began its first record.
func working(t *testing.T, tr *Trial, some []*Member) (last time.Duration) {
	t.Helper()
	first := map[int]time.Duration{}
	for _, c := range tr.Calls() {
		if _, seen := first[c.Member]; !seen {
			first[c.Member] = c.Begin
		}
	}
	for _, m := range some {
		require.Contains(t, first, m.Index, "the member has had no record")
		last = max(last, first[m.Index])
	}
	return last
}

// cooperative returns an application with the assignor cooperative-sticky.
func cooperative(app App) App {
	app.Cooperative = true
	return app
}

func TestANewMembersFirstAssignmentHasItsLanes(t *testing.T) {
	for name, app := range map[string]App{
		"Java": Java(cost), "cooperative Java": cooperative(Java(cost)), "franz-go": Franz(cost),
		"librdkafka": Librdkafka(cost), "cooperative librdkafka": cooperative(Librdkafka(cost)),
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				app.PollRecords = min(app.PollRecords, 50)
				tr := b.Lanes(1)
				tr.Write(12_000, EvenKeys(50_000))
				tr.Add(1, app)
				time.Sleep(5 * time.Second)
				for _, n := range []int{3, 4} { // the first split, and a later one
					added := tr.Add(n, app)
					for _, m := range added {
						for m.Assignments() == 0 {
							time.Sleep(10 * time.Millisecond)
						}
					}
					assigned := b.Now()
					time.Sleep(20 * time.Second)
					// franz-go reads Metadata at most every 5 s, and the daemon allows for 3 s of that.
					require.Less(t, working(t, tr, added)-assigned, heartbeatInterval-fetchWait)
				}
				tr.Drain()
			})
		})
	}
}
