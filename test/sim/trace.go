package sim

import (
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// Tail plays an episode and returns the last lines of what happens in it.
func Tail(ep *Episode, lines int) []string {
	w := newWorld(ep)
	var all []string
	w.trace = func(format string, args ...any) {
		all = append(all, fmt.Sprintf("%9.3fs %s", w.now.Seconds(), fmt.Sprintf(format, args...)))
		if len(all) > 4*lines {
			all = all[len(all)-lines:]
		}
	}
	w.play()
	return append(all[max(0, len(all)-lines):], w.picture()...)
}

// picture describes the group as an operator would see it now.
func (w *world) picture() []string {
	m := w.cluster.leading()
	if m == nil {
		return []string{"nobody leads"}
	}
	var lines []string
	for _, reply := range m.Step(w.time(), event.Describe{Req: 1 << 60, Version: 6, Groups: []string{groupName}}).Replies {
		r, ok := reply.Result.(event.DescribeResult)
		if !ok {
			continue
		}
		g := r.Groups[0]
		lines = append(lines, fmt.Sprintf("group: %s, protocol %q, generation %d, %d members", g.State, g.Protocol, g.Generation, len(g.Members)))
		if g.Lanes != nil {
			lines = append(lines, fmt.Sprintf("lanes: %+v", *g.Lanes))
		}
		if g.Shared == nil {
			continue
		}
		for _, wk := range g.Shared.Workers {
			lines = append(lines, fmt.Sprintf("worker %q of %s, plain=%t", wk.Worker, wk.MemberID, wk.Plain))
		}
		for _, p := range g.Shared.Partitions {
			lines = append(lines, fmt.Sprintf("%s-%d: low %d high %d, log %d to %d", p.Topic, p.Partition, p.Low.Offset, p.High.Offset, p.LogStart, p.LogEnd))
			for _, x := range p.Ranges {
				lines = append(lines, fmt.Sprintf("  %s %s of %q %q lease %d until %d target %q: %s", x.Range, x.State, x.Worker, x.MemberID, x.Lease, x.Until, x.Target, x.Reason))
			}
		}
	}
	return lines
}

// short says what a trace needs of an answer.
func short(res event.Result) string {
	switch r := res.(type) {
	case event.JoinResult:
		return fmt.Sprintf("%s generation %d leader %q member %q", r.Code, r.Generation, r.Leader, r.MemberID)
	case event.SyncResult:
		if r.Shared == nil {
			return fmt.Sprintf("%s %x", r.Code, r.Assignment)
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%s epoch %d", r.Code, r.Shared.Epoch)
		for _, t := range r.Shared.Topics {
			for _, p := range t.Partitions {
				for _, a := range p.Ranges {
					fmt.Fprintf(&b, " %s-%d%s=%d:%d", t.Topic, p.Partition, a.Range, a.Worker, a.Lease)
					if a.Draining {
						fmt.Fprintf(&b, "(drain %d)", a.Until)
					}
					fmt.Fprintf(&b, "@%d", a.Steps[0].Position.Offset)
				}
			}
		}
		return b.String()
	case *event.ConsumerHeartbeatResult:
		return fmt.Sprintf("%s epoch %d %v", r.Code, r.Epoch, r.Assignment)
	case event.HeartbeatResult:
		return r.Code.String()
	case *event.CommitResult:
		return fmt.Sprintf("%s %v %v", r.Code, r.Partitions, r.Refused)
	}
	return fmt.Sprintf("%+v", res)
}

// Observe is given the effects of each step of the leader, unless it is nil. It must be set before the first episode.
var Observe func(effects any)
