package group

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/keyrange"
)

// release sets the step of a group that returns to Kafka, and reports its progress.
func (m *Machine) release(ev event.Release) {
	name := strings.Clone(ev.Group)
	state := m.setRelease(name, ev.Step)
	if ev.Step == event.ReleaseRevoke {
		m.unpark(name)
	}
	if m.isAtKafka(name) { // not sooner: a group that is merely empty takes the same steps, and stays
		m.endParks(name, "the group has returned to Kafka", everyPark)
	}
	r := event.ReleaseResult{Merged: true}
	for _, mb := range m.describe([]string{name}, reportsMissing).Groups[0].Members {
		r.Members = append(r.Members, mb.MemberID)
	}
	im, g := m.image.Group(name), m.loaded[name]
	empty := len(r.Members) == 0 && (g == nil || !g.Busy && g.successor == nil)
	if im != nil {
		empty = empty && len(im.Members) == 0
		r.OpenTxns = len(im.Staged)
		r.Merged = empty || !slices.ContainsFunc(rangePartitions(im), func(pi *image.PartitionImage) bool { return pi.Lanes != nil && !pi.HasParks() })
	}
	if g != nil && g.id == classicKind && !empty && g.State != kind.StateStable {
		r.Merged = false
	}
	if state != nil {
		r.Final = state.Closed && empty && r.OpenTxns == 0
		state.Unreported = state.Unreported || !empty
		if r.Final && state.Unreported {
			state.Unreported = false
			m.reportDivided(im)
		}
		r.Repeated = max(0, m.reign.Repeated[name]-state.RepeatedBefore)
	}
	m.reign.Reply(ev.Req, r)
}

// unpark answers the requests that wait for other members, whose joins the gateways now hold.
func (m *Machine) unpark(name string) {
	g := m.enter(name)
	if g == nil || g.Busy {
		return
	}
	if k, ok := g.Kind.(interface{ Unpark() }); ok {
		k.Unpark()
	}
}

// setRelease returns nil for ReleaseOff.
func (m *Machine) setRelease(name string, step event.ReleaseStep) *kind.Release {
	before := m.reign.Releases[name]
	switch {
	case step == event.ReleaseOff:
		delete(m.reign.Releases, name)
	case before == nil:
		m.reign.Releases[name] = &kind.Release{Closed: step == event.ReleaseClose, RepeatedBefore: m.reign.Repeated[name]}
	default:
		before.Closed = step == event.ReleaseClose
	}
	state := m.reign.Releases[name]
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
	for _, pi := range rangePartitions(im) {
		low, _ := pi.Frontier.Low(keyrange.Whole())
		high, _ := pi.Frontier.High(keyrange.Whole())
		if spread := high.Offset - low.Offset; spread > 0 && pi.Lanes != nil {
			m.reign.Repeated[im.Name] += spread
			m.reign.Notice(event.Notice{
				Kind: event.LanesRepeat, Group: im.Name, Generation: im.Generation, Count: int(min(spread, math.MaxInt32)),
				Reason: pi.Topic + "-" + strconv.Itoa(int(pi.Partition)) + ": the group returns to Kafka; processed records within this many offsets come again",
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
		i := slices.IndexFunc(ev.Groups, func(name string) bool { return m.isAtKafka(name) && m.reign.Releases[name] != nil })
		if i < 0 {
			return false
		}
		name = ev.Groups[i]
	default:
		return false
	}
	if state := m.reign.Releases[name]; state == nil || !state.Closed {
		return false
	}
	m.answerLoading(ev)
	return true
}

func (m *Machine) isAtKafka(name string) bool {
	h := m.image.Home(name)
	return h != nil && h.Phase.AtKafka()
}
