package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// Its join has passed another gateway, and Kafka waits for the joins that are held.
func TestATakeoverGainsNoPatienceForAMemberThatWaitsAtKafka(t *testing.T) {
	c := newCandidate()
	c.machine.failures = maxDoublings
	c.view.Record = home.Record{Phase: home.TakingOver, Epoch: 2, Spec: c.kafka.Spec}
	c.kafka.Rebalancing = true
	joined := c.now
	c.b = func(s *Sighting) { s.At, s.Released = joined, 0 }
	require.False(t, c.run(firstPatience+time.Second))
	require.Equal(t, home.OnKafka, c.view.Record.Phase)
	c.run(time.Minute)
	require.False(t, c.machine.asksSlowMembers(), "its join would be held")
}

func TestAReturnWaitsOnlyForMembersThatTheGroupStillHas(t *testing.T) {
	view := &View{Record: home.Record{Phase: home.Returning, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Own: Group{Members: []Member{{ID: "a"}, {ID: "b"}}}}
	var m Machine
	var a Action
	now := time.Unix(1, 0)
	expiry := now.Add(time.Minute)
	for ; a.Op != Close; now = now.Add(handOverPoll) {
		view.Guard = Guard{Held: true, Contested: true, Until: now.Add(session), Session: session}
		result := Result{Sightings: map[string]Sighting{"a": {At: now, Released: view.Record.Epoch}}}
		if (a.Op == Unpark || a.Op == Merge) && now.After(expiry) {
			result.Departed = []string{"b"}
		}
		if a.Op == Store {
			view.Record = a.Record
		}
		a = m.Next(now, view, &result)
	}
	require.WithinRange(t, now, expiry, expiry.Add(2*time.Second))
}
