package ranges_test

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// owning is the metadata of a cooperative member of topic t that holds these partitions of it.
func owning(partitions ...int32) []byte {
	b := grouptest.Subscription(1, "t")
	b = binary.BigEndian.AppendUint32(b, 1)
	b = append(b, 0, 1, 't')
	b = binary.BigEndian.AppendUint32(b, uint32(len(partitions)))
	for _, p := range partitions {
		b = binary.BigEndian.AppendUint32(b, uint32(p))
	}
	return b
}

// A cooperative generation withholds what a member has to give up first: it is not free.
func TestConversionFreesNothingThatACooperativeMemberHoldsStill(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 3)
	p := w.plainClient("p", "cooperative-sticky")
	j := p.joinEvent()
	j.Protocols[0].Metadata = owning(0, 1, 2)
	w.do(j)
	w.pass(time.Second)
	r := w.replies[j.Req].(event.JoinResult)
	p.id, p.generation, p.protocol = r.MemberID, r.Generation, *r.ProtocolName
	s := p.syncEvent()
	s.Assignments = []image.Assignment{{MemberID: p.id, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: []int32{0}}})}}
	w.do(s)
	require.Equal(t, image.None, p.beat())
	require.Equal(t, image.None, p.commitPlain(1, 7))

	a := w.worker("a")
	a.rejoin()
	assert.Zero(t, a.slots(1), "p may still be at it")
	assert.Zero(t, a.slots(2))
	require.Equal(t, image.None, p.commitPlain(1, 8))
	p.owned = []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}}
	p.join() // it has given up the others
	p.sync()
	w.settle(a, p)
	assert.Equal(t, int64(8), w.part(1).Frontier.LowWatermark().Offset)
	assert.Equal(t, 3*allSlots, a.slots(0)+a.slots(1)+a.slots(2)+p.slots(0)+p.slots(1)+p.slots(2))
}

func TestOwnedOfASubscription(t *testing.T) {
	whole := owning(3, 5)
	require.Equal(t, []image.PartitionSet{{Topic: "t", Partitions: []int32{3, 5}}}, consumerproto.ReadOwned(whole))
	for n := range whole {
		require.Empty(t, consumerproto.ReadOwned(whole[:n]), "cut at %d", n)
	}
	require.Empty(t, consumerproto.ReadOwned(grouptest.Subscription(0, "t")))
	require.Empty(t, consumerproto.ReadOwned(grouptest.Subscription(1, "t")), "clients leave out fields")
	whole[1] = 0
	require.Empty(t, consumerproto.ReadOwned(whole), "version 0 has no such field")
}
