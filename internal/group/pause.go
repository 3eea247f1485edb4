package group

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// This file pauses and resumes groups. A pause is only a fact in the image (image/pause.go). Each kind of group compares it with its
// assignment at the next heartbeat, and gets there by its usual revocation, so a new leader or a new member needs nothing more:
//
//   - A classic group begins a generation with empty assignments and without a leader (classic/pause.go).
//   - A consumer group and a streams group raise their epoch, and compute empty targets.
//   - A range group computes its target as usual, and then takes the owners out of it. Its lanes and parked keys stay.

// changePause serves an operator's request.
func (m *Machine) changePause(c *event.ChangePause) {
	req, name := c.Req, strings.Clone(c.Group)
	record, refusal := m.pauseRecord(name, c)
	if record == nil {
		refusal.Pause = describePause(m.image.Group(name))
		m.leader.Reply(req, refusal)
		return
	}
	m.leader.Delayed++
	m.proposePause(record, cmp.Or(strings.Clone(c.User), "an operator"), func(code image.Code) {
		m.leader.Delayed--
		m.leader.Reply(req, event.ChangePauseResult{Code: code, Pause: describePause(m.image.Group(name))})
	})
}

// pauseRecord returns the record that a request asks for, or nil and the response.
func (m *Machine) pauseRecord(name string, c *event.ChangePause) (*image.PauseUpdate, event.ChangePauseResult) {
	refuse := func(code image.Code, why string) (*image.PauseUpdate, event.ChangePauseResult) {
		return nil, event.ChangePauseResult{Code: code, Message: why}
	}
	im := m.image.Group(name)
	owns := im.IsPaused() && (c.Token == 0 || c.Token == im.Pause.Token)
	switch {
	case m.isAtKafka(name):
		return refuse(image.GroupIDNotFound, "the group runs on Kafka, which cannot pause it; groups describe says why")
	case im == nil && (c.Op == event.ReadPause || c.Op == event.EndPause):
		return refuse(image.GroupIDNotFound, "the daemon coordinates no such group; one that runs on Kafka has no pause")
	case im == nil:
		return refuse(image.GroupIDNotFound, "the daemon coordinates no such group; it cannot pause one that runs on Kafka")
	case c.Op == event.ReadPause, c.Op == event.EndPause && !owns, c.Token != 0 && im.IsPaused() && !im.IsPausedBriefly():
		return nil, event.ChangePauseResult{}
	case c.Op == event.EndPause:
		return &image.PauseUpdate{Group: name, Ends: true, Token: c.Token}, event.ChangePauseResult{}
	case c.Op == event.RenewPause && !owns:
		return refuse(image.InvalidRequest, "the pause has ended meanwhile")
	case im.IsPaused() && !owns:
		return refuse(image.InvalidRequest, "another command has paused the group: "+im.Pause.Reason)
	case !m.leader.Config.Reached(version.V2):
		return refuse(image.InvalidRequest, "a pause needs this release on every daemon; finish the upgrade first")
	}
	r := &image.PauseUpdate{Group: name, Reason: strings.Clone(c.Reason), Since: m.leader.Wall, Token: c.Token}
	if c.Token != 0 {
		r.Until = m.leader.Wall + c.For.Milliseconds()
	}
	var why string
	if im.IsPaused() {
		r.Since, r.Assignors = im.Pause.Since, im.Pause.Assignors
	} else {
		r.Assignors, why = ownAssignors(im)
	}
	switch {
	case why != "":
		return refuse(image.InvalidRequest, why)
	case len(im.Members) > 0 && m.lanes.Releases[name] != nil:
		return refuse(image.InvalidRequest, "the group is returning to Kafka, which cannot pause it")
	case m.image.App(name).Paused():
		return refuse(image.InvalidRequest, "the application is being scaled")
	case c.Op == event.CheckPause:
		return nil, event.ChangePauseResult{}
	}
	return r, event.ChangePauseResult{}
}

// ownAssignors returns [image.Pause.Assignors], or why the members could not read an empty assignment.
func ownAssignors(im *image.Group) (names []string, unfit string) {
	switch {
	case im.ProtocolType == "":
		return nil, "no member has ever joined the group, and consumers that assign partitions themselves cannot be paused"
	case !image.Consumes(im.ProtocolType):
		return nil, fmt.Sprintf("its members are no consumers, but of the protocol type %q, whose assignments the daemon cannot write", im.ProtocolType)
	case kindOf(im) != classicKind:
		return nil, ""
	}
	for i := range im.Members {
		mi := &im.Members[i]
		if _, ok := image.StreamsSubscription(mi.Protocols); ok {
			continue
		}
		for _, p := range mi.Protocols {
			switch {
			case p.Name == consumerproto.StreamsAssignor:
				return nil, fmt.Sprintf("the member %q does not use version %d of Kafka Streams' assignment protocol; remove upgrade.from",
					mi.MemberID, consumerproto.StreamsVersion)
			case consumerproto.IsReplaceable(p.Name), slices.Contains(names, p.Name) && p.Name != im.Protocol:
			case p.Name == im.Protocol && im.Phase != image.PhaseStable:
				return nil, fmt.Sprintf("the group is rebalancing, so it is not known whether its assignor %q sends data of its own; try again", p.Name)
			case p.Name == im.Protocol && consumerproto.HasUserData(mi.Assignment):
				return nil, fmt.Sprintf("its assignor %q sends data of its own, without which a member may fail", p.Name)
			case !slices.Contains(names, p.Name):
				names = append(names, p.Name)
			}
		}
	}
	return names, ""
}

// proposePause stores a change, logs it with its author, and lets the group act on it.
func (m *Machine) proposePause(r *image.PauseUpdate, by string, respond func(image.Code)) {
	before := describePause(m.image.Group(r.Group))
	if r.Until != 0 { // now, since a record that is reported as failed may still be committed
		m.lastLease = max(m.lastLease, r.Until)
		m.watchPause(r.Until)
	}
	m.leader.Propose(r, &kind.Waiter{Failed: respond, Abandoned: respond, Committed: func(o image.Outcome) {
		switch {
		case o.Stale:
		case r.Ends:
			m.leader.Notice(event.Notice{Kind: event.GroupResumed, Group: r.Group, Reason: "by " + by})
		case before == nil || before.Token != r.Token:
			m.leader.Notice(event.Notice{Kind: event.GroupPaused, Group: r.Group, Reason: strings.TrimSuffix("by "+by+": "+r.Reason, ": ")})
		}
		respond(o.Code)
		m.watchReset(m.image.Group(r.Group))
		m.lanesChanged(r.Group)
	}})
}

// watchPause has the pauses checked at a time in Unix milliseconds, or earlier.
func (m *Machine) watchPause(until int64) {
	due := m.leader.Now + m.leaseLeft(until)
	if !m.pauseEnd.Armed() || due < m.pauseEnd.Due() {
		m.leader.Timers.Arm(&m.pauseEnd, due)
	}
}

// leaseLeft returns the time until the end of a command's pause. An end beyond the longest lease shows that the clock has been set back. That
// pause ends at once, and a command that is still alive learns so at its next step.
func (m *Machine) leaseLeft(until int64) time.Duration {
	if left := until - m.leader.Wall; 0 < left && left <= lane.MaxPauseLease.Milliseconds() {
		return time.Duration(left) * time.Millisecond
	}
	return 0
}

// settleInterval is how late a commit that a reset has held may be stored.
const settleInterval = 5 * time.Second

// watchReset has the pauses checked again if a group, which may be nil, may come to have a held commit.
func (m *Machine) watchReset(im *image.Group) {
	if im != nil && im.Reset != nil {
		m.watchPause(m.leader.Wall + settleInterval.Milliseconds())
	}
}

// checkPauses resumes the groups whose command has died, and stores the commits that a reset has held for long enough.
func (m *Machine) checkPauses() {
	if m.leaseLeft(m.lastLease) > 0 { // its record may not be in the image yet
		m.watchPause(m.lastLease)
	} else {
		m.lastLease = 0
	}
	for _, im := range m.image.Groups() {
		if im.OwesSettling(m.leader.Wall) { // after a failure, the next check proposes it again
			m.leader.Propose(&image.PauseUpdate{Group: im.Name, Settles: true, Since: m.leader.Wall}, &kind.Waiter{
				Failed: func(image.Code) {}, Abandoned: func(image.Code) {}, Committed: func(image.Outcome) { m.lanesChanged(im.Name) },
			})
		}
		m.watchReset(im)
		if !im.IsPausedBriefly() {
			continue
		}
		next := im.Pause.Until
		if m.leaseLeft(next) == 0 {
			next = m.leader.Wall + kind.RetryDelay.Milliseconds()
			m.proposePause(&image.PauseUpdate{Group: im.Name, Ends: true, Token: im.Pause.Token},
				"the daemon, since the command that had paused it is gone", func(image.Code) {})
		}
		m.watchPause(next)
	}
}

// endPauseAtKafka ends the pause of a group that has returned to Kafka, so that it does not come back with a later takeover.
func (m *Machine) endPauseAtKafka(name string) {
	if m.image.Group(name).IsPaused() {
		m.proposePause(&image.PauseUpdate{Group: name, Ends: true}, "its return to Kafka, which knows no pause", func(image.Code) {})
	}
}

// describePause returns nil unless the group, which may be nil, is paused.
func describePause(im *image.Group) *event.Pause {
	if !im.IsPaused() {
		return nil
	}
	return &event.Pause{Pause: *im.Pause, WaitsFor: im.Unreleased()}
}

// resetPaused takes a commit without a member as the reset of a paused group, and reports whether it is one. The image decides whether
// the members have let go.
func (g *loadedGroup) resetPaused(c *event.Commit) bool {
	if c.Generation >= 0 || c.MemberID != "" || !g.Image.IsPaused() || len(g.Image.Members) == 0 {
		return false
	}
	g.LaneState.ResetOffsets(g.Name, c, image.Precondition{Generation: c.Generation, Simple: true})
	return true
}
