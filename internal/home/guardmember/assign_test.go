package guardmember

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

func owning(id string, generation int32, topic string, partitions ...int32) Member {
	subscription := kmsg.ConsumerMemberMetadata{
		Version: 2, Topics: []string{topic}, Generation: generation,
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: partitions}},
	}
	return Member{ID: id, Topics: subscription.Topics, subscription: subscription.AppendTo(nil)}
}

func newRound(protocol string, held ...int32) *round {
	return &round{
		protocol: protocol, own: []topic{{name: "own", partitions: 2}}, visited: []topic{{name: "other", partitions: 4}},
		held: func(topic) []int32 { return held },
	}
}

func partitionsIn(sets []consumerproto.PartitionSet) (all []int32) {
	for _, set := range sets {
		all = append(all, set.Partitions...)
	}
	return all
}

func TestACooperativeVisitorRevokesBeforeAnotherGets(t *testing.T) {
	r := newRound("cooperative-sticky")
	r.visitors = []Member{owning("a", 1, "other", 0, 1, 2, 3), owning("b", -1, "other")}
	_, first := r.assign()
	kept := partitionsIn(first["a"])
	assert.Len(t, kept, 2)
	assert.Empty(t, first["b"])

	r.visitors[0] = owning("a", 2, "other", kept...)
	_, second := r.assign()
	assert.Equal(t, kept, partitionsIn(second["a"]))
	assert.ElementsMatch(t, []int32{0, 1, 2, 3}, append(kept, partitionsIn(second["b"])...))
}

func TestTheLaterGenerationOwnsAPartition(t *testing.T) {
	r := newRound("cooperative-sticky")
	r.visitors = []Member{owning("a", 3, "other", 0, 1, 2, 3), owning("b", 4, "other", 0, 1)}
	_, visitors := r.assign()
	assert.Equal(t, []int32{2, 3}, partitionsIn(visitors["a"]))
	assert.Equal(t, []int32{0, 1}, partitionsIn(visitors["b"]))
}

func TestEagerVisitorsKeepTheirPartitions(t *testing.T) {
	r := newRound("sticky")
	r.visitors = []Member{owning("a", -1, "other"), owning("b", -1, "other")}
	r.last = map[partition]string{{"other", 0}: "b", {"other", 1}: "a", {"other", 2}: "a", {"other", 3}: "b"}
	_, visitors := r.assign()
	assert.Equal(t, []int32{1, 2}, partitionsIn(visitors["a"]))
	assert.Equal(t, []int32{0, 3}, partitionsIn(visitors["b"]))
}

func TestVisitorsWithTheRangeAssignorCanJoinTopics(t *testing.T) {
	r := newRound(rangeAssignor)
	r.visited = []topic{{name: "x", partitions: 3}, {name: "y", partitions: 3}}
	r.visitors = []Member{{ID: "a", Topics: []string{"x", "y"}}, {ID: "b", Topics: []string{"x", "y"}}}
	_, visitors := r.assign()
	for _, sets := range visitors {
		assert.Equal(t, sets[0].Partitions, sets[1].Partitions)
	}
	assert.Len(t, visitors, 2)
}

func TestTheGuardMemberTakesANewTopicOnlyOnceItIsRevoked(t *testing.T) {
	r := newRound("cooperative-sticky", 0)
	r.readers = []Member{owning("a", 1, "own", 0, 1)}
	own, visitors := r.assign()
	assert.Equal(t, []int32{0}, partitionsIn(own), "it keeps the one that it has")
	assert.Empty(t, visitors)

	r.protocol = rangeAssignor
	own, _ = r.assign()
	assert.Equal(t, []int32{0, 1}, partitionsIn(own))
}
