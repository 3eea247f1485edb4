package guardmember

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// This file has the guard member of a streams group (KIP-1071). Kafka refuses a newcomer of such a group beside a member of any other
// protocol or topology, and the newcomer then exits. So the guard member joins with the application's topology, and gets all its tasks.
// When a newcomer joins, Kafka asks the guard member to give some up. It never reports its tasks, so Kafka never takes them as released.
//
// Kafka answers any heartbeat by creating the internal topics that are missing, with the sender's rights, and with a partition for each
// real partition. That is too few for an application that is scaled or reads a view. So no heartbeat is sent while one is missing.
//
// Kafka keeps the topology of an empty streams group, and admits no other. So a guard member that leaves it empty makes it classic again.

// The errors of StreamsGroupHeartbeat that say that Kafka's empty group has another type or topology. Kafka 4.1 sends the last.
var otherTopology = []error{kerr.GroupIDNotFound, kerr.StreamsInvalidTopologyEpoch, kerr.InvalidRequest}

// streamsPoll is the pause between two looks at a join in progress. Kafka's initial rebalance delay makes that last for seconds.
const streamsPoll = 100 * time.Millisecond

// hasStreams reports whether the brokers may have the streams protocol.
func (p *Pool) hasStreams() bool {
	d := p.cfg.Directory
	return d.Versions(-1) == nil || d.MaxVersion(int16(kmsg.StreamsGroupHeartbeat), -1) >= 0
}

// joinStreams returns once the guard member has all tasks, or a newcomer has joined. guards are those in Kafka's group.
func (s *session) joinStreams(ctx context.Context, guards []Member) error {
	if err := s.awaitInternalTopics(ctx); err != nil {
		return err
	}
	s.readTimeout(ctx, streamsTimeout)
	s.MemberID = s.pool.owner(s.group).idPrefix() + "-" + rand.Text()
	if len(guards) > 0 {
		// It joins again under its id, which ends the revocation for a newcomer that has left. Kafka must have withdrawn that newcomer's
		// share first, or nobody would hold it.
		s.MemberID, s.Generation = guards[0].ID, guards[0].epoch
		if err := s.awaitState(ctx, func(state string) bool { return state != "Assigning" }); err != nil || s.Contested {
			return err
		}
	}
	s.Generation = 0
	_, err := s.heartbeatStreams(ctx)
	if slices.ContainsFunc(otherTopology, func(code error) bool { return errors.Is(err, code) }) {
		if err = s.pool.leaveStreams(ctx, s.group, guards, true); err == nil {
			_, err = s.heartbeatStreams(ctx)
		}
	}
	if errors.Is(err, kerr.UnsupportedVersion) { // then only an instance with the classic protocol can start at Kafka
		return s.fallBack(ctx)
	}
	if err != nil {
		return err
	}
	// Kafka gives nobody a task of a topology that does not fit its topics, such as that of a scaled application with state.
	return s.awaitState(ctx, func(state string) bool { return state == "Stable" || state == "NotReady" })
}

// awaitState sends heartbeats until Kafka's group is in a state, or has a newcomer.
func (s *session) awaitState(ctx context.Context, reached func(state string) bool) error {
	for {
		if _, err := s.heartbeatStreams(ctx); err != nil {
			return err
		}
		g, err := s.readStreamsGroup(ctx)
		if err != nil || s.Contested || reached(g.State) {
			return err
		}
		if !await.Sleep(ctx, streamsPoll) {
			return ctx.Err()
		}
	}
}

// awaitInternalTopics waits for the daemon to create them, as it does at an application's first start.
func (s *session) awaitInternalTopics(ctx context.Context) error {
	err := s.checkInternalTopics(ctx)
	for errors.Is(err, errMissingTopic) && await.Sleep(ctx, streamsPoll) {
		err = s.checkInternalTopics(ctx)
	}
	return err
}

var errMissingTopic = errors.New("the application has yet to create its internal topic")

func (s *session) checkInternalTopics(ctx context.Context) error {
	missing, err := s.pool.MissingInternalTopic(ctx, s.dialect.topology)
	if err == nil && missing != "" {
		return fmt.Errorf("%w %s", errMissingTopic, missing)
	}
	return err
}

// MissingInternalTopic asks Kafka for the internal topics of a topology, and returns one that does not exist; "" if all do.
func (p *Pool) MissingInternalTopic(ctx context.Context, t *topology.Topology) (string, error) {
	var names []string
	for i := range t.Subtopologies {
		for _, internal := range slices.Concat(t.Subtopologies[i].Changelogs, t.Subtopologies[i].RepartitionSources) {
			names = append(names, internal.Name)
		}
	}
	if names == nil {
		return "", nil
	}
	d := p.cfg.Directory
	if err := d.RefreshTopics(ctx, names, nil); err != nil {
		return "", fmt.Errorf("cannot look up the application's internal topics: %w", err)
	}
	for _, name := range names {
		if _, _, exists := d.LookupName(name); !exists {
			return name, nil
		}
	}
	return "", nil
}

func (s *session) beatStreams(ctx context.Context) error {
	if err := s.checkInternalTopics(ctx); err != nil {
		_, readErr := s.readStreamsGroup(ctx) // the session may end meanwhile
		return errors.Join(err, readErr)
	}
	reassigned, err := s.heartbeatStreams(ctx)
	if errors.Is(err, kerr.FencedMemberEpoch) { // a response was lost; a join, as clients send then, would release the tasks
		if _, err := s.readStreamsGroup(ctx); err != nil {
			return err
		}
		reassigned = true
		_, err = s.heartbeatStreams(ctx)
	}
	s.unchecked = s.unchecked || reassigned || s.Generation != s.checkedEpoch
	if err != nil || s.Contested || !s.unchecked {
		return err
	}
	// A newcomer raises the epoch or takes tasks, but so does a change of the topics.
	g, err := s.readStreamsGroup(ctx)
	if err != nil {
		return err
	}
	// After a newcomer has left, Kafka still waits for the revocation, and would not show the next one.
	s.Contested = s.Contested || s.Generation < g.assignmentEpoch && g.State == "Reconciling" && s.revokes(ctx, g.assignmentEpoch)
	s.unchecked, s.checkedEpoch = g.State != "Stable", s.Generation // a group that is not ready may hide a revocation
	return nil
}

// revokes reports whether a further heartbeat leaves the guard member below the epoch of the target assignment, as only a revocation does.
func (s *session) revokes(ctx context.Context, target int32) bool {
	_, err := s.heartbeatStreams(ctx)
	return err == nil && s.Generation < target
}

// readStreamsGroup takes the member epoch and any newcomer from Kafka's description.
func (s *session) readStreamsGroup(ctx context.Context) (Group, error) {
	g, err := s.pool.describe(ctx, s.group, expectStreams)
	if err != nil {
		return g, err
	}
	m, ok := g.member(s.MemberID)
	if !ok {
		return g, ErrLost
	}
	s.Generation = m.epoch
	s.Contested = s.Contested || len(g.Members) > 1
	return g, nil
}

// heartbeatStreams joins if the epoch is 0. It reports whether the response has a new assignment.
func (s *session) heartbeatStreams(ctx context.Context) (reassigned bool, err error) {
	req := kmsg.StreamsGroupHeartbeatRequest{Group: s.group, MemberID: s.MemberID, MemberEpoch: s.Generation, RebalanceTimeoutMillis: rebalanceMillis}
	if s.Generation == 0 {
		req.Topology, req.ProcessID = s.pool.onRealTopics(s.dialect.topology), &s.MemberID
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	}
	sent := time.Now()
	resp, err := req.RequestWith(ctx, s)
	if err != nil {
		return false, err
	}
	if resp.ErrorCode != 0 {
		return false, kerr.ErrorForCode(resp.ErrorCode)
	}
	s.Generation = resp.MemberEpoch
	s.renew(sent)
	return resp.ActiveTasks != nil, nil
}

// onRealTopics returns a topology in which each view is replaced by its topic.
func (p *Pool) onRealTopics(t *topology.Topology) *kmsg.StreamsGroupHeartbeatRequestTopology {
	req := streamsproto.Request(t)
	for i := range req.Subtopologies {
		sub := &req.Subtopologies[i]
		sub.SourceTopics = slices.Clone(sub.SourceTopics)
		for j, name := range sub.SourceTopics {
			if v := p.cfg.Directory.Views().Named(name); v != nil {
				sub.SourceTopics[j] = v.Topic
			}
		}
	}
	return req
}

// leaveStreams removes members from a streams group, which does not serve LeaveGroup. last says that the group has no others.
func (p *Pool) leaveStreams(ctx context.Context, group string, members []Member, last bool) error {
	err := p.AtCoordinator(ctx, group, func(conn kmsg.Requestor) error {
		for _, m := range members {
			req := kmsg.StreamsGroupHeartbeatRequest{Group: group, MemberID: m.ID, MemberEpoch: -1, RebalanceTimeoutMillis: -1}
			resp, err := req.RequestWith(ctx, conn)
			if err != nil {
				return err
			}
			if code := resp.ErrorCode; code != 0 && code != kerr.UnknownMemberID.Code && code != kerr.GroupIDNotFound.Code {
				return kerr.ErrorForCode(code)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("cannot remove members from Kafka's group: %w", err)
	}
	if !last {
		return nil
	}
	return p.makeClassic(ctx, group)
}

// makeClassic turns an empty group into a classic one with the same offsets, by asking for a member id. Any protocol and topology may
// join that. It changes nothing in a group that has members.
func (p *Pool) makeClassic(ctx context.Context, group string) error {
	req := kmsg.JoinGroupRequest{
		Group: group, ProtocolType: consumerproto.Type, RebalanceTimeoutMillis: rebalanceMillis,
		SessionTimeoutMillis: int32(p.cfg.Directory.GroupSettings().NearestSession(DefaultSession).Milliseconds()),
		Protocols:            []kmsg.JoinGroupRequestProtocol{{Name: consumerproto.StreamsAssignor, Metadata: consumerproto.EncodeSubscription(nil)}},
	}
	var unused []Member
	err := p.AtCoordinator(ctx, group, func(conn kmsg.Requestor) error {
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		if resp.MemberID != "" {
			unused = []Member{{ID: resp.MemberID}}
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); kerr.IsRetriable(err) {
			return err
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("cannot make Kafka's empty group a classic one: %w", err)
	}
	return p.remove(ctx, group, unused)
}

func (p *Pool) describeStreams(ctx context.Context, addr, group string) (Group, error) {
	msg, err := p.describer.request(ctx, queueKey{kmsg.StreamsGroupDescribe, addr}, group)
	if err != nil {
		return Group{}, err
	}
	resp := msg.(*kmsg.StreamsGroupDescribeResponse)
	i := slices.IndexFunc(resp.Groups, func(g kmsg.StreamsGroupDescribeResponseGroup) bool { return g.Group == group })
	switch {
	case i < 0:
		return Group{}, errGroupOmitted
	case resp.Groups[i].ErrorCode == kerr.GroupIDNotFound.Code, resp.Groups[i].ErrorCode == kerr.UnsupportedVersion.Code:
		return Group{State: stateDead}, nil
	case resp.Groups[i].ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return Group{}, errHiddenTopic
	}
	d := &resp.Groups[i]
	g := Group{State: d.State, ProtocolType: StreamsType, Streams: true, assignmentEpoch: d.AssignmentEpoch}
	g.topology = cmp.Or(streamsproto.Described(d.Topology), new(topology.Topology))
	topics := g.topology.Inputs()
	for _, m := range d.Members {
		g.Members = append(g.Members, Member{ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Topics: topics, epoch: m.MemberEpoch})
	}
	return g, kerr.ErrorForCode(d.ErrorCode)
}
