package observe

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestRecordsAreOvertakenOnlyWhileTheyStayInTheQueue(t *testing.T) {
	m := new(member)
	waiting, working := &holding{member: m}, &holding{member: m}
	g := &Group{holdings: map[part]*holding{{"t", 1, keyrange.Whole()}: working}}
	g.takeReading(waiting, &event.Holding{Fetched: true, Last: 50}, time.Second)
	g.takeReading(working, &event.Holding{Fetched: true, Last: 70}, 2*time.Second)

	g.NoteCommit("t", 1, keyrange.Whole(), 70)
	g.takeReading(waiting, &event.Holding{Fetched: true, Last: 50}, 3*time.Second)
	require.Zero(t, waiting.Overtaken)

	g.NoteCommit("t", 1, keyrange.Whole(), 71)
	g.takeReading(waiting, &event.Holding{Fetched: true, Last: 50}, 4*time.Second)
	require.EqualValues(t, 50, waiting.Overtaken)

	g.takeReading(waiting, &event.Holding{Fetched: true, Last: 60, Rewound: true}, 5*time.Second)
	require.Zero(t, waiting.Overtaken, "the client has dropped its queue, and fetched the records again")
}
