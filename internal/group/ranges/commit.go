package ranges

import (
	"cmp"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/stuck"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Commit handles an OffsetCommit (key 8). Each range is checked again when the record is applied, against the ownership at that time.
func (g *Group) Commit(c *event.Commit) {
	mb, code := g.committer(c)
	switch {
	case mb == nil:
	case mb.Profile != nil && c.Version < 9:
		code = image.UnsupportedVersion
	case code == image.None && g.lanes != nil && mb.Plain && !mb.Cooperative && mb.Joined && c.Generation == mb.generation:
		code = image.RebalanceInProgress // it holds nothing until its SyncGroup
	}
	if code != image.None {
		g.Leader.Reply(c.Req, kind.CommitResult(code))
		return
	}
	if mb.Profile == nil { // in the consumer protocol only heartbeats count
		g.Leader.Renew(&mb.Member)
	}
	if c.Compact != nil && !mb.Plain && len(g.hot) == 0 {
		g.proposeCommit(mb, c, g.commitRecord(mb, c, c.Compact), nil, nil)
		return
	}
	pc := g.readPlainCommit(mb, c)
	r, codes, releases := g.rangeCommit(mb, c, pc)
	if len(r.Topics) == 0 {
		for i := 0; mb.Profile != nil && i < len(codes); i++ {
			codes[i] = codes[i].ByEpoch()
		}
		g.Leader.Reply(c.Req, &event.CommitResult{Partitions: codes})
		return
	}
	var then *kind.Waiter
	if releases {
		then = &kind.Waiter{Committed: g.reconcileAfter}
	} else if pc != nil {
		remember := pc.remember(codes)
		then = &kind.Waiter{Committed: func(o image.Outcome) {
			mb.CommittedAt = g.Leader.Now
			stuck.HurryProbe(g.Group, mb.ID)
			if o.Code == image.None && o.Partitions == nil {
				remember()
			}
			if pc.beginsReplay {
				g.reconcileAfter(o)
			}
		}}
	}
	g.proposeCommit(mb, c, r, codes, then)
}

func (g *Group) proposeCommit(mb *member, c *event.Commit, r *image.RangeCommit, codes []image.Code, then *kind.Waiter) {
	if !mb.Plain && hasReset(r) {
		then = &kind.Waiter{Committed: g.noteResets(r)} // it includes the effect of a release
	}
	f := g.Leader.Propose(r, then)
	f.ByEpoch = mb.Profile != nil
	g.Leader.AwaitCommit(f, g.Name, c, codes)
}

// committer returns the member that sends a commit, if there is one, and the code that fences it.
func (g *Group) committer(c *event.Commit) (*member, image.Code) {
	if c.InstanceID != nil && g.ByID[c.MemberID] != nil && g.ByID[c.MemberID].Profile != nil {
		c.InstanceID = nil // the consumer protocol ignores it
	}
	mb, code := g.findMember(c.MemberID, c.InstanceID)
	switch {
	case code != image.None:
		mb = nil
	case mb.Profile != nil && (mb.Profile.Away || !mb.inGeneration(c.Generation)):
		code = image.StaleMemberEpoch
	case !mb.inGeneration(c.Generation):
		code = image.IllegalGeneration
	}
	if code != image.None {
		g.NoticeFenced(code, c.Generation, c.MemberID, "commit")
	}
	return mb, code
}

// reconcileAfter follows a commit that has released ranges, or has taken some back.
func (g *Group) reconcileAfter(o image.Outcome) {
	if g.active && !o.Stale && o.Code == image.None {
		g.version++
		g.Proceed()
	}
}

// commitRecord makes the record of a commit of these topics.
func (g *Group) commitRecord(mb *member, c *event.Commit, topics []image.RangeTopic) *image.RangeCommit {
	// Use the member's current generation: leases decide which ranges it may commit.
	precondition := image.Precondition{Generation: mb.generation, MemberID: mb.ID, InstanceID: c.InstanceID}
	return &image.RangeCommit{Group: g.Name, Precondition: precondition, CommitTime: g.Leader.Wall, MaxSteps: max(1, g.Leader.Config.MaxSteps), Topics: topics}
}

// rangeCommit builds the record of a commit. Partitions that are rejected before the proposal have their error code in codes, which is
// nil if there are none. pc is the result of [Group.readPlainCommit].
func (g *Group) rangeCommit(mb *member, c *event.Commit, pc *plainCommit) (r *image.RangeCommit, codes []image.Code, releases bool) {
	c.Expand()
	r = g.commitRecord(mb, c, make([]image.RangeTopic, 0, len(c.Topics)))
	total := 0
	for i := range c.Topics {
		total += len(c.Topics[i].Partitions)
	}
	partitions := make([]image.RangePartition, 0, total)
	at := 0
	bad := 0
	why := ""
	for i := range c.Topics {
		t := &c.Topics[i]
		first := len(partitions)
		for j := range t.Partitions {
			partitions = append(partitions, image.RangePartition{Partition: t.Partitions[j].Partition, End: image.EndUnknown})
			p := &partitions[len(partitions)-1]
			code, refused := g.rangePartition(mb, c, pc, &t.Partitions[j], at, p)
			if mb.Profile != nil && g.holdsWhole(mb.shared(), g.commitKey(t, p.Partition)) {
				p.Applied = 0 // a lease renewal in flight does not interrupt the owner (KIP-1251)
			}
			if refused != "" {
				if bad++; why == "" {
					why = refused
				}
			}
			if code == image.None {
				for k := range p.Entries {
					releases = releases || p.Entries[k].Release
				}
			} else {
				partitions = partitions[:len(partitions)-1]
				if codes == nil {
					codes = make([]image.Code, total)
				}
				codes[at] = code
			}
			if at < len(c.Ranges) && (len(c.Ranges[at].Loads) > 0 || len(g.hot) > 0) {
				g.noteLoads(mb, g.commitKey(t, t.Partitions[j].Partition), c.Ranges[at].Loads)
			}
			at++
		}
		if len(partitions) > first {
			r.Topics = append(r.Topics, image.RangeTopic{Name: t.Name, ID: t.ID, Partitions: partitions[first:len(partitions):len(partitions)]})
		}
	}
	if bad > 0 {
		g.Leader.Notice(event.Notice{
			Kind: event.RequestRefused, Group: c.Group, Generation: c.Generation, Member: mb.ID, Reason: "commit: " + why, Count: bad,
		})
	}
	g.lanes.Watchdog().NoteCommit(mb.shared(), r)
	return r, codes, releases
}

// commitKey names a partition of a commit.
func (g *Group) commitKey(t *image.OffsetTopic, partition int32) layout.Key {
	return layout.NewKey(t.Name, g.Leader.Durable.PresentID(t.Name, t.ID), partition)
}

// rangePartition fills in p, one partition of a commit, or returns the error code that rejects it; why explains an invalid frame.
func (g *Group) rangePartition(mb *member, c *event.Commit, pc *plainCommit, from *image.OffsetPartition, at int, p *image.RangePartition) (code image.Code, why string) {
	if at < len(c.Ends) {
		p.End = c.Ends[at]
	}
	if at < len(c.Ranges) && c.Ranges[at].Lane {
		if !mb.Plain {
			return image.UnknownTopicOrPartition, ""
		}
		if e := &pc.entries[at]; pc.passesSkipped(e) {
			return pc.dropPassing(e, p), ""
		}
		return pc.fill(at, p), ""
	}
	if at < len(c.Ranges) {
		if fr := &c.Ranges[at]; fr.Form != image.CommitPlain || fr.Bad != "" {
			if fr.Bad != "" || mb.Plain {
				return image.InvalidRequest, cmp.Or(fr.Bad, "a plain member commits no ranges")
			}
			p.Form = fr.Form
			p.Entries = fr.Entries
			p.Worker = fr.Worker
			p.Applied = fr.Applied
			p.Position = fr.Position
			return image.None, ""
		}
	}
	if pc != nil {
		e := &pc.entries[at]
		var owner *image.Client
		if e.held {
			owner = &mb.Client
		}
		if e.slots == keyrange.Whole() && lanes.DropsCommit(g.Group, g.lanes, e.pi, owner, e.Offset) {
			return pc.dropChallenged(e, p), ""
		}
		return pc.fill(at, p), ""
	}
	if g.Leader.MetadataTooLarge(from.Metadata) {
		return image.OffsetMetadataTooLarge, ""
	}
	return g.wholeCommit(mb, from, p), ""
}

// dropChallenged drops an entry for which [lanes.DropsCommit] holds. A transaction that may have output of new records is refused instead.
func (pc *plainCommit) dropChallenged(e *plainEntry, p *image.RangePartition) image.Code {
	if pc.inTxn && e.Offset > e.low {
		return image.IllegalGeneration
	}
	drop(e, p)
	return image.None
}

// wholeCommit fills in the plain form.
func (g *Group) wholeCommit(mb *member, from *image.OffsetPartition, p *image.RangePartition) image.Code {
	// The commit must not cover ranges that an in-flight SyncGroup grants, although they may be granted by the time it is applied.
	if sm := g.Image.Ranges.Member(mb.ID); sm != nil {
		p.Applied = sm.Applied
		if p.Applied == 0 && from.Partition >= 0 {
			return image.RebalanceInProgress
		}
	}
	p.Metadata = from.Metadata
	p.Position = keyrange.Position{Offset: from.Offset, LeaderEpoch: max(from.LeaderEpoch, keyrange.NoLeaderEpoch)}
	return image.None
}
