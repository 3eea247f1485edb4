package homes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// This file has what the driver does for groups other than those of consumers: Kafka Streams, Kafka Connect, and unknown protocol types.

// kind is what a guard member must share with the members, besides their [home.Spec]. It is not in the record, because the image keeps
// it for an empty group too. The zero value stands for consumers.
type kind struct {
	protocolType string
	protocols    []string           // of a classic group that is not one of consumers
	topology     *topology.Topology // of a streams group
}

// kindOf runs on the loop. im may be nil.
func kindOf(im *image.Group, members home.Spec) kind {
	switch {
	case im == nil:
		return kind{}
	case im.Streams != nil:
		return kind{protocolType: guardmember.StreamsType, topology: im.Streams.Topology}
	}
	return kind{protocolType: im.ProtocolType, protocols: members.Assignors}
}

// joiningKind shares no memory with the request.
func joiningKind(msg kmsg.Request) (k kind) {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		k.protocolType = strings.Clone(req.ProtocolType)
		for _, p := range req.Protocols {
			k.protocols = append(k.protocols, strings.Clone(p.Name))
		}
	case *kmsg.StreamsGroupHeartbeatRequest:
		k.protocolType = guardmember.StreamsType
		if t := streamsproto.Topology(req.Topology); t != nil && t.CheckNames() == nil && t.CheckRegex() == nil && t.CheckChangelogs() == nil && t.CheckStructure() == nil {
			k.topology = t
		}
	}
	return k
}

func (k kind) ofConsumers() bool { return k.protocolType == "" || k.protocolType == consumerproto.Type }

func (k kind) guardSpec(s home.Spec) guardmember.Spec {
	switch {
	case k.ofConsumers():
		return guardmember.Spec{Consumer: s.Consumer, Assignors: s.Assignors, Topics: s.Topics}
	case k.protocolType == guardmember.StreamsType:
		return guardmember.Spec{Type: k.protocolType, Topics: s.Topics, Topology: k.topology}
	}
	return guardmember.Spec{Type: k.protocolType, Assignors: k.protocols}
}

// isUnknown reports whether nothing is known about how the members of a protocol type take a long wait for their assignment.
func isUnknown(protocolType string) bool {
	return !slices.Contains([]string{"", consumerproto.Type, guardmember.StreamsType, guardmember.ConnectType}, protocolType)
}

// whyNotTaken returns why the daemon leaves a group with members of a protocol type on Kafka; "" if it does not.
func (d *Driver) whyNotTaken(group, protocolType string) string {
	if !isUnknown(protocolType) || !d.guardsAll() || d.cfg.Named(group) {
		return ""
	}
	return fmt.Sprintf("its members have the unknown protocol type %q, and may fail while they wait in a rollback; name it in --coordinate-groups to move it", protocolType)
}

// staysOnKafka makes Kafka the home of a group whose first member is of an unknown kind. It reports whether the join has to go there.
func (d *Driver) staysOnKafka(req *kmsg.JoinGroupRequest) bool {
	reason, old := d.whyNotTaken(req.Group, req.ProtocolType), d.loop.Home(req.Group)
	if reason == "" || req.Group == "" || !d.mayReplace(old) || d.loop.JoinedGroups([]string{req.Group})[req.Group] {
		return false
	}
	if has, err := d.loop.HasMembers(context.Background(), req.Group); has || err != nil { // of a first generation, which is not stored yet
		return false
	}
	group := strings.Clone(req.Group)
	if d.store(context.Background(), group, old, old.Successor(home.OnKafka, time.Now().UnixMilli()), reason) == nil {
		d.start(group)
	}
	return true
}

// admitStreams lets a starting streams group wait for its guard member. That in turn needs the internal topics, which the daemon creates
// in response to a join. So a join passes while one is missing, since it cannot get a task, and the member's next heartbeat waits.
func (d *Driver) admitStreams(ctx context.Context, req *kmsg.StreamsGroupHeartbeatRequest) image.Code {
	switch {
	case req.MemberEpoch < 0:
		d.noteLeave(req.Group)
	case req.MemberEpoch == event.EpochJoin:
		if code := d.admitJoin(req.Group, req); code != image.None {
			return code
		}
		if !d.awaitsGuard(req.Group) || !d.lacksInternalTopic(ctx, req) {
			return d.awaitGuard(ctx, req.Group)
		}
	case d.awaitsGuard(req.Group):
		return redirectIf(d.awaitGuard(ctx, req.Group) != image.None)
	}
	return redirectIf(d.atKafka(req.Group))
}

// awaitsGuard reports whether a member has joined since the group last had a guard member.
func (d *Driver) awaitsGuard(group string) bool {
	if d.loop.Home(group).Phase.HasGuard() {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[group]
	return r != nil && !r.waiting.IsZero()
}

func (d *Driver) lacksInternalTopic(ctx context.Context, join *kmsg.StreamsGroupHeartbeatRequest) bool {
	t := joiningKind(join).topology
	if t == nil { // the join will be refused
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, kafka.RequestTimeout)
	defer cancel()
	missing, _ := d.pool.MissingInternalTopic(ctx, t)
	return missing != ""
}

// Kafka Streams stops without leaving its group, and its reset tool removes such members with --force. At Kafka's address it removes the
// guard member instead. A new one would take the reset for that of a running group, and overwrite it.

var (
	errUnheard     = errors.New("its instances may have stopped, since none has sent a request")
	errNotUpgraded = errors.New("a group with the streams protocol gets one only once all daemons are upgraded")
)

func (r *runner) hasStreamsMembers() bool {
	return len(r.own.Members) > 0 && (r.kind.topology != nil || slices.Contains(r.own.Spec.Assignors, consumerproto.StreamsAssignor))
}

// doubtMembers precedes the change of a record.
func (r *runner) doubtMembers(old, next home.Phase) {
	if old == home.Guarded && next == home.Unguarded && r.hasStreamsMembers() {
		r.loop.MarkUnheard(r.group)
	}
}

// checkMembers fails while a group that has no guard member must not get one.
func (r *runner) checkMembers() error {
	// A leader of v0.5.0 would take this guard member for an instance at Kafka, and stop the application.
	if r.kind.protocolType == guardmember.StreamsType && r.cfg.ClusterVersion() < version.V2 {
		return errNotUpgraded
	}
	if r.hasStreamsMembers() && r.loop.Unheard(r.group) {
		return errUnheard
	}
	return nil
}
