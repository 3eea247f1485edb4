package differential

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lastID sorts after every generated member id, so the assignor range serves a classic member first.
const lastID = "{last}"

// classic makes a classic member with a real subscription to orders, as a conversion needs it.
func (g *Group) classic(name string) *Member {
	m := g.Member(name)
	m.Session = maxSession
	return m.owning()
}

func (m *Member) static(instance string) *Member {
	m.Instance = &instance
	return m
}

// owning puts these partitions of orders into the member's subscription.
func (m *Member) owning(partitions ...int32) *Member {
	meta := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"orders"}}
	if len(partitions) > 0 {
		meta.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "orders", Partitions: partitions}}
	}
	m.Protos = protos("range", string(meta.AppendTo(nil)))
	return m
}

func ordersAssignment(userData []byte, partitions ...int32) string {
	a := kmsg.ConsumerMemberAssignment{
		Version: 1, UserData: userData, Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "orders", Partitions: partitions}},
	}
	return string(a.AppendTo(nil))
}

// alone forms a classic group of generation 1 in which the member has all of orders.
func (m *Member) alone() *Member {
	m.Enter().Joined()
	m.Sync(m.ID, ordersAssignment(nil, 0, 1, 2, 3)).Want(0)
	return m
}

// joins records a JoinGroup that the sequence expects to give this generation.
func (m *Member) joins(generation int32) *Member {
	m.Enter().Joined()
	m.g.s.Check(m.Gen == generation, "generation %d, the sequence expects %d", m.Gen, generation)
	return m
}

// gets records a SyncGroup that the sequence expects to bring these partitions.
func (m *Member) gets(want string) *Member {
	var a kmsg.ConsumerMemberAssignment
	err := a.ReadFrom(m.Sync().Want(0).(*kmsg.SyncGroupResponse).MemberAssignment)
	var assigned []tp
	for _, t := range a.Topics {
		assigned = append(assigned, tp{t.Topic, t.Partitions})
	}
	got := partitionList(assigned)
	m.g.s.Check(err == nil && got == want, "%s (%v), the sequence expects %s", got, err, want)
	return m
}

// mixed converts m's classic group by c's join. Both end in epoch 2, m with partitions 0 and 1, and c with 2 and 3.
func mixed(m *Member, c *consumer) (*Member, *consumer) {
	m.alone()
	c.join().is("2 none")
	m.Heartbeat().Want(27)
	m.joins(2).gets("orders[0 1]")
	c.short().is("2 orders[2 3]")
	return m, c
}

// sortedAssignment orders the partitions of an embedded assignment, which Kafka writes from hash sets. Other bytes stay as they are.
func sortedAssignment(b []byte) []byte {
	var a kmsg.ConsumerMemberAssignment
	if a.ReadFrom(b) != nil || !slices.Equal(a.AppendTo(nil), b) {
		return b
	}
	for _, t := range a.Topics {
		slices.Sort(t.Partitions)
	}
	return a.AppendTo(nil)
}
