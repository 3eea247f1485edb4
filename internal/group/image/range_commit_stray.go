package image

import "github.com/coordinatord/coordinatord/keyrange"

// A group may change its kind while a commit is in flight.

// applyStrayCommit applies a range commit to a group that is missing or no longer a range group. Its plain partitions are stored as classic
// offsets, and its ranges are refused.
func (st *State) applyStrayCommit(im *Group, r *RangeCommit) Outcome {
	if code := im.checkOffsets(&r.Precondition, r.partitions()); code != None {
		return Outcome{Code: code, Stale: true}
	}
	if im.undoesReset(&r.Precondition) {
		return Outcome{}
	}
	if im == nil {
		im = st.imageOf(r.Group)
	}
	out, at := refusals{topics: r.Topics}, 0
	for i := range r.Topics {
		t := &r.Topics[i]
		for _, c := range t.Expanded() {
			out.at = at
			at++
			switch c.Form {
			case CommitPlain:
				plain := OffsetTopic{Name: t.Name, ID: t.ID, Partitions: []OffsetPartition{{
					Partition: c.Partition, LeaderEpoch: c.Position.LeaderEpoch, Offset: c.Position.Offset, Metadata: c.Metadata,
				}}}
				im.overtakeOffsets(plain)
				if !st.putTopic(im, &plain, r.CommitTime, -1, r.Precondition.Simple || c.Verbatim) {
					out.partition(UnknownTopicOrPartition)
				}
			case CommitCoarse:
				out.add(0, IllegalGeneration)
			case CommitFine:
				for k := range c.Entries {
					out.add(k, IllegalGeneration)
				}
			default:
				out.partition(InvalidRequest)
			}
		}
	}
	st.markDirty(im)
	return Outcome{Partitions: out.codes, Refused: out.ranges}
}

// applyCommitToRanges applies a classic commit to a group that has become a range group: each partition is committed in the plain form.
func (st *State) applyCommitToRanges(im *Group, r *OffsetCommit) Outcome {
	mb, code := im.Ranges.checkSender(&r.Precondition)
	if code != None {
		return Outcome{Code: code, Stale: true}
	}
	at, accepted := 0, false
	total := 0
	for i := range r.Topics {
		total += len(r.Topics[i].Partitions)
	}
	out := refusals{total: total}
	for i := range r.Topics {
		t := &r.Topics[i]
		id := st.PresentID(t.Name, t.ID)
		for j := range t.Partitions {
			from := &t.Partitions[j]
			c := RangePartition{
				Partition: from.Partition, Form: CommitPlain, Metadata: from.Metadata, End: max(from.Offset, 0),
				Position: keyrange.Position{Offset: from.Offset, LeaderEpoch: from.LeaderEpoch},
			}
			out.at = at
			at++
			if p := im.Ranges.Partition(t.Name, id, c.Partition); commitRanges(im, mb, p, &c, maxClassicSteps, &out) {
				st.storeLowWatermark(im, p, r.CommitTime, c.Metadata)
				accepted = true
			}
		}
	}
	if accepted {
		st.markDirty(im)
	}
	return Outcome{Partitions: out.codes}
}

// maxClassicSteps is in effect no limit: a plain commit never merges steps.
const maxClassicSteps = 1<<31 - 1
