package streams_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// sees demands the endpoints of the last response, as in "x t[0] (t[1])" with standbys in parentheses; "unchanged" if it has none.
func (c *thread) sees(want string) {
	c.w.t.Helper()
	got := "unchanged"
	if c.last.Endpoints != nil {
		var words []string
		for _, e := range c.last.Endpoints {
			words = append(words, e.Endpoint.Host)
			for _, t := range e.Active {
				words = append(words, fmt.Sprint(t.Topic, t.Partitions))
			}
			for _, t := range e.Standby {
				words = append(words, fmt.Sprint("(", t.Topic, t.Partitions, ")"))
			}
		}
		got = strings.Join(words, " ")
	}
	require.Equal(c.w.t, want, got)
}

func TestEveryTaskIsAtAnEndpointDuringAHandOver(t *testing.T) {
	w := newWorld(t)
	w.topic("u", 3, 1)
	w.config.Standbys = 1
	a := w.thread("a").join("e=2 {a0 a1}", with(reads("t", "u")), serves("x"))
	a.sees("x t[0 1] u[0]")
	a.beat("e=2")
	a.sees("unchanged")
	b := w.thread("b").join("e=3 {s0}", with(reads("t", "u")), serves("y"))
	b.sees("x t[0 1] u[0] y (t[0]) (u[0])")
	a.beat("e=2 {a0 s1}")
	a.sees("x t[0 1] u[0] y (t[0]) (u[0])")
	a.beat("e=3", runs("a0 s1"))
	a.sees("x t[0] u[0] (t[1]) y t[1] (t[0]) (u[0])")
	b.beat("e=3 {a1 s0}")
	a.beat("e=3")
	a.sees("unchanged")
}

func TestEndpointsAfterALeaveAndAnElection(t *testing.T) {
	w := newWorld(t)
	a, b := w.pair([]field{serves("x")}, []field{serves("y")})
	c := w.thread("c").join("e=4 {}", serves("z"))
	a.beat("e=4")
	a.sees("x t[0] y t[1] z")
	w.Failover(true)
	a.beat("e=4 {a0}")
	a.sees("unchanged")

	before := a.endpointEpoch
	c.leave()
	a.beat("e=5")
	a.sees("x t[0] y t[1]")
	require.Equal(t, before+1, a.endpointEpoch)

	w.config.AssignmentInterval = time.Second
	b.beat("e=-1", epoch(event.EpochLeave))
	a.beat("e=5")
	a.sees("unchanged") // without y the client would count one partition
	w.Advance(time.Second)
	a.beat("e=6 {a0 a1}")
	a.sees("x t[0 1]")
}

func TestALargeGroupCollectsChangesOfEndpoints(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}", serves("x"))
	for i := range 70 {
		b := w.thread(fmt.Sprint(i))
		b.send(b.joining, serves("y"))
	}
	a.hear(a.send())
	require.Len(t, a.last.Endpoints, 63)
	w.Advance(500 * time.Millisecond)
	a.hear(a.send())
	require.Len(t, a.last.Endpoints, 71)
}
