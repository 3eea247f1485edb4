package load

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// RangeCommits is the load of [Commits] from range members: each group has one, which commits one range in each partition of
// a topic. Offsets go round from 1 to end, which the logs must have reached; so that each commit moves its frontiers, the
// ranges are flagged RESET. The members join over connections of their own, which are closed by the returned function.
func RangeCommits(addr, prefix, topic string, conns, groups, partitions int, end int64) (sources []Source, leave func(), err error) {
	c, err := Dial(addr)
	if err != nil {
		return nil, nil, err
	}
	leave = func() { _ = c.Close() } // their sessions outlast every measurement
	sources = make([]Source, conns)
	for i := range conns {
		var reqs []kmsg.Request
		for g := i; g < groups; g += conns {
			m := NewRangeMember(fmt.Sprintf("%s-%d", prefix, g), topic, "w")
			if err := m.Join(c); err != nil {
				leave()
				return nil, nil, err
			}
			req, err := m.commitOfAll(topic, partitions)
			if err != nil {
				leave()
				return nil, nil, err
			}
			reqs = append(reqs, req)
		}
		p := NewPatched(reqs, marker, CheckCommit)
		p.limit = end
		sources[i] = p
	}
	return sources, leave, nil
}

// commitOfAll is a commit of one range in each of the partitions, at the marker.
func (m *RangeMember) commitOfAll(topic string, partitions int) (*kmsg.OffsetCommitRequest, error) {
	var all *kmsg.OffsetCommitRequest
	for p := range int32(partitions) {
		held := m.Ranges(topic, p)
		if len(held) != 1 {
			return nil, fmt.Errorf("the only member of group %s holds %d ranges of %s/%d", m.Group, len(held), topic, p)
		}
		req := m.CommitRequest(topic, p, &krframe.Commit{Ranges: []keyrange.CommitRange{
			{Range: held[0].Range, Lease: held[0].Lease, Reset: true, Position: keyrange.Position{Offset: marker, LeaderEpoch: -1}},
		}})
		if all == nil {
			all = req
			continue
		}
		all.Topics[0].Partitions = append(all.Topics[0].Partitions, req.Topics[0].Partitions...)
	}
	return all, nil
}
