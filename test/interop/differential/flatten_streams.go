package differential

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// canonicalStreamsBeat leaves the number of tasks of each sub-topology: which member gets which task is the assignor's choice (D32).
// Endpoints and their epoch (D30) are compared by sequences of their own.
func canonicalStreamsBeat(r *streamsResponse) {
	countTasks(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks)
	canonicalStatuses(r)
	r.TopologyDescriptionRequired = false // D5
	if r.ErrorCode == 0 {
		r.EndpointInformationEpoch, r.PartitionsByUserEndpoint = 0, nil
	}
}

func countTasks(lists ...[]kmsg.TaskIDs) {
	for _, list := range lists {
		slices.SortFunc(list, func(a, b kmsg.TaskIDs) int { return cmp.Compare(a.SubtopologyID, b.SubtopologyID) })
		for _, ids := range list {
			clear(ids.Partitions)
		}
	}
}

// topicList finds the names in a status, which Kafka takes from hash sets.
var topicList = regexp.MustCompile(`([\w-]+(?:, [\w-]+)+)( and \d+ additional)?`)

func canonicalStatuses(r *streamsResponse) {
	for i, s := range r.Status {
		r.Status[i].StatusDetail = topicList.ReplaceAllStringFunc(s.StatusDetail, func(list string) string {
			m := topicList.FindStringSubmatch(list)
			names := strings.Split(m[1], ", ")
			if m[2] != "" {
				names = slices.Repeat([]string{"some"}, len(names))
			}
			slices.Sort(names)
			return strings.Join(names, ", ") + m[2]
		})
	}
}

func canonicalStreamsGroups(r *kmsg.StreamsGroupDescribeResponse) {
	slices.SortStableFunc(r.Groups, func(a, b kmsg.StreamsGroupDescribeResponseGroup) int { return cmp.Compare(a.Group, b.Group) })
	for _, g := range r.Groups {
		sortTopology(g.Topology)
		slices.SortFunc(g.Members, func(a, b kmsg.StreamsGroupDescribeResponseGroupMember) int {
			return cmp.Compare(a.MemberID, b.MemberID)
		})
		for _, m := range g.Members {
			for _, a := range []kmsg.StreamsAssignment{m.Assignment, m.TargetAssignment} {
				countTasks(a.ActiveTasks, a.StandbyTasks, a.WarmupTasks)
			}
			slices.SortFunc(m.ClientTags, func(a, b kmsg.StreamsGroupDescribeResponseGroupMemberClientTag) int { return cmp.Compare(a.Key, b.Key) })
			for _, offsets := range [][]kmsg.TaskOffset{m.TaskOffsets, m.TaskEndOffsets} {
				slices.SortFunc(offsets, func(a, b kmsg.TaskOffset) int {
					return cmp.Or(cmp.Compare(a.SubtopologyID, b.SubtopologyID), cmp.Compare(a.Partition, b.Partition))
				})
			}
		}
	}
}

func sortTopology(t *kmsg.StreamsGroupDescribeResponseGroupTopology) {
	if t == nil {
		return
	}
	slices.SortFunc(t.Subtopologies, func(a, b kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology) int {
		return cmp.Compare(a.SubtopologyID, b.SubtopologyID)
	})
	for _, s := range t.Subtopologies {
		slices.Sort(s.SourceTopics)
		slices.Sort(s.RepartitionSinkTopics)
		for _, topics := range [][]kmsg.TopicInfo{s.StateChangelogTopics, s.RepartitionSourceTopics} {
			slices.SortFunc(topics, func(a, b kmsg.TopicInfo) int { return cmp.Compare(a.Topic, b.Topic) })
			for _, topic := range topics {
				slices.SortFunc(topic.Configs, func(a, b kmsg.TopicInfoConfig) int { return cmp.Compare(a.Key, b.Key) })
			}
		}
	}
}
