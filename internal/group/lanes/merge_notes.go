package lanes

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// whyNotMerged returns the note of a co-partitioned set that is to be merged; "" while nothing keeps it from that.
func (mg *merger) whyNotMerged(cp *copartitioned) string {
	for _, key := range cp.keys {
		if !mg.hasLanes(key) {
			continue
		}
		pi, prefix := mg.partitionOf(key), key.String()+" is not merged: "
		switch m := mg.merges[key]; {
		case m == nil:
		case mg.group.Image.Undecided(key.Topic, key.Partition, keyrange.Whole()):
			return prefix + "an open transaction has offsets of its lanes"
		case m.revokes() && mg.group.Image.Ranges.PlainHolds(pi):
			return prefix + "not all members have released their lanes"
		default:
			continue
		}
		for r := range layout.UnparkedCut(pi) {
			b := &noBacklog
			if w := mg.watcher.watches[key]; w != nil {
				b = w.backlogs.of(r)
			}
			switch delay, known := mg.watcher.DelayOf(key, r); {
			case b.Pending && (!known || delay > balance.LateAfter || mg.leader.Now < mg.mergeAt):
				return prefix + "it has a backlog, from offset " + strconv.FormatInt(b.Next.Offset, 10)
			case !known || delay > balance.LateAfter:
				return prefix + "the next record of a lane has not been found yet"
			}
		}
	}
	switch prefix := cp.keys[0].String() + " is not merged: "; {
	case mg.merges[cp.keys[0]] != nil || !slices.ContainsFunc(cp.keys, mg.hasLanes):
	case mg.leader.Now < mg.mergeAt:
		return prefix + mg.notMerged + "; it is tried again at " + layout.Moment(mg.leader.Wall+(mg.mergeAt-mg.leader.Now).Milliseconds())
	case mg.doubts.WhyUnsecured() != "":
		return prefix + "the merge " + mg.doubts.WhyUnsecured()
	case !mg.settled:
		return prefix + "lanes of the group are still moving to other members"
	}
	return ""
}

func (mg *merger) noticeMerged(key layout.Key, repeated int64, why string) {
	n := event.Notice{Kind: event.LanesMerged, Group: mg.group.Name, Generation: mg.group.Generation, Subject: key.Subject(), Reason: key.String()}
	if repeated > 0 {
		mg.lanes.Repeated[mg.group.Name] += repeated
		n.Kind, n.Count = event.LanesRepeat, int(min(repeated, 1<<31-1))
		n.Reason += ": " + why + "; processed records within this many offsets come again"
	}
	mg.leader.Notice(n)
}

// levellingNote says what a merge waits for.
func (mg *merger) levellingNote(m *merge) string {
	prefix, s := m.keys[0].String()+" is not merged: ", m.level.slowest
	switch {
	case m.revokes() && mg.holdsLanes(m.keys):
		return prefix + "not all members have released their lanes and ended their transactions"
	case !mg.hasLanes(s.key) && m.level.lift != nil && m.level.attempts.shared:
		return prefix + "its lanes " + spareNeighbour
	case !mg.hasLanes(s.key) && m.level.lift != nil:
		return prefix + "its members have not committed up to a common offset in several attempts; the lanes go on until the next one"
	case !mg.hasLanes(s.key):
		return prefix + "its lanes are being checked"
	}
	name, owner := s.lane.String(), "no member"
	if number, ok := NumberOf(mg.group, s.key, s.lane); ok {
		name = strconv.Itoa(int(number))
	}
	if mb := mg.host.Owner(mg.partitionOf(s.key).SoleOwner(s.lane).Worker); mb != nil {
		owner = clientText(mb)
	}
	faster := "wait for it at offset " + strconv.FormatInt(m.holds[s.key], 10)
	if m.level.lift != nil && m.level.attempts.shared && len(m.level.lift.unmoved) == 0 {
		faster = spareNeighbour
	} else if m.level.lift != nil {
		faster = "go on until it advances"
	}
	return s.key.String() + " is not merged: lane " + name + " (" + owner + ") is at offset " + strconv.FormatInt(s.offset, 10) +
		", and the faster lanes " + faster
}

func (mg *merger) stallFinding(m *merge) lane.Finding {
	var spread int64
	for _, key := range m.keys {
		if mg.hasLanes(key) {
			spread += mg.partitionOf(key).Spread()
		}
	}
	return lane.Finding{
		Kind: lane.Warning, Cause: lane.CauseLaneStalled, Topic: m.keys[0].Topic,
		Text: mg.levellingNote(m) + "; the wait has stalled, and coordinatord lanes disable --force ends it, which repeats up to " +
			strconv.FormatInt(spread, 10) + " committed records",
	}
}

// describeLevelling adds what each merge waits for.
func (mg *merger) describeLevelling(d *event.LaneDescription) {
	if why := mg.doubts.WhyNotLevelled(); why != "" {
		d.WaitsFor = mg.doubts.DoubtNote(why)
	}
	for _, key := range layout.SortedKeys(mg.merges) {
		m := mg.merges[key]
		if m.level == nil || m.phase == levelled || key != m.keys[0] || !mg.group.Image.IsRange() {
			continue
		}
		note := mg.levellingNote(m)
		if m.level.stalled {
			f := mg.stallFinding(m)
			note = f.Text
			d.Add(f)
		}
		if d.WaitsFor == "" || m.level.stalled {
			d.WaitsFor = note
		}
		if len(d.Notes) < maxNotes && !slices.Contains(d.Notes, note) {
			d.Notes = append(d.Notes, note)
		}
	}
}
