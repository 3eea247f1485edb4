package whole

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// divide balances a leader's assignment to three members. Topics a and b have some real partitions, and the leader has seen 129 of a.
func divide(protocol string, partitions, shownOfB int32, owned [][]consumerproto.PartitionSet, owner func(topic string, p, count int32) int32) [][]consumerproto.PartitionSet {
	members, assigned := make([]Member, 3), make([][]consumerproto.PartitionSet, 3)
	for i := range members {
		s := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"a", "b"}}
		for k := 0; i < len(owned) && k < len(owned[i]); k++ {
			s.OwnedPartitions = append(s.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: owned[i][k].Topic, Partitions: owned[i][k].Partitions})
		}
		members[i].Subscription = s.AppendTo(nil)
	}
	for topic, count := range map[string]int32{"a": 129, "b": shownOfB} {
		for p := range count {
			i := owner(topic, p, count)
			assigned[i] = append(assigned[i], consumerproto.PartitionSet{Topic: topic, Partitions: []int32{p}})
		}
	}
	return newDivision(protocol, members, assigned, map[string]int32{"a": partitions, "b": partitions}).balance(false)
}

func picture(assigned [][]consumerproto.PartitionSet) string {
	return strings.NewReplacer("] [", "|", "[", "", "]", "", "{", "", "}", "").Replace(fmt.Sprint(assigned))
}

func TestRealPartitionsAreDividedAsWithoutLanes(t *testing.T) {
	byRange := func(_ string, p, count int32) int32 { return 2 - 3*p/count }
	inTurn := func(_ string, p, _ int32) int32 { return p % 3 }
	inBlocks := func(_ string, p, _ int32) int32 { return p / 8 % 3 }
	roundsUp := func(_ string, p, count int32) int32 { return (3*p + 2) / count }
	for _, tc := range []struct {
		protocol             string
		partitions, shownOfB int32
		owner                func(string, int32, int32) int32
		want                 string
	}{
		{"range", 3, 0, byRange, "a 2|a 1|a 0"},
		{"range", 4, 132, byRange, "a 3 b 3|a 2 b 2|a 0 1 b 0 1"},
		{"range", 4, 4, roundsUp, "a 0 b 0|a 1 b 1|a 2 3 b 2 3"},
		{"roundrobin", 1, 129, inTurn, "b 0|a 0|"},
		{"sticky", 3, 0, byRange, "a 0|a 1|a 2"},
		{"own", 3, 3, byRange, "a 2 b 2|a 1 b 1|a 0 b 0"},
		{"own", 1, 129, inTurn, "a 0 b 0||"},
		{"own", 3, 129, inBlocks, "a 2 b 2|a 0 b 0|a 1 b 1"},
		{"failover", 2, 2, func(string, int32, int32) int32 { return 1 }, "|a 0 1 b 0 1|"},
	} {
		require.Equal(t, tc.want, picture(divide(tc.protocol, tc.partitions, tc.shownOfB, nil, tc.owner)), tc.protocol)
	}
}

func TestACooperativeMemberRevokesBeforeItsPartitionMoves(t *testing.T) {
	first := func(_ string, p, count int32) int32 { return 3 * p / count }
	owned := [][]consumerproto.PartitionSet{{{Topic: "a", Partitions: []int32{0, 1, 2}}}}
	require.Equal(t, "a 0 1 2||", picture(divide("own", 3, 0, owned, first)), "it may be cooperative or not")
	for _, want := range []string{"a 2||", "a 2|a 0|a 1"} {
		owned = divide("cooperative-sticky", 3, 0, owned, first)
		require.Equal(t, want, picture(owned))
	}
}
