package fence_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

func TestTheHighestWitnessCounts(t *testing.T) {
	topics := []string{"orders", "a-coordinatord-x16", "a-coordinatord-x2", "b-coordinatord-x2-store-changelog", "c-coordinatord-x1"}
	require.Equal(t, scale.Apps{{Name: "a", Phase: scale.Open, Factor: 16}}, fence.Witnessed(topics))
}

func FuzzParseWitness(f *testing.F) {
	for _, topic := range []string{"a-coordinatord-x2", "-coordinatord-x2", "a-coordinatord-x02", "a-coordinatord-x4294967298"} {
		f.Add(topic)
	}
	f.Fuzz(func(t *testing.T, topic string) {
		if app, factor, ok := fence.ParseWitness(topic); ok {
			require.NotEmpty(t, app)
			require.Equal(t, topic, fence.Witness(app, factor))
		}
	})
}
