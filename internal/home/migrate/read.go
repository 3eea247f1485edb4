package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/position"
)

// Group is a coordinator's state of a group.
type Group struct {
	Exists     bool
	HasMembers bool // other than a guard member
	Guarded    bool // it has a guard member
	Offsets    Offsets
	Err        error // if set, only a true HasMembers is reliable; UNSTABLE_OFFSET_COMMIT while a transaction holds offsets

	guards     []string // the member ids of guard members
	notClassic bool     // by the response to DescribeGroups
	broker     int32    // its coordinator, or noBroker
	lookedUp   []string // topics for which reading.lookUp has succeeded
	// expiresAsGroup is true for a classic group that has had members. Its retention begins when it becomes empty, and no commit renews it.
	expiresAsGroup bool
	rights         groupRights // only with reading.proves
	others
}

const noBroker = -1

func unread() *Group { return &Group{Err: errGroupOmitted, Offsets: make(Offsets), broker: noBroker} }

var errGroupOmitted = errors.New("the coordinator's response omits the group")

const stateDead = "Dead"

const (
	readAttempts = 20
	firstBackoff = 25 * time.Millisecond
	maxBackoff   = 500 * time.Millisecond
)

// The first versions that take several groups.
const (
	batchedFind  = 4
	batchedFetch = 8
)

// Read returns an entry for each name. Members are read before offsets, so the offsets of a group without members include the
// commit that its last member made before it left. It takes two round trips, and one or two more for a group that is not classic.
func (c Client) Read(ctx context.Context, names ...string) map[string]*Group {
	return reading{Client: c, stable: true}.read(ctx, names)
}

// reading is [Client.Read] with options.
type reading struct {
	Client
	stable bool                              // offsets in an open transaction are an error
	proves bool                              // it asks for the rights that a proof needs
	queues *queues                           // may be nil
	owns   func(group, memberID string) bool // see [Config.Owns]
	// lookUp, if set, runs beside the third round trip, with the topics of the second. Calls may be concurrent.
	lookUp func(ctx context.Context, topics []string) error

	baselines baselines
}

func (r reading) read(ctx context.Context, names []string) map[string]*Group {
	groups := make(map[string]*Group, len(names))
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	for attempt := range readAttempts {
		for _, name := range names {
			groups[name] = unread()
		}
		r.readOnce(ctx, names, groups)
		r.countForeignGuards(names, groups)
		r.rejectDeposed(ctx, names, groups)
		names = slices.DeleteFunc(names, func(name string) bool { return groups[name].HasMembers || !unavailable(groups[name].Err) })
		if len(names) == 0 || !await.Sleep(ctx, min(firstBackoff<<attempt, maxBackoff)) {
			break
		}
	}
	return groups
}

func (r reading) countForeignGuards(names []string, groups map[string]*Group) {
	for _, name := range names {
		if g := groups[name]; g.Guarded && r.owns != nil {
			g.Guarded = slices.ContainsFunc(g.guards, func(id string) bool { return r.owns(name, id) })
			g.HasMembers = g.HasMembers || slices.ContainsFunc(g.guards, func(id string) bool { return !r.owns(name, id) })
		}
	}
}

func (r reading) readOnce(ctx context.Context, names []string, groups map[string]*Group) {
	r.queues.run(ctx, queueKey{broker: noBroker}, r.findCoordinators, names, groups)
	byBroker := make(map[int32][]string)
	for _, name := range names {
		if id := groups[name].broker; id != noBroker {
			byBroker[id] = append(byBroker[id], name)
		}
	}
	var running sync.WaitGroup
	for id, names := range byBroker {
		readAt := func(ctx context.Context, names []string, groups map[string]*Group) {
			r.readAt(ctx, r.Broker(int(id)), id, names, groups)
		}
		running.Go(func() { r.queues.run(ctx, queueKey{id, r.stable, r.proves}, readAt, names, groups) })
	}
	running.Wait()
}

// unavailable reports whether an error means that the coordinator could not be asked.
func unavailable(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable && !errors.Is(err, kerr.UnstableOffsetCommit)
	}
	return err != nil
}

// findCoordinators sets the broker of each group, or its error. The client's own lookup would cache each name for ever.
func (c Client) findCoordinators(ctx context.Context, names []string, groups map[string]*Group) {
	c.findCoordinatorsAt(ctx, c, names, groups)
}

func (c Client) findCoordinatorsAt(ctx context.Context, broker kmsg.Requestor, names []string, groups map[string]*Group) {
	noGroups := sync.OnceValue(func() bool { return c.hasNoGroups(ctx) })
	for len(names) > 0 {
		msg, err := broker.Request(ctx, verbatim{&kmsg.FindCoordinatorRequest{CoordinatorKey: names[0], CoordinatorKeys: names}})
		if err != nil {
			failAll(names, groups, err)
			break
		}
		resp, answered := msg.(*kmsg.FindCoordinatorResponse), len(names)
		if resp.Version < batchedFind {
			answered = 1
			resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: names[0], NodeID: resp.NodeID, ErrorCode: resp.ErrorCode}}
		}
		for _, found := range resp.Coordinators {
			switch g := groups[found.Key]; {
			case g == nil:
			case found.ErrorCode == 0:
				g.broker = found.NodeID
			case found.ErrorCode == kerr.CoordinatorNotAvailable.Code && noGroups():
				g.Err = nil
			default:
				g.Err = kerr.ErrorForCode(found.ErrorCode)
			}
		}
		names = names[answered:]
	}
}

// hasNoGroups reports a Kafka without an offsets topic, which it may be unable to create. Some services only hide that topic.
func (c Client) hasNoGroups(ctx context.Context) bool {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("__consumer_offsets")}}}).RequestWith(ctx, c)
	if err != nil || len(metadata.Topics) != 1 || metadata.Topics[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		return false
	}
	listed, err := new(kmsg.ListGroupsRequest).RequestWith(ctx, c)
	return err == nil && listed.ErrorCode == 0 && len(listed.Groups) == 0
}

func failAll(names []string, groups map[string]*Group, err error) {
	for _, name := range names {
		groups[name].Err = err
	}
}

// readAt reads the groups of one coordinator.
func (r reading) readAt(ctx context.Context, broker kmsg.Requestor, id int32, names []string, groups map[string]*Group) {
	results := pipeline(ctx, broker, append([]kmsg.Request{&kmsg.DescribeGroupsRequest{Groups: names}, r.fetchRequest(names)}, r.askRights(names)...)...)
	if err := results[0].err; err != nil {
		failAll(names, groups, err)
		return
	}
	setClassic(results[0].resp.(*kmsg.DescribeGroupsResponse), groups)
	noteClassicMembers(results[0].resp.(*kmsg.DescribeGroupsResponse), groups)
	r.setOffsets(ctx, broker, results[1], names, groups)
	setRights(results[2:], groups)

	var others, topics []string
	for _, name := range names {
		g := groups[name]
		g.broker = id
		if g.notClassic || !g.Exists && (len(g.Offsets) > 0 || errors.Is(g.Err, kerr.UnstableOffsetCommit)) {
			others = append(others, name)
			topics = append(topics, g.Offsets.Topics()...)
		}
	}
	if others == nil {
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		if r.lookUp != nil && r.lookUp(ctx, topics) == nil {
			for _, name := range others {
				groups[name].lookedUp = topics
			}
		}
	})
	r.readModern(ctx, broker, others, groups)
}

// setState takes the client ids by member id, if they are known.
func (g *Group) setState(state string, clientIDs map[string]string) {
	g.Exists = state != stateDead
	g.guards = nil
	for member, client := range clientIDs {
		if guardmember.IsClientID(client) {
			g.guards = append(g.guards, member)
		}
	}
	g.Guarded = g.guards != nil
	alone := g.Guarded && len(g.guards) == len(clientIDs)
	abandoned := state == "PreparingRebalance" && clientIDs != nil && len(clientIDs) == 0 // by its only member, during its join
	g.HasMembers = g.Exists && state != "Empty" && !alone && !abandoned
}

func setClassic(resp *kmsg.DescribeGroupsResponse, groups map[string]*Group) {
	for _, d := range resp.Groups {
		switch g := groups[d.Group]; {
		case g == nil:
		case d.ErrorCode == kerr.GroupIDNotFound.Code:
			g.Err = nil
			g.notClassic = d.ErrorMessage != nil && strings.Contains(*d.ErrorMessage, "not a classic group")
		case d.ErrorCode != 0:
			g.Err = kerr.ErrorForCode(d.ErrorCode)
		default:
			clientIDs := make(map[string]string)
			for _, m := range d.Members {
				clientIDs[m.MemberID] = m.ClientID
			}
			g.Err = nil
			g.setState(d.State, clientIDs)
			g.expiresAsGroup = d.ProtocolType != ""
			g.notClassic = g.HasMembers && len(clientIDs) == 0 // dev's fake Kafka describes a consumer group without its members
		}
	}
}

// fetchByName is an OffsetFetch whose response names its topics. Ids would take another round trip to resolve.
type fetchByName struct{ *kmsg.OffsetFetchRequest }

// MaxVersion implements kmsg.Request.
func (fetchByName) MaxVersion() int16 { return 9 }

func (r reading) fetchRequest(names []string) kmsg.Request {
	req := &kmsg.OffsetFetchRequest{Group: names[0], RequireStable: r.stable}
	for _, name := range names {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
	}
	return fetchByName{req}
}

// setOffsets takes the result of fetchRequest. An old broker has answered for the first group only, and is asked for the others.
func (r reading) setOffsets(ctx context.Context, broker kmsg.Requestor, fetched result, names []string, groups map[string]*Group) {
	byName := offsetsByGroup(fetched, names[0])
	for i, name := range names {
		if i > 0 && fetched.err == nil && fetched.resp.GetVersion() < batchedFetch {
			fetched = pipeline(ctx, broker, r.fetchRequest([]string{name}))[0]
			byName = offsetsByGroup(fetched, name)
		}
		g := groups[name]
		g.Offsets = make(Offsets)
		if f := byName[name]; f != nil {
			g.Err, g.unstable = cmp.Or(g.Err, g.Offsets.add(f)), unstableTopics(f)
		} else {
			g.Err = cmp.Or(g.Err, fetched.err, errGroupOmitted)
		}
	}
}

// offsetsByGroup gives all versions of a response one form. Old ones are about the group first.
func offsetsByGroup(fetched result, first string) map[string]*kmsg.OffsetFetchResponseGroup {
	if fetched.err != nil {
		return nil
	}
	resp, byName := fetched.resp.(*kmsg.OffsetFetchResponse), make(map[string]*kmsg.OffsetFetchResponseGroup)
	for i := range resp.Groups {
		byName[resp.Groups[i].Group] = &resp.Groups[i]
	}
	if resp.Version >= batchedFetch {
		return byName
	}
	g := &kmsg.OffsetFetchResponseGroup{ErrorCode: resp.ErrorCode}
	for _, t := range resp.Topics {
		topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
		}
		g.Topics = append(g.Topics, topic)
	}
	byName[first] = g
	return byName
}

// add stores the offsets of a response, and returns its first error.
func (o Offsets) add(g *kmsg.OffsetFetchResponseGroup) (err error) {
	if g.ErrorCode != kerr.GroupIDNotFound.Code {
		err = kerr.ErrorForCode(g.ErrorCode)
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			if p.ErrorCode == 0 && p.Offset >= 0 && !position.Marked(p.Offset, p.Metadata) {
				o[Partition{t.Topic, p.Partition}] = Offset{At: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: orEmpty(p.Metadata)}
			}
		}
	}
	return err
}
