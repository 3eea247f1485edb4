package group

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// release sets the step of a group that returns to Kafka, and reports its progress.
func (m *Machine) release(ev event.Release) {
	name := strings.Clone(ev.Group)
	if ev.Step == event.ReleaseMerge && m.awaitsPark(name) {
		m.leader.Reply(ev.Req, event.ReleaseResult{WaitsFor: waitsForPark})
		return
	}
	if before := m.lanes.Releases[name]; before != nil && before.Returns && m.isAtKafka(name) {
		before.Returns = false
		m.reportDivided(m.image.Group(name))
		if m.MaxRate(name) > 0 {
			m.leader.Notice(event.Notice{Kind: event.RateLimitEnded, Group: name, Reason: rateEndsOnKafka})
		}
	}
	state := m.setRelease(name, ev.Step)
	if ev.Step == event.ReleaseRevoke {
		m.unpark(name)
	}
	if m.isAtKafka(name) { // not sooner: a group that is merely empty takes the same steps, and stays
		m.endParks(name, "the group has returned to Kafka", everyPark)
		m.endPauseAtKafka(name)
	}
	r := event.ReleaseResult{Merged: true, Members: m.memberIDs(name)}
	im, g := m.image.Group(name), m.loaded[name]
	empty := len(r.Members) == 0 && (g == nil || !g.Busy && g.successor == nil)
	if im != nil {
		empty = empty && len(im.Members) == 0
		r.OpenTxns = len(im.Staged)
		r.Merged = empty || m.laneKindOf(name) == nil || !awaitsMerge(im, m.laneKindOf(name))
	}
	if g != nil && g.id == classicKind && !empty && g.State != kind.StateStable {
		r.Merged = false
	}
	if state != nil {
		r.Final = state.Closed && empty && r.OpenTxns == 0
		r.Repeated = max(0, m.lanes.Repeated[name]-state.RepeatedBefore)
		if r.Final && state.Returns {
			r.Repeated += im.LaneSpread()
		}
	}
	if ev.Step == event.ReleaseMerge {
		r.WaitsFor = m.returnWaitsFor(name, state, r.Merged)
		r.Merged = r.Merged && r.WaitsFor == ""
	}
	if state != nil {
		state.Waits = r.WaitsFor != ""
		state.Blocked = state.Blocked && state.Waits
	}
	m.leader.Reply(ev.Req, r)
}

// awaitsMerge reports whether members read lanes that a return has yet to merge, or to level.
func awaitsMerge(im *image.Group, k laneKind) bool {
	subscribed := im.Subscribed()
	return slices.ContainsFunc(im.SplitPartitions(), func(pi *image.PartitionImage) bool {
		return !pi.HasParks() && !k.LanesLevelled(pi) && (subscribed.Unknown || subscribed.Has(pi.Topic))
	})
}

// returnWaitsFor returns [event.ReleaseResult.WaitsFor]. Lanes that no member can level return at their lowest offset, so that a rollback
// does not deadlock. But duplicates in the output of transactions cannot be taken back, so those need an operator's consent.
func (m *Machine) returnWaitsFor(name string, state *kind.Release, merged bool) string {
	var d event.LaneDescription
	if r := m.laneKindOf(name); r != nil && !merged {
		r.DescribeLanes(&d)
	}
	im, wasBlocked := m.image.Group(name), state.Blocked
	uneven := d.WaitsFor == "" && m.lanes.Levels(name) && slices.ContainsFunc(im.SplitPartitions(), func(pi *image.PartitionImage) bool {
		return pi.Lanes.Transactional && pi.Spread() > 0
	})
	// No merge begins while a change of the group is in flight, so its absence tells nothing then.
	g := m.loaded[name]
	state.Blocked = uneven && (wasBlocked || merged || g == nil || !g.Busy)
	switch {
	case state.Blocked:
		f := blockedFinding(im)
		if !wasBlocked {
			m.leader.Notice(event.NoticeOf(&f, name, im.Generation))
		}
		return f.Text
	case uneven:
		return "its lanes are not level yet"
	case merged && m.lanes.Levels(name) && len(im.Members) == 0 && len(im.Staged) > 0:
		return "an open transaction may still move its lanes apart"
	}
	return d.WaitsFor
}

// blockedFinding names the topics, since the members may have dropped one. im may be nil.
func blockedFinding(im *image.Group) lane.Finding {
	var topics []string
	for _, pi := range im.SplitPartitions() {
		if pi.Spread() > 0 && !slices.Contains(topics, pi.Topic) {
			topics = append(topics, pi.Topic)
		}
	}
	return lane.Finding{
		Kind: lane.Warning, Cause: lane.CauseReturnBlocked,
		Text: "the group commits in transactions, and its return to Kafka would repeat up to " + strconv.FormatInt(im.LaneSpread(), 10) +
			" records of " + strings.Join(topics, ", ") + "; retry or skip its parked keys and run a member on the daemon until the lanes are level, " +
			"delete the offsets of a topic that it will not read again, or use coordinatord lanes disable --force",
	}
}

// unpark answers the requests that wait for other members, whose joins the gateways now hold.
func (m *Machine) unpark(name string) {
	g := m.enter(name)
	if g == nil || g.Busy {
		return
	}
	if k, ok := g.Kind.(interface{ AnswerDelayed() }); ok {
		k.AnswerDelayed()
	}
}

// setRelease returns nil for ReleaseOff.
func (m *Machine) setRelease(name string, step event.ReleaseStep) *kind.Release {
	before := m.lanes.Releases[name]
	switch {
	case step == event.ReleaseOff:
		delete(m.lanes.Releases, name)
	case before == nil:
		m.lanes.Releases[name] = &kind.Release{Closed: step == event.ReleaseClose, RepeatedBefore: m.lanes.Repeated[name], Returns: !m.isAtKafka(name)}
	default:
		before.Closed = step == event.ReleaseClose
	}
	state := m.lanes.Releases[name]
	if state != before {
		m.lanesChanged(name)
	}
	return state
}

func rangePartitions(im *image.Group) []*image.PartitionImage {
	if im == nil || im.Ranges == nil {
		return nil
	}
	return im.Ranges.Partitions
}

// reportDivided reports the partitions whose lanes have ended at different offsets, of which Kafka gets the lowest.
func (m *Machine) reportDivided(im *image.Group) {
	for _, pi := range im.SplitPartitions() {
		if spread := pi.Spread(); spread > 0 {
			m.lanes.Repeated[im.Name] += spread
			m.leader.Notice(event.Notice{
				Kind: event.LanesRepeat, Group: im.Name, Generation: im.Generation, Count: int(min(spread, math.MaxInt32)),
				Subject: event.AboutPartition(pi.Topic, pi.Partition),
				Reason:  pi.Topic + "-" + strconv.Itoa(int(pi.Partition)) + ": the group returns to Kafka; processed records within this many offsets come again",
			})
		}
	}
}

// refuseIfClosed answers a request that could give a closed group a member, or change offsets that Kafka would not get.
func (m *Machine) refuseIfClosed(ev event.Event) bool {
	var name string
	switch ev := ev.(type) {
	case event.Join:
		name = ev.Group
	case *event.ConsumerHeartbeat:
		name = ev.Group
	case *event.StreamsHeartbeat:
		name = ev.Group
	case *event.Commit:
		name = ev.Group
	case *event.TxnCommit:
		name = ev.Group
	case event.DeleteOffsets:
		name = ev.Group
	case event.DeleteGroups: // it was admitted before the takeover began
		i := slices.IndexFunc(ev.Groups, func(name string) bool { return m.isAtKafka(name) && m.lanes.Releases[name] != nil })
		if i < 0 {
			return false
		}
		name = ev.Groups[i]
	default:
		return false
	}
	if state := m.lanes.Releases[name]; state == nil || !state.Closed {
		return false
	}
	if !m.fenceFormerMember(ev) {
		m.answerLoading(ev)
	}
	return true
}

func (m *Machine) isAtKafka(name string) bool {
	h := m.image.Home(name)
	return h != nil && h.Phase.AtKafka()
}
