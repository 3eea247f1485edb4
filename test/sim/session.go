package sim

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// join sends JoinGroup, as soon as the member is ready.
func (p *process) join() {
	if p.stand == leaving {
		return
	}
	p.stand, p.rejoin = joining, true
	if !p.member.ready() {
		return // the member calls again
	}
	p.rejoin, p.asking = false, true
	p.tries++
	p.w.joins++
	j := event.Join{
		Version: 9, Group: p.group, MemberID: p.id, InstanceID: p.instance, Client: image.Client(p.client),
		SessionTimeout: p.w.ep.Setting.Session, RebalanceTimeout: p.w.ep.Setting.Rebalance, ProtocolType: "consumer",
		FreshID: fmt.Sprintf("%d-%d", p.number, p.w.joins),
	}
	p.member.describe(&j)
	sent := p.w.now
	p.conn.send("join", func(id event.ReqID) event.Event { j.Req = id; return j }, p.w.ep.Setting.Rebalance+2*p.w.ep.Setting.Session,
		func(res event.Result) {
			p.asking = false
			r, ok := res.(event.JoinResult)
			if p.stand != joining {
				return
			}
			if !ok {
				p.joinIn(p.again())
				return
			}
			p.joined(r, sent)
		})
}

// again is after how long the process tries something once more.
func (p *process) again() time.Duration {
	return 20*time.Millisecond + p.dice.around(60*time.Millisecond)
}

// joinIn joins after a while, unless it does so for another reason before.
func (p *process) joinIn(d time.Duration) {
	p.tries++
	try := p.tries
	p.after(d, func() {
		if p.tries == try {
			p.join()
		}
	})
}

func (p *process) joined(r event.JoinResult, sent time.Duration) {
	switch r.Code { //nolint:exhaustive // all others pass
	case image.None:
		p.id, p.gen, p.joinedAs = r.MemberID, r.Generation, r
		p.acked = max(p.acked, sent)
		if p.unfit = false; p.judged() {
			p.w.oracle.generation(p, r)
		}
		p.stand = syncing
		p.sync(p.member.assign(r))
	case image.MemberIDRequired:
		p.id = r.MemberID
		p.join()
	case image.UnknownMemberID:
		p.leaveBehind()
	case image.FencedInstanceID:
		p.end()
	case image.InconsistentGroupProtocol, image.GroupMaxSizeReached:
		p.unfit = true
		p.member.lost()
		p.joinIn(p.dice.between(200*time.Millisecond, time.Second))
	default:
		p.joinIn(p.again())
	}
}

// leaveBehind forgets a membership that the coordinator does not know, and joins anew.
func (p *process) leaveBehind() {
	if p.plain { // of a classic group it is told before that is durable
		p.w.oracle.orphan(p, "the coordinator does not know it")
	}
	p.id, p.gen = "", -1
	p.member.lost()
	p.joinIn(p.again())
	p.stand = joining
}

func (p *process) sync(given []image.Assignment) {
	s := event.Sync{
		Version: 5, Group: p.group, MemberID: p.id, InstanceID: p.instance, Generation: p.gen, Assignments: given,
		ProtocolType: p.joinedAs.ProtocolType, ProtocolName: p.joinedAs.ProtocolName,
	}
	sent := p.w.now
	p.conn.send("sync", func(id event.ReqID) event.Event { s.Req = id; return s }, p.w.ep.Setting.Rebalance+p.w.ep.Setting.Session,
		func(res event.Result) {
			if p.stand != syncing {
				return
			}
			r, ok := res.(event.SyncResult)
			switch {
			case !ok:
				p.stand = joining
				p.joinIn(p.again())
			case r.Code == image.None:
				p.acked = max(p.acked, sent)
				p.stand, p.robbed = settled, nil
				if sent >= p.explainedAt {
					p.explained = ""
				}
				if !p.member.synced(r) {
					p.w.fail("%s got an assignment that it cannot use", p)
				}
				p.goOn()
			case r.Code == image.UnknownMemberID:
				p.leaveBehind()
			case r.Code == image.FencedInstanceID:
				p.end()
			default:
				p.stand = joining
				p.joinIn(p.again())
			}
		})
	p.member.commit() // some do not wait for the answer
}

// heartbeat goes out in its time while the process has its assignment.
func (p *process) heartbeat() {
	p.after(p.beat(), p.heartbeat)
	p.goOn()
	if p.conn.stuck() {
		p.reset()
	}
	waits := p.stand == joining && p.rejoin // for a handler to end, before it joins again
	if p.stand != settled && p.stand != leaving && !waits || p.beating || p.id == "" || p.beats != nil {
		return
	}
	p.beating = true
	h := &event.Heartbeat{Group: p.group, MemberID: p.id, InstanceID: p.instance, Generation: p.gen}
	sent := p.w.now
	p.conn.send("heartbeat", func(id event.ReqID) event.Event { h.Req = id; return h }, p.w.ep.Setting.Session/2, func(res event.Result) {
		p.beating = false
		if r, ok := res.(event.HeartbeatResult); ok && h.Generation == p.gen && h.MemberID == p.id {
			p.heard(r.Code, sent)
		}
	})
}

// heard takes what the coordinator says to a heartbeat or a commit.
func (p *process) heard(code image.Code, sent time.Duration) {
	switch code { //nolint:exhaustive // all others pass
	case image.None:
		p.acked = max(p.acked, sent)
	case image.RebalanceInProgress:
		p.acked = max(p.acked, sent)
		if p.deaf {
			p.explain("it does not join again when it is told to")
			return
		}
		p.wantJoin()
	case image.IllegalGeneration:
		p.behind()
	case image.UnknownMemberID:
		switch {
		case p.stand == leaving:
			p.end()
		case !p.asking: // else the answer to that says the same
			p.leaveBehind()
		}
	case image.FencedInstanceID:
		p.end()
	}
}

// behind handles a generation that is no longer its own: a plain member has lost what it had, a range member has leases.
func (p *process) behind() {
	if p.plain {
		p.member.lost()
	}
	p.wantJoin()
}

// wantJoin joins again, once what must be finished is.
func (p *process) wantJoin() {
	if p.stand != settled || p.beats != nil {
		return
	}
	p.stand, p.rejoin = joining, true
	p.wake(0)
	p.join()
}
