package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

func TestAParkDoesNotSendAStoppedGroupThroughTheHistoryOfATopic(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders(slices.Repeat([]string{"a", "k"}, 1000)...)
	_, err := kafka.CreatePartitions(testContext(t), 1, "orders")
	require.NoError(t, err)
	require.NoError(t, daemon.CommitAllOffsets(testContext(t), "g", kadm.OffsetsList{{Topic: "orders", Partition: 1, LeaderEpoch: -1}}.Offsets()))
	d.says(exitOK, "lanes enable g", "Lanes are on")
	const park = "keys park g --topic orders --partition 0 "
	d.says(exitFailed, park+"--offset 1999", "1999 offsets.*reset-offsets")
	d.says(exitFailed, park+"--key k", "2000 offsets.*reset-offsets")
	d.says(exitOK, park+"--offset 3", "Parked") // a first batch
}
