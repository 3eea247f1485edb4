package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyANamedParkedRecordIsDropped(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("k", "a", "j", "k", "i", "j", "k", "a")
	daemon.commitOrders(1)
	d.says(exitOK, "lanes enable g", "Lanes are on")
	for _, key := range []string{"i", "j", "k"} {
		d.says(exitOK, "keys park g --key "+key, "Parked")
	}
	d.says(exitOK, "groups reset-offsets g --all-topics --to-latest --execute", "3 parked keys keep waiting")
	d.awaitOutput("keys list g", `^orders +0 +3 .*"k"$`)
	d.logged(`WARN.*reset leaves parked records waiting`)

	require.NotContains(t, d.says(exitOK, "groups reset-offsets g --all-topics --to-earliest --execute", "orders").stdout, "parked")
	d.says(exitFailed, "keys skip g --key k", "parked at offset 3, and has gone back.*now at offset 0")

	deleted, err := kafka.DeleteRecords(testContext(t), kadm.OffsetsList{{Topic: "orders", At: 3}}.Offsets())
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	d.says(exitFailed, "keys skip g --key j", "offset 2 is deleted.*--partition 0 --offset 5 drops it")
	d.says(exitOK, "keys skip g --partition 0 --offset 5", "^Skipped the record at offset 5 ")
	d.says(exitOK, "keys skip g --key k", "^Skipped the record at offset 3 ")

	d.says(exitOK, "groups delete g", "true")
	d.logged(`WARN.*no longer be parked.*deleted`)
}

func TestASkipKnowsThatAnApplicationResumesAfterItsCommit(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("a", "k", "k", "b") // processed, bad, good, good
	daemon.commitOrders(0)
	d.says(exitOK, "lanes enable g", "Lanes are on")
	d.says(exitOK, "keys park g --key k", "Parked")
	member := kafkaClient(t, d.Bootstrap, kgo.ClientID("app"), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond), kgo.AdjustFetchOffsetsFn(resumeAfter))
	require.EqualValues(t, 3, member.PollRecords(testContext(t), 1).Records()[0].Offset)
	d.awaitOutput("keys list g --output json", `"resumes_after": true`)
	member.Close()
	d.says(exitOK, "keys skip g --key k", "^Skipped the record at offset 1 ")
	d.says(exitOK, "keys park g --key k --output json", `"committed": 1,`)
}

func resumeAfter(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	for number, at := range offsets["orders"] {
		offsets["orders"][number] = kgo.NewOffset().At(at.EpochOffset().Offset + 1)
	}
	return offsets, nil
}
