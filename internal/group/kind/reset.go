package kind

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ResetOffsets is [LeaderState.CommitOffsets] for a sender that sets offsets from outside: a client without a generation, or a member that has
// joined only for that. Parked records go on waiting.
func (s *LaneState) ResetOffsets(group string, c *event.Commit, precondition image.Precondition) {
	r := s.leader
	switch record, codes := r.commitRecord(group, c, precondition); {
	case record == nil:
	case !s.SpareParks(record):
		r.Reply(c.Req, CommitResult(image.InvalidRequest))
	default:
		r.AwaitCommit(r.Propose(record, nil), group, c, codes)
	}
}

// SpareParks makes a commit that sets a group's offsets from outside leave its parked records waiting. It returns false if it cannot, and
// the commit must then not be proposed as it is. Both outcomes are logged.
func (s *LaneState) SpareParks(c *image.OffsetCommit) bool {
	im := s.leader.Durable.Group(c.Group)
	if im == nil || im.Ranges == nil && !s.Mode(im.Name).Enabled() { // no park exists, or is in flight
		return true
	}
	c.Reset = true
	n := event.Notice{Kind: event.ParkSpared, Group: im.Name, Generation: im.Generation}
	for i := range c.Topics {
		t := &c.Topics[i]
		for _, at := range t.Partitions {
			lowest, passed := s.leader.Durable.ParkedBelow(im, t, &at)
			if !passed {
				continue
			}
			n.Count++
			n.Subject = event.AboutPartition(t.Name, at.Partition).At(lowest)
			n.Reason = fmt.Sprintf("%s-%d: records of parked keys wait from offset %d on, and ", t.Name, at.Partition, lowest)
			if at.Offset < 0 {
				n.Reason += "a negative offset could pass them; name an offset of the log"
				s.leader.Notice(n)
				return false
			}
			n.Reason += fmt.Sprintf("only the other keys move to offset %d", at.Offset)
		}
	}
	if n.Count > 0 {
		s.leader.Notice(n)
	}
	s.NoteRepeats(im, c.Topics)
	return true
}

// NoteRepeats logs the records that a reset repeats in partitions whose keys are at different offsets. Kafka's tools know only the lowest
// of these offsets, so a reset that seems to skip one record takes all other keys back.
func (s *LaneState) NoteRepeats(im *image.Group, topics []image.OffsetTopic) {
	for i := 0; im.Ranges != nil && i < len(topics); i++ {
		t := &topics[i]
		for _, at := range t.Partitions {
			p := im.Ranges.Partition(t.Name, s.leader.Durable.PresentID(t.Name, t.ID), at.Partition)
			if p == nil || p.Spread() == 0 || at.Offset < 0 {
				continue
			}
			low := p.Frontier.LowWatermark().Offset
			if high := low + p.Spread(); at.Offset < high {
				s.leader.Notice(event.Notice{
					Kind: event.ResetRepeats, Group: im.Name, Generation: im.Generation, Count: int(high - at.Offset),
					Subject: event.AboutPartition(t.Name, at.Partition).At(at.Offset),
					Reason: fmt.Sprintf("%s-%d: its keys were at offsets %d to %d, so up to %d records are processed again; "+
						"keys skip passes a bad record without that", t.Name, at.Partition, low, high, high-at.Offset),
				})
			}
		}
	}
}

// SparingParks is [LaneState.SpareParks] for offsets from Kafka, whose refusal would keep the group from starting. It returns a copy, in which
// a partition that cannot spare its parked records goes back to the first of them.
func (s *LaneState) SparingParks(from *image.OffsetCommit) *image.OffsetCommit {
	c := *from
	if s.SpareParks(&c) {
		return &c
	}
	c.Topics = slices.Clone(c.Topics)
	for i := range c.Topics {
		t := &c.Topics[i]
		t.Partitions = slices.Clone(t.Partitions)
		for j, at := range t.Partitions {
			if lowest, passed := s.leader.Durable.ParkedBelow(s.leader.Durable.Group(c.Group), t, &at); passed {
				t.Partitions[j] = image.OffsetPartition{Partition: at.Partition, Offset: lowest, LeaderEpoch: -1}
			}
		}
	}
	return &c
}

// passesPark reports and logs whether a transaction without a member would pass parked records that no member reads. They cannot be spared:
// the transaction may have their output, which a retry would publish again. The group may be nil.
func (r *LeaderState) passesPark(im *image.Group, topics []image.OffsetTopic) bool {
	for i := range topics {
		t := &topics[i]
		for _, at := range t.Partitions {
			if lowest, passed := r.Durable.ParkedBelow(im, t, &at); passed && !im.ReadsWhole(t.Name) {
				r.Notice(event.Notice{
					Kind: event.ParkSpared, Group: im.Name, Generation: im.Generation, Count: 1, Subject: event.AboutPartition(t.Name, at.Partition).At(lowest),
					Reason: fmt.Sprintf("%s-%d: records of parked keys wait from offset %d on, and a transaction without a member would pass them; "+
						"retry or skip the keys first", t.Name, at.Partition, lowest),
				})
				return true
			}
		}
	}
	return false
}
