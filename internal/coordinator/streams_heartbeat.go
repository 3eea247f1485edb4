package coordinator

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// prepareStreamsHeartbeat gives a StreamsGroupHeartbeat its group's configs and its topics. A status about the topics can stop the
// application, so it needs a fresh response of Kafka. Only joins, and the heartbeats of a group that is not ready, wait for one.
func (l *Loop) prepareStreamsHeartbeat(r *Request, h *protocol.StreamsHeartbeat) {
	name := h.Group()
	g, known := l.core.assigned.get(name)
	if name == "" || !known && !h.Joins() {
		return
	}
	h.Configure(l.cfg.StreamsConfig(name, h.Joins()))
	if l.HasApp(name) && l.cfg.Group.Reached(version.V2) {
		h.Describe(l.descriptions.take(name, h.Member()))
	}
	r.Request = &streamsHeartbeat{h, l}
	if _, unready := l.unready.Load(name); h.Leaves() || !unready && !h.Joins() {
		return
	}
	topics := slices.Concat(g.topics, h.Topics())
	slices.Sort(topics)
	var partitions map[string]int32
	r.ChangedTopics, partitions = l.resolver.ConfirmTopics(slices.Compact(topics))
	if partitions != nil {
		h.Confirm(partitions)
	}
}

// streamsHeartbeat notes from its result whether the group is ready, and asks for the description of its topology.
type streamsHeartbeat struct {
	*protocol.StreamsHeartbeat
	loop *Loop
}

// Answer implements protocol.Request.
func (h *streamsHeartbeat) Answer(res event.Result) kmsg.Response {
	r, resp := res.(*event.StreamsHeartbeatResult), h.StreamsHeartbeat.Answer(res).(*kmsg.StreamsGroupHeartbeatResponse)
	if r.Code != image.None {
		return resp
	}
	if !h.Leaves() {
		h.loop.noteReadiness(h.Group(), !r.NotReady)
	}
	// A daemon of v0.5.0 would not take the member's answer.
	wanted := h.loop.descriptions.heard(h.Group(), r.MemberID, h.Joins(), h.Leaves()) || r.WantsDescription
	resp.TopologyDescriptionRequired = wanted && h.loop.cfg.Group.Reached(version.V2)
	return resp
}

func (l *Loop) noteReadiness(group string, ready bool) {
	switch _, listed := l.unready.Load(group); {
	case ready && listed:
		l.unready.Delete(group)
	case !ready && !listed:
		for name := range l.unready.Range { // groups that have ended before they were ready
			if g, _ := l.core.assigned.get(name.(string)); len(g.topics) == 0 {
				l.unready.Delete(name)
			}
		}
		l.unready.Store(group, nil)
	}
}

// JoinedGroups returns the names under which this node's image has a group that has had members, of any protocol. It waits for the
// loop, and works on followers too.
func (l *Loop) JoinedGroups(names []string) map[string]bool {
	joined := map[string]bool{}
	_ = l.call(func(time.Time) { // a closed loop has no groups
		for _, name := range names {
			if im := l.core.m.Image().Group(name); im != nil && im.ProtocolType != "" {
				joined[name] = true
			}
		}
	})
	return joined
}
