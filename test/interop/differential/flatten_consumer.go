package differential

import (
	"cmp"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shortID is the form of the member ids that a consumer group generates: a UUID in base64url.
var shortID = regexp.MustCompile(`^[\w-]{22}$`)

// noteMember numbers a member id of that form.
func (n *normaliser) noteMember(id string) {
	if _, ok := n.ids[id]; !ok && shortID.MatchString(id) {
		n.ids[id] = len(n.ids) + 1
	}
}

func (n *normaliser) canonicalBeat(r *beatResponse) {
	if r.MemberID != nil {
		n.noteMember(*r.MemberID)
	}
	if r.Assignment == nil {
		return
	}
	slices.SortStableFunc(r.Assignment.Topics, func(a, b kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic) int {
		return cmp.Compare(n.topics[a.TopicID], n.topics[b.TopicID])
	})
	for _, t := range r.Assignment.Topics {
		slices.Sort(t.Partitions)
	}
}

func (n *normaliser) canonicalConsumers(r *kmsg.ConsumerGroupDescribeResponse) {
	slices.SortStableFunc(r.Groups, func(a, b kmsg.ConsumerGroupDescribeResponseGroup) int { return cmp.Compare(a.Group, b.Group) })
	for _, g := range r.Groups {
		slices.SortStableFunc(g.Members, func(a, b kmsg.ConsumerGroupDescribeResponseGroupMember) int {
			return cmp.Or(cmp.Compare(n.seen(a.MemberID), n.seen(b.MemberID)), cmp.Compare(a.MemberID, b.MemberID))
		})
		for _, m := range g.Members {
			slices.Sort(m.SubscribedTopics)
			sortTopics(m.Assignment.TopicPartitions)
			sortTopics(m.TargetAssignment.TopicPartitions)
		}
	}
}

func sortTopics(topics []kmsg.AssignmentTopicPartition) {
	slices.SortStableFunc(topics, func(a, b kmsg.AssignmentTopicPartition) int { return cmp.Compare(a.Topic, b.Topic) })
	for _, t := range topics {
		slices.Sort(t.Partitions)
	}
}
