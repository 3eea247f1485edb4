package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// The next member may abort the transaction only once it has its partitions.
func TestAnEmptyGroupStaysOpenDuringATransaction(t *testing.T) {
	for _, phase := range []home.Phase{home.Guarded, home.Returning} {
		view := &View{Record: home.Record{Phase: phase, Epoch: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true}
		var m Machine
		var a Action
		for now := time.Unix(1, 0); a.Op != Leave; now = now.Add(tick) {
			require.Less(t, now.Unix(), int64(610), "the guard member stays")
			view.Guard = Guard{Held: true, Until: now.Add(session), Session: session}
			view.Staged = now.Unix() < 600
			var result Result
			if a.Op == Close && view.Staged {
				result.Outcome = Pending
			}
			if a = m.Next(now, view, &result); a.Op == Store {
				view.Record = a.Record
			}
			if now.Unix() > 3 && view.Staged {
				require.Equal(t, home.Guarded, view.Record.Phase)
				require.Equal(t, ownOpen, m.own)
			}
		}
		require.False(t, view.Staged, "the guard member has left too soon")
	}
}

func TestARollbackGoesOnSoonAfterKafkaTakesTheOffsets(t *testing.T) {
	for _, outage := range []time.Duration{20 * time.Minute, 25 * time.Minute} {
		w := takenOver(t)
		w.denied = []Op{Write, Overwrite}
		for slot := range slots {
			w.replace(slot, false)
		}
		w.run(outage)
		require.Zero(t, w.holders(&w.kafka))
		w.denied = nil
		w.expect(2*arrivalTime, home.OnKafka, &w.kafka)
	}
}
