package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// Each keys command reads the list first, which here is longer than a string of Kafka's protocol.
func TestKeysAtTheLimitCanBeListedAndRetried(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	topic := strings.Repeat("orders", 30)
	_, err := kafka.CreateTopics(testContext(t), 1, 1, nil, topic)
	require.NoError(t, err)
	require.NoError(t, daemon.CommitAllOffsets(testContext(t), "g", kadm.OffsetsList{{Topic: topic, LeaderEpoch: -1}}.Offsets()))
	d.says(exitOK, "lanes enable g", "Lanes are on")
	for slot := range uint32(image.MaxParks) {
		require.NoError(t, sendKeyChange(t, d, laneconfig.KeyChange{Op: laneconfig.Park, Topic: topic, Slot: slot}))
	}
	require.Equal(t, image.MaxParks, strings.Count(d.says(exitOK, "keys list g", topic).stdout, "operator"))
	d.says(exitOK, "keys retry g --all", "")
	d.awaitOutput("keys list g", "^No key is parked")
}
