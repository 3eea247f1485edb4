package image

import (
	"encoding/hex"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

var sampleProfile = Profile{Names: []string{"orders"}, Regex: "t.*", Matched: []string{"t"}, Assignor: "range", Rack: "r1", Away: true}

func consumerSamples(id TopicID, others map[string]Record) map[string]Record {
	members := []ConsumerMember{{
		Member:  MemberImage{MemberID: "a", InstanceID: new("i"), Client: Client{ID: "a", Host: "/127.0.0.1"}, SessionTimeout: 45000, RebalanceTimeout: 300000},
		Profile: sampleProfile, Epoch: 5, Previous: AnyEpoch,
		Target:   Grants{{"orders", id, 0, 0}, {"orders", id, 1, 0}, {"t", TopicID{1}, math.MaxInt32, 0}},
		Assigned: Grants{{"orders", id, 0, 2}},
		Revoking: Grants{{"orders", id, 2, 5}},
	}, {
		Member: MemberImage{MemberID: "b", Protocols: []Protocol{{Name: "range", Metadata: []byte{0, 1, 2}}}},
		Names:  []string{"no-id"}, Epoch: 6, Previous: 4, Assigned: Grants{{Topic: "no-id", Epoch: 4}},
	}}
	epochs := ConsumerEpochs{Epoch: 7, TargetEpoch: 6, TopicsHash: math.MaxUint64}
	active, ended := *others["staged_image"].(*GroupImage), *others["group_image"].(*GroupImage)
	active.Meta.Leader, active.Meta.Members = "", []MemberImage{members[0].Member, members[1].Member}
	active.Consumers, ended.Consumers = &Consumers{ConsumerEpochs: epochs, Active: true, Members: members}, &Consumers{ConsumerEpochs: epochs}
	return map[string]Record{
		"consumer_update_begin": &ConsumerUpdate{
			Group: "billing", Sequence: 1, Time: 1764442800123, ConsumerEpochs: epochs, Begin: true, Protocol: "uniform", Members: members,
		},
		"consumer_update_end": &ConsumerUpdate{
			Group: "billing", Sequence: 301, ConsumerEpochs: epochs, End: true, Rebalance: true, Protocol: "range", Removed: []string{"a"},
		},
		"consumer_image":       &active,
		"consumer_image_ended": &ended,
	}
}

// The records of range groups hold these bytes.
func TestGoldenProfile(t *testing.T) {
	metadata, err := hex.DecodeString("01066f726465727303742e2a0101740572616e676502723101")
	require.NoError(t, err)
	stored := []Protocol{{Name: "(consumer protocol)", Metadata: metadata}}
	require.Equal(t, stored, sampleProfile.Protocols())
	require.Equal(t, &sampleProfile, ProfileOf(stored))
}

func TestConsumerRecordsRoundTrip(t *testing.T) {
	grant := rapid.Custom(func(t *rapid.T) Grant {
		return Grant{
			Topic: rapid.SampledFrom([]string{"", "t", "u"}).Draw(t, "topic"), ID: TopicID{rapid.ByteMax(1).Draw(t, "id")},
			Partition: rapid.Int32().Draw(t, "partition"), Epoch: rapid.Int32().Draw(t, "epoch"),
		}
	})
	grants := rapid.Map(rapid.SliceOfN(grant, 0, 4), func(list []Grant) Grants { return append(Grants(nil), list...) })
	rapid.Check(t, func(t *rapid.T) {
		members := make([]ConsumerMember, 20) // most are as short as a member can be
		members[0] = ConsumerMember{
			Epoch: rapid.Int32().Draw(t, "epoch"), Previous: rapid.Int32().Draw(t, "previous"),
			Target: grants.Draw(t, "target"), Assigned: grants.Draw(t, "assigned"), Revoking: grants.Draw(t, "revoking"),
		}
		epochs := rapid.Make[ConsumerEpochs]().Draw(t, "epochs")
		for _, rec := range []Record{
			&ConsumerUpdate{ConsumerEpochs: epochs, End: rapid.Bool().Draw(t, "end"), Members: members},
			&GroupImage{Consumers: &Consumers{ConsumerEpochs: epochs, Members: members}},
		} {
			got, err := DecodeRecord(AppendRecord(nil, rec))
			require.NoError(t, err)
			require.Equal(t, rec, got)
		}
	})
}
