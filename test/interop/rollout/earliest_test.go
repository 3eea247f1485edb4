package rollout

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// resumeAfterOffset makes the members reset to the log start, and take an offset for that of their last processed record.
func (g *quietGroup) resumeAfterOffset() {
	type offsets = map[string]map[int32]kgo.Offset
	g.options = []kgo.Opt{
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.AdjustFetchOffsetsFn(func(_ context.Context, told offsets) (offsets, error) {
			for partition, o := range told[g.Topic] {
				if at := o.EpochOffset().Offset; at >= 0 {
					told[g.Topic][partition] = kgo.NewOffset().At(at + 1)
				}
			}
			return told, nil
		}),
	}
}

func resumesAfterInHandOvers(g *quietGroup) {
	g.resumeAfterOffset()
	g.roll()
	require.Zero(g.T, g.resumptionAfter(func() { g.awaitDescribed(g.name, "phase:guarded") }), "the takeover")
	lab.Pause(g.T.Context(), 5*time.Second) // the secured position ends; nothing shows that
	require.Zero(g.T, g.resumptionAfter(func() { g.start(g.Kafka.Bootstrap()) }), "the return")
}

// pausedBesideANamesake has members with earliest that fetch nothing before the takeover.
func pausedBesideANamesake(g *quietGroup) {
	g.commitFirst()
	g.startNamesake(kgo.NewOffset().AtEnd())
	var member *kgo.Client
	g.options = []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
	g.onClient = func(c *kgo.Client) {
		member = c
		c.PauseFetchTopics(g.Topic)
	}
	g.roll()
	g.awaitDescribed(g.name, "phase:guarded")
	member.ResumeFetchTopics(g.Topic)
	require.Zero(g.T, g.firstHandled())
}
