package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// runOnKafka answers the actions for a group on Kafka whose members all come through gateways, for a minute at most. It returns when the
// machine first takes an operation; -1: never.
func runOnKafka(m *Machine, selected bool, kafka func(time.Duration) Group, results map[Op]Result, op Op) time.Duration {
	v := &View{Record: home.Record{Phase: home.OnKafka, Epoch: 1, Spec: home.Spec{Topics: []string{"t"}}}, Enabled: true, Selected: selected}
	var r Result
	for at := time.Duration(0); at < time.Minute; at += time.Millisecond {
		now := time.Unix(1, 0).Add(at)
		a := m.Next(now, v, &r)
		if a.Op == op {
			return at
		}
		r = results[a.Op]
		r.Inspection.At = now
		r.Kafka, r.Sightings = kafka(at), map[string]Sighting{"a": {At: now}}
		if a.Op == Wait {
			at += a.Timeout
		}
	}
	return -1
}

func memberUntil(end time.Duration) func(time.Duration) Group {
	return func(at time.Duration) (g Group) {
		if at < end {
			g.Members = []Member{{ID: "a"}}
		}
		return g
	}
}

func TestATakeoverWaitsForItsPositions(t *testing.T) {
	require.Positive(t, runOnKafka(new(Machine), true, memberUntil(time.Hour), nil, Store))
	m := new(Machine)
	require.Negative(t, runOnKafka(m, true, memberUntil(time.Hour), map[Op]Result{Secure: {Outcome: Failed, Error: "in doubt"}}, Store))
	require.Equal(t, "in doubt", m.Reason())
}

func TestPinsEndOnceTheyHaveServed(t *testing.T) {
	pinned := map[Op]Result{FindPins: {Outcome: Pending}, EndPins: {Outcome: Pending}}
	for leavesAt, want := range map[time.Duration]time.Duration{0: arrivalTime, 3 * time.Second: 3 * time.Second, time.Hour: pinTime} {
		require.Equal(t, want, runOnKafka(new(Machine), false, memberUntil(leavesAt), pinned, EndPins).Truncate(time.Second))
	}
	require.Negative(t, runOnKafka(new(Machine), false, memberUntil(time.Hour), pinned, Store), "the record outlasts the pins")
	require.Negative(t, runOnKafka(new(Machine), false, memberUntil(time.Hour), nil, EndPins))
}
