package gateway_test

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/wire"
)

// oneGroup answers as a daemon whose only group is the classic group "own".
func oneGroup(r *wire.Request) {
	answer := r.Msg.ResponseKind()
	switch resp := answer.(type) {
	case *kmsg.ListGroupsResponse:
		if types := r.Msg.(*kmsg.ListGroupsRequest).TypesFilter; len(types) == 0 || slices.Contains(types, "classic") {
			resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "own", GroupType: "classic"}}
		}
	case *kmsg.DeleteGroupsResponse:
		for _, name := range r.Msg.(*kmsg.DeleteGroupsRequest).Groups {
			g := kmsg.DeleteGroupsResponseGroup{Group: name}
			if name != "own" {
				g.ErrorCode = kerr.GroupIDNotFound.Code
			}
			resp.Groups = append(resp.Groups, g)
		}
	}
	r.Reply(answer)
}

func newShareStand(t *testing.T, brokers int) *stand {
	s := newStand(t, brokers, localFunc(oneGroup), nil, kfake.SeedTopics(1, "t"))
	waitForVersions(t, s)
	return s
}

// misplaced returns a group for which the daemon by itself names another broker than Kafka does, and that broker.
func (s *stand) misplaced(prefix string) (group string, named int32) {
	for i := 0; ; i++ {
		group = fmt.Sprint(prefix, i)
		if named, _ = s.dir.Known().Table().Coordinator(group); named != s.cluster.CoordinatorFor(group) {
			return group, named
		}
	}
}

func shareHeartbeat(group string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: topics}
}

// joinOnKafka gives share groups a member, without the gateway.
func (s *stand) joinOnKafka(groups ...string) *kgo.Client {
	direct := s.direct()
	for _, group := range groups {
		resp, err := shareHeartbeat(group, 0, "t").RequestWith(s.t.Context(), direct)
		require.NoError(s.t, err)
		require.Zero(s.t, resp.ErrorCode)
	}
	return direct
}

func (c *rawClient) list(req *kmsg.ListGroupsRequest) (names []string) {
	c.t.Helper()
	resp := c.ask(1, req).(*kmsg.ListGroupsResponse)
	require.Zero(c.t, resp.ErrorCode)
	for _, g := range resp.Groups {
		names = append(names, g.Group)
	}
	return names
}

func TestShareAPIsAreOffered(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShareStand(t, 1)
		keys := dialRaw(t, s.port(0)).ask(1, newAPIVersions(3)).(*kmsg.ApiVersionsResponse).ApiKeys
		for _, key := range []int16{76, 77, 78, 79, 90, 91, 92} {
			require.True(t, slices.ContainsFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key }), key)
		}
	})
}

func TestShareRequestsRedirectOnlyTheirGroup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShareStand(t, 3)
		other, otherNamed := s.misplaced("other")
		c := dialRaw(t, s.port(0))
		for name, request := range map[string]func(string) kmsg.Request{
			"heartbeat": func(g string) kmsg.Request { return shareHeartbeat(g, 0, "t") },
			"describe":  func(g string) kmsg.Request { return &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{g}} },
			"alter":     func(g string) kmsg.Request { return &kmsg.AlterShareGroupOffsetsRequest{GroupID: g} },
			"delete":    func(g string) kmsg.Request { return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: g} },
			"offsets": func(g string) kmsg.Request {
				return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g}}}
			},
		} {
			group, named := s.misplaced(name)
			dialRaw(t, s.port(named)).ask(1, request(group))
			for range 3 {
				want := s.cluster.CoordinatorFor(group)
				one := c.ask(2, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: group}).(*kmsg.FindCoordinatorResponse)
				require.Equal(t, []int32{want, s.ports.First + want}, []int32{one.NodeID, one.Port}, name)
				two := c.ask(3, &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorKeys: []string{other, group}}).(*kmsg.FindCoordinatorResponse).Coordinators
				require.Equal(t, []int32{otherNamed, want, s.ports.First + want}, []int32{two[0].NodeID, two[1].NodeID, two[1].Port}, name)
				s.cluster.RehashCoordinators()
			}
		}
	})
}

func TestShareGroupsCannotReadViews(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShareStand(t, 1)
		v, c := s.show("t.x4", "t", 1, 4), dialRaw(t, s.port(0))
		const text = "t.x4 is a view, which share groups cannot read: subscribe to its topic"
		beat := c.ask(1, shareHeartbeat("jobs", 0, "t", "t.x4")).(*kmsg.ShareGroupHeartbeatResponse)
		require.Equal(t, []any{kerr.InvalidRequest.Code, new(text)}, []any{beat.ErrorCode, beat.ErrorMessage})
		require.Zero(t, c.ask(2, shareHeartbeat("jobs", 0, "t")).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode)

		req := &kmsg.ShareFetchRequest{Version: 2, GroupID: new("jobs"), MemberID: new("m"), Topics: []kmsg.ShareFetchRequestTopic{{TopicID: v.ID}}}
		fetch := c.ask(3, req).(*kmsg.ShareFetchResponse)
		require.Equal(t, []any{kerr.InvalidRequest.Code, new(text)}, []any{fetch.ErrorCode, fetch.ErrorMessage})
		req.Topics[0].TopicID = v.TopicID
		require.Zero(t, c.ask(4, req).(*kmsg.ShareFetchResponse).ErrorCode)
		require.Zero(t, c.ask(5, shareHeartbeat("jobs", -1, "t.x4")).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode, "a member can leave")
	})
}

func commitOnKafka(t *testing.T, direct *kgo.Client, group string) {
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 1, -1)
	require.NoError(t, kadm.NewClient(direct).CommitAllOffsets(t.Context(), group, offsets))
}

func TestShareGroupsAreListed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShareStand(t, 3)
		jobs, named := s.misplaced("jobs")
		commitOnKafka(t, s.joinOnKafka(jobs), "unmoved")
		list := func(req *kmsg.ListGroupsRequest) (names []string) {
			for id := range int32(3) {
				names = append(names, dialRaw(t, s.port(id)).list(req)...)
			}
			return names
		}
		for version := range int16(6) {
			require.ElementsMatch(t, []string{"own", jobs}, list(&kmsg.ListGroupsRequest{Version: version}))
		}
		require.Equal(t, []string{jobs}, list(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"Share"}}))
		require.Equal(t, []string{"own"}, list(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"classic"}}))
		require.Empty(t, list(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"share"}, StatesFilter: []string{"Empty"}}))

		c := dialRaw(t, s.port(0))
		lookUp := func() int32 {
			return c.ask(1, &kmsg.FindCoordinatorRequest{CoordinatorKey: jobs}).(*kmsg.FindCoordinatorResponse).NodeID
		}
		require.Equal(t, s.cluster.CoordinatorFor(jobs), lookUp())

		s.cluster.Close()
		require.Equal(t, []string{"own"}, list(&kmsg.ListGroupsRequest{Version: 5}))
		resp := dialRaw(t, s.port(0)).ask(1, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"share"}}).(*kmsg.ListGroupsResponse)
		require.Equal(t, kerr.CoordinatorNotAvailable.Code, resp.ErrorCode)
		c = dialRaw(t, s.port(0))
		require.Equal(t, named, lookUp(), "the daemon may have a group of this name")
	})
}

// An application has run as a streams group on Kafka, and now runs as a classic group on the daemon.
func TestAMovedStreamsGroupIsListedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShareStand(t, 1)
		s.cluster.ControlKey(int16(kmsg.ListGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			resp := req.ResponseKind().(*kmsg.ListGroupsResponse)
			resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "own", GroupType: "streams"}, {Group: "unmoved", GroupType: "streams"}}
			return resp, nil, true
		})
		c := dialRaw(t, s.port(0))
		require.Equal(t, []string{"own", "unmoved"}, c.list(&kmsg.ListGroupsRequest{Version: 5}))
		require.Equal(t, []string{"unmoved"}, c.list(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{"streams"}}))
	})
}

func TestShareGroupsOfASilentBrokerAreLeftOut(t *testing.T) {
	t.Parallel()
	for _, login := range []bool{false, true} {
		t.Run(fmt.Sprint("login=", login), func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(t *testing.T) {
				g := &guard{}
				b := newFakeBroker(t, func(nc net.Conn, f frame) bool { return f.h.Key != int16(kmsg.ListGroups) && g.answer(nc, f) })
				s := newStandAt(t, []string{b.addr()}, 1, localFunc(oneGroup), func(c *gateway.Config) { c.SASL = login })
				waitForVersions(t, s)
				c := dialRaw(t, s.port(0))
				if login {
					c.login(1)
				}
				require.Equal(t, []string{"own"}, c.list(&kmsg.ListGroupsRequest{}))
				require.Zero(t, c.beat(2))
				if c.send(3, newMetadata()); login {
					c.closed() // a new connection to the broker would lack the login
				} else {
					c.receive(3, newMetadata())
				}
			})
		})
	}
}

func TestShareGroupsAreDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newShareStand(t, 3)
		empty, _ := s.misplaced("empty")
		busy, _ := s.misplaced("busy")
		ghost, named := s.misplaced("ghost")
		direct := s.joinOnKafka(busy)
		commitOnKafka(t, direct, "unmoved")
		for _, group := range []string{empty, "own"} {
			_, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t", Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1)},
			}}).RequestWith(t.Context(), direct)
			require.NoError(t, err)
		}

		resp := dialRaw(t, s.port(named)).ask(1, &kmsg.DeleteGroupsRequest{Groups: []string{ghost}}).(*kmsg.DeleteGroupsResponse)
		require.Equal(t, kerr.GroupIDNotFound.Code, resp.Groups[0].ErrorCode, "an unknown client may not retry")

		admin := kadm.NewClient(s.client())
		for group, want := range map[string]error{"own": nil, empty: nil, busy: kerr.NonEmptyGroup, ghost: kerr.GroupIDNotFound, "unmoved": kerr.GroupIDNotFound} {
			_, err := admin.DeleteGroup(t.Context(), group)
			require.ErrorIs(t, err, want, group)
		}
		left, err := kadm.NewClient(direct).ListGroups(t.Context())
		require.NoError(t, err)
		require.Equal(t, []string{busy, "own", "unmoved"}, left.Groups())
	})
}

// The daemon checks no permissions here, and its own user may do everything.
func TestShareGroupsKeepKafkasACLs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newSASLStand(t, localFunc(oneGroup), kfake.EnableACLs(), kfake.User("PLAIN", "alice", "secret", kfake.ACL{
			Resource: kmsg.ACLResourceTypeGroup, Name: "visible", Pattern: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationDescribe, Allow: true,
		}))
		s.access = []kgo.Opt{kgo.SASL(plain.Auth{User: "u", Pass: "p"}.AsMechanism())}
		s.joinOnKafka("visible", "hidden")
		c := dialRaw(t, s.port(0)).login(1)
		require.Equal(t, []string{"own", "visible"}, c.list(&kmsg.ListGroupsRequest{}))
		resp := c.ask(2, &kmsg.DeleteGroupsRequest{Groups: []string{"visible"}}).(*kmsg.DeleteGroupsResponse)
		require.Equal(t, kerr.GroupAuthorizationFailed.Code, resp.Groups[0].ErrorCode)

		s.cluster.Close()
		for range 2 {
			require.Equal(t, []string{"own"}, c.list(&kmsg.ListGroupsRequest{}))
		}
	})
}
