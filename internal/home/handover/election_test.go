package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// Only the resumed session tells whether a newcomer waits.
func TestANewLeaderResumesAReturnWithPatience(t *testing.T) {
	view := &View{Record: home.Record{Phase: home.Returning, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true}
	var m Machine
	require.Equal(t, Unpark, m.Next(time.Unix(1, 0), view, &Result{}).Op)
	a := m.Next(time.Unix(1, 0), view, &Result{})
	require.Equal(t, Resume, a.Op)
	require.False(t, a.Brief)
}

func TestANewLeaderStopsForAStrangerWithoutTheMirror(t *testing.T) {
	readers := Group{Members: []Member{{ID: "m"}}, Spec: home.Spec{Topics: []string{"t"}}}
	view := &View{Record: home.Record{Phase: home.Guarded, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true, Own: readers}
	results := map[Op]Result{Resume: {Outcome: Lost}, Describe: {Kafka: readers}}
	var m Machine
	var a Action
	for _, want := range []Op{Open, Resume, Describe, Store} {
		a = m.Next(time.Unix(1, 0), view, new(results[a.Op]))
		require.Equal(t, want, a.Op)
	}
	require.Equal(t, home.Returning, a.Record.Phase)
}
