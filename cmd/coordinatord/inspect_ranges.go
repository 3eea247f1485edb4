package main

import (
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// inspectRangeGroup is the extra state of a present or former range group.
type inspectRangeGroup struct {
	Active     bool               `json:"active"`      // false: it is a classic group again
	Epoch      uint64             `json:"epoch"`       // the newest lease granted
	NextWorker uint32             `json:"next_worker"` // the number that the next new worker gets
	Workers    []inspectWorker    `json:"workers"`
	Partitions []inspectPartition `json:"partitions"`
}

type inspectWorker struct {
	Number     uint32 `json:"number"`
	Worker     string `json:"worker"`
	MemberID   string `json:"member_id"`
	Plain      bool   `json:"plain"`
	Weight     uint32 `json:"weight"`
	Generation int32  `json:"generation"` // of its member
	Applied    uint64 `json:"applied"`    // the epoch of its member's last assignment
}

type inspectPartition struct {
	Topic     string         `json:"topic"`
	TopicID   string         `json:"topic_id"`
	Partition int32          `json:"partition"`
	LowSince  string         `json:"low_since"` // when the low watermark last moved
	Steps     []inspectStep  `json:"frontier"`
	Ranges    []inspectRange `json:"ranges"`
	Lanes     []uint32       `json:"lanes,omitempty"`  // the first slot of each lane; absent: it is not split
	Parked    []uint32       `json:"parked,omitempty"` // slots
}

// inspectStep is a step of the frontier: the position of the slots from Lo up to the next step.
type inspectStep struct {
	Lo          uint32 `json:"lo"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
}

type inspectRange struct {
	Lo     uint32           `json:"lo"`
	Hi     uint32           `json:"hi"`
	Number uint32           `json:"number,omitempty"` // the owning worker's number; absent: the range is free
	Worker string           `json:"worker,omitempty"`
	Lease  uint64           `json:"lease,omitempty"`
	State  event.RangeState `json:"state"`
	Since  string           `json:"since,omitempty"` // when its revocation began
	Until  *int64           `json:"until,omitempty"` // the offset up to which the worker drains it
}

func inspectedRangeGroup(g *image.GroupImage) *inspectRangeGroup {
	s := g.Shared
	if s == nil {
		return nil
	}
	out := &inspectRangeGroup{
		Active: s.Active, Epoch: uint64(s.Clock), NextWorker: uint32(s.NextWorker), Workers: []inspectWorker{}, Partitions: []inspectPartition{},
	}
	ids := make(map[uint32]string)
	for i := range s.Members {
		m := &s.Members[i]
		id := ""
		if i < len(g.Meta.Members) {
			id = g.Meta.Members[i].MemberID
		}
		for _, w := range m.Workers {
			ids[uint32(w.Number)] = w.ID
			out.Workers = append(out.Workers, inspectWorker{
				Number: uint32(w.Number), Worker: w.ID, MemberID: id, Plain: m.Plain, Weight: w.Weight, Generation: m.Generation, Applied: uint64(m.Applied),
			})
		}
	}
	for _, p := range s.Partitions {
		at := inspectPartition{
			Topic: p.Topic, TopicID: fmt.Sprintf("%x", p.ID), Partition: p.Partition, LowSince: millisText(p.LowSince),
			Ranges: inspectedRanges(p, ids),
		}
		if p.Lanes != nil {
			at.Lanes = p.Lanes.Starts
		}
		for _, k := range p.Parks {
			at.Parked = append(at.Parked, k.Slot)
		}
		for r, pos := range p.Frontier.All() {
			at.Steps = append(at.Steps, inspectStep{r.Lo, pos.Offset, pos.LeaderEpoch})
		}
		out.Partitions = append(out.Partitions, at)
	}
	return out
}

// inspectedRanges lists the ranges of a partition, divided where a drain begins or ends.
func inspectedRanges(p *image.PartitionImage, ids map[uint32]string) []inspectRange {
	ranges := []inspectRange{}
	for r, owner := range p.Owners.All() {
		if owner.Free() {
			ranges = append(ranges, inspectRange{Lo: r.Lo, Hi: r.Hi, State: event.RangeFree})
			continue
		}
		whole := inspectRange{
			Lo: r.Lo, Hi: r.Hi, Number: uint32(owner.Worker), Worker: ids[uint32(owner.Worker)], Lease: uint64(owner.Lease), State: event.RangeOwned,
		}
		rest := uint64(r.Lo)
		for i := range p.Drains {
			d := &p.Drains[i]
			in := d.Range.Overlap(r)
			if in.Empty() {
				continue
			}
			if rest < uint64(in.Lo) {
				before := whole
				before.Lo, before.Hi = uint32(rest), in.Lo-1
				ranges = append(ranges, before)
			}
			drain := whole
			drain.Lo = in.Lo
			drain.Hi = in.Hi
			drain.State = event.RangeDraining
			drain.Since = millisText(d.Since)
			if d.Returning {
				drain.State = event.RangeReturning
			}
			if d.Until >= 0 {
				drain.Until = &d.Until
			}
			ranges = append(ranges, drain)
			rest = uint64(in.Hi) + 1
		}
		if rest <= uint64(r.Hi) {
			whole.Lo = uint32(rest)
			ranges = append(ranges, whole)
		}
	}
	return ranges
}

func (a *app) printInspectedRangeGroup(s *inspectRangeGroup) error {
	if s == nil {
		return nil
	}
	label := "shared by key ranges"
	if !s.Active {
		label = "was shared by key ranges"
	}
	if _, err := fmt.Fprintf(a.stdout, "%s: epoch %d, %s\n", label, s.Epoch, plural(len(s.Workers), "worker")); err != nil {
		return err
	}
	workers := table{heading: []string{"WORKER", "NUMBER", "WEIGHT", "MEMBER", "GENERATION", "APPLIED"}}
	for _, w := range s.Workers {
		workers.add(workerName(w.Worker, w.Plain), w.Number, w.Weight, w.MemberID, w.Generation, w.Applied)
	}
	ranges := table{heading: []string{"TOPIC", "PARTITION", "SLOTS", "WORKER", "LEASE", "STATE", "SINCE", "UNTIL"}}
	lanes := table{heading: []string{"TOPIC", "PARTITION", "LANES"}}
	steps := table{heading: []string{"TOPIC", "PARTITION", "FROM-SLOT", "OFFSET", "EPOCH"}}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		if p.Lanes != nil {
			lanes.add(p.Topic, p.Partition, len(p.Lanes))
		}
		for _, r := range p.Ranges {
			worker := ""
			if r.Number != 0 {
				worker = workerName(r.Worker, r.Worker == "")
			}
			ranges.add(p.Topic, p.Partition, fmt.Sprintf("%08x-%08x", r.Lo, r.Hi), worker, lease(r.Lease), r.State, r.Since, untilText(r.Until))
		}
		for _, st := range p.Steps {
			steps.add(p.Topic, p.Partition, fmt.Sprintf("%08x", st.Lo), st.Offset, st.LeaderEpoch)
		}
	}
	for _, t := range []*table{&workers, &ranges, &lanes, &steps} {
		if len(t.rows) == 0 {
			continue
		}
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	return nil
}

func untilText(until *int64) string {
	if until == nil {
		return ""
	}
	return fmt.Sprint(*until)
}

// changeNames are the labels of the kinds of change.
var changeNames = map[image.ChangeKind]string{
	image.ChangeOpen: "open", image.ChangeGrant: "grant", image.ChangeDrain: "drain", image.ChangeReturn: "return", image.ChangeRelet: "relet",
	image.ChangeFree: "free", image.ChangeCarve: "carve", image.ChangeLower: "lower", image.ChangeRaise: "raise", image.ChangeClose: "close",
	image.ChangeOpenUncommitted: "open-uncommitted", image.ChangeVerify: "verify", image.ChangeMerge: "merge", image.ChangeAdvance: "advance",
	image.ChangeSplitEmpty: "split-empty", image.ChangeCommitStart: "commit-start", image.ChangeMergeRange: "merge-range",
	image.ChangeTransactional: "transactional", image.ChangeReplay: "replay",
}

// rangeUpdateText formats a RangeUpdate as one line, with the number of changes of each kind. Its label there is SharedUpdate.
func rangeUpdateText(r *image.RangeUpdate) string {
	text := new(strings.Builder)
	fmt.Fprintf(text, "SharedUpdate group=%q sequence=%d generation=%d members=%d removed=%d applied=%d",
		r.Group, r.Sequence, r.Generation, len(r.Members), len(r.Removed), len(r.Applied))
	if r.Begin {
		text.WriteString(" begin")
	}
	if r.End {
		text.WriteString(" end")
	}
	counts := make(map[image.ChangeKind]int)
	for i := range r.Changes {
		counts[r.Changes[i].Kind]++
	}
	for _, kind := range sortedKeys(counts) {
		fmt.Fprintf(text, " %s=%d", changeNames[kind], counts[kind])
	}
	return text.String()
}

func rangeCommitText(r *image.RangeCommit) string {
	partitions := 0
	ranges := 0
	releases := 0
	for i := range r.Topics {
		for j := range r.Topics[i].Partitions {
			p := &r.Topics[i].Partitions[j]
			partitions++
			ranges += len(p.Entries)
			for k := range p.Entries {
				if p.Entries[k].Release {
					releases++
				}
			}
		}
	}
	return fmt.Sprintf("RangeCommit group=%q generation=%d member=%q topics=%d partitions=%d ranges=%d releases=%d",
		r.Group, r.Precondition.Generation, r.Precondition.MemberID, len(r.Topics), partitions, ranges, releases)
}

var parkOpNames = map[image.ParkOp]string{image.OpPark: "park", image.OpRetry: "retry", image.OpSkip: "skip", image.OpLose: "lose", image.OpDeliver: "deliver", image.OpAttempt: "attempt"}

func parkUpdateText(r *image.ParkUpdate) string {
	text := fmt.Appendf(nil, "ParkUpdate group=%q", r.Group)
	for _, c := range r.Changes {
		text = fmt.Appendf(text, " %s=%q/%d/%08x", parkOpNames[c.Op], c.Topic, c.Partition, c.Slot)
		if c.To > 0 {
			text = fmt.Appendf(text, " to=%d", c.To)
		}
	}
	return string(text)
}
