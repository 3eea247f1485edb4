package engine

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

func TestAResponseMustCoverAllHeldSlots(t *testing.T) {
	k := scheduler.Part{Topic: "t"}
	named, other := keyrange.Range{Hi: 9}, keyrange.Range{Lo: 10, Hi: 19}
	filter := &krframe.Filter{Topics: []krframe.FilterTopic{{Topic: "t", Partitions: []krframe.FilterPartition{{Ranges: []keyrange.Range{named}}}}}}
	for name, advance := range map[string]func(e *Engine, gen uint64){
		"Offer": func(e *Engine, gen uint64) { e.Offer(k, false, gen, filter, []*kgo.Record{{Offset: 99}}) },
		"Pass":  func(e *Engine, gen uint64) { e.Pass(k, false, gen, filter, 100) },
	} {
		t.Run(name, func(t *testing.T) {
			e := New(Config{Workers: []WorkerConfig{{"w", 1}}, Limits: scheduler.Limits{Records: 9, Bytes: 99, Slot: 9, Shelved: 9}, Log: slog.Default()})
			defer e.Close(context.Background())
			hold := func(ranges ...keyrange.Range) {
				var grants []scheduler.Grant
				for _, r := range ranges {
					grants = append(grants, scheduler.Grant{Range: r, Worker: e.Workers()[0], Lease: 1, Until: -1, Steps: []keyrange.Step{{Lo: r.Lo}}})
				}
				e.Apply(map[scheduler.Part][]scheduler.Grant{k: grants})
			}
			hold(named)
			gen := e.Scans(false, filter)[0].Gen

			hold(named, other)
			require.Empty(t, e.Scans(false, filter))
			advance(e, gen)
			require.Zero(t, e.Scans(false, nil)[0].Pos)

			hold(named)
			advance(e, gen)
			s := e.Scans(false, filter)[0]
			require.Zero(t, s.Pos, "the client has passed the refused records, so its later responses do not count either")

			advance(e, s.Gen)
			require.EqualValues(t, 100, e.Scans(false, filter)[0].Pos)
		})
	}
}
