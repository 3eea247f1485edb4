package image

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

var blamed = lane.Attempts{Stage: lane.Blamed, From: 900, Record: 1100, Failures: 3, Singly: 1120, Since: 1764442920123}

// retrySamples returns the records of the policy for bad records. parked has parks in its first partition.
func retrySamples(id TopicID, parked GroupImage) map[string]Record {
	shared, first := *parked.Shared, *parked.Shared.Partitions[0]
	first.Parks = slices.Clone(first.Parks)
	first.Parks[0].Attempts = blamed
	shared.Partitions = append([]*PartitionImage{&first}, shared.Partitions[1:]...)
	parked.Shared, parked.Skips = &shared, []int64{1764442000000, 1764442800123}
	return map[string]Record{
		"retry_image": &parked,
		"retry_update": &ParkUpdate{Group: "billing", Time: 1764442930000, Changes: []ParkChange{
			{Op: OpPark, Topic: "orders", ID: id, Slot: 5, Offset: -1, Attempts: lane.Attempts{Stage: lane.Manual}},
			{Op: OpAttempt, Topic: "orders", ID: id, Slot: 77, To: 900, Until: 1764442920123, Attempts: blamed},
			{Op: OpSkip, Topic: "orders", ID: id, Slot: 77, From: 900, To: 1101, Attempts: blamed, MaxSkips: 10},
		}},
		"retry_options": &LaneSwitch{Group: "billing", Mode: lane.On, V2: true, Options: &lane.Options{
			RetryAfter: []time.Duration{time.Second}, SkipTo: "dead", SkipFrom: []string{"orders", "refunds"},
		}},
	}
}

// A skip may be applied long after the leader has checked it, and behind others.
func TestTheImageChecksTheBlameAndTheLimitOfASkip(t *testing.T) {
	const now = 1764442930000
	park := &Park{Attempts: blamed}
	im := &Group{Skips: []int64{now - time.Hour.Milliseconds(), now - 1}}
	skip := &ParkChange{Op: OpSkip, Attempts: blamed, MaxSkips: 2}
	require.True(t, im.allowsRetry(skip, park, now))
	require.False(t, im.allowsRetry(skip, park, now-1), "two skips in the last hour")
	require.False(t, im.allowsRetry(skip, &Park{}, now), "the key has been parked anew")
	require.False(t, im.allowsRetry(&ParkChange{Op: OpAttempt}, &Park{Attempts: lane.Attempts{Stage: lane.Manual}}, now))
}

func TestABlameExpiresAndDoesNotSurviveAReset(t *testing.T) {
	policy := lane.Retries{RetryAfter: []time.Duration{time.Minute}, SkipTo: "dead", SkipFrom: []string{"orders"}}
	outlook := func(committed int64, after time.Duration) Outlook {
		o, _ := new(Group).OutlookOf(&ParkedSlot{Topic: "orders", Attempts: blamed, Committed: committed}, policy, blamed.Since+after.Milliseconds())
		return o
	}
	require.Equal(t, SkipDue, outlook(900, 0))
	require.Equal(t, SkipUnproven, outlook(900, BlameLasts))
	require.Equal(t, SkipUnproven, outlook(899, 0))
}
