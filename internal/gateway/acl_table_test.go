package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// fixedVerdict gives one verdict on everything.
type fixedVerdict acl.Verdict

func (a fixedVerdict) Authorize(_ acl.Kind, _ acl.Operation, names []string) ([]acl.Verdict, error) {
	verdicts := make([]acl.Verdict, len(names))
	for i := range verdicts {
		verdicts[i] = acl.Verdict(a)
	}
	return verdicts, nil
}

func (a fixedVerdict) TopicName([16]byte) (string, acl.Verdict) { return "t", acl.Allowed }

// TestEveryServedAPIHasAnACLRule: whoever answers one more API has to say who may ask, and how the others are refused.
func TestEveryServedAPIHasAnACLRule(t *testing.T) {
	for _, own := range wire.OwnKeys() {
		name := kmsg.NameForKey(own.Key)
		require.Contains(t, acl.Table, own.Key, "%s has no row in the ACL table", name)
		for version := own.Min; version <= own.Max; version++ {
			req := sample(own.Key)
			req.SetVersion(version)
			d, err := acl.Decide(req, fixedVerdict(acl.Denied))
			require.NoError(t, err, name)
			answer := d.Resp
			if d.Finish != nil {
				require.Nil(t, d.Remaining, "%s version %d: something of a refused request is served", name, version)
				answer, err = d.Finish(answerTo(req))
				require.NoError(t, err, name)
			}
			require.NotNil(t, answer, "%s version %d is served without a permission", name, version)
			if _, list := req.(*kmsg.ListGroupsRequest); list {
				require.Empty(t, answer.(*kmsg.ListGroupsResponse).Groups)
				continue
			}
			refused := answer.AppendTo(nil)
			require.NotEqual(t, answerTo(req).AppendTo(nil), refused, "%s version %d: the refusal says nothing", name, version)
			d, err = acl.Decide(req, fixedVerdict(acl.Allowed))
			require.NoError(t, err, name)
			require.Nil(t, d.Resp, "%s version %d is refused in spite of the permission", name, version)
		}
	}
	for key := range acl.Table {
		require.Equal(t, wire.Own, wire.ClassOf(key), "%s is not answered here", kmsg.NameForKey(key))
	}
}

// sample is a request about one group and one topic.
func sample(key int16) kmsg.Request {
	req := kmsg.RequestForKey(key)
	group, kind, protocol := "g", "consumer", "range"
	switch r := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		r.CoordinatorKey, r.CoordinatorKeys = group, []string{group}
	case *kmsg.SyncGroupRequest:
		r.Group, r.ProtocolType, r.Protocol = group, &kind, &protocol
	case *kmsg.OffsetCommitRequest:
		r.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)}}
	case *kmsg.TxnOffsetCommitRequest:
		r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "t", Partitions: make([]kmsg.TxnOffsetCommitRequestTopicPartition, 1)}}
	case *kmsg.OffsetFetchRequest:
		r.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		r.Groups = []kmsg.OffsetFetchRequestGroup{{Group: group, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: []int32{0}}}}}
	case *kmsg.DescribeGroupsRequest:
		r.Groups = []string{group}
	case *kmsg.ConsumerGroupDescribeRequest:
		r.Groups = []string{group}
	case *kmsg.StreamsGroupDescribeRequest:
		r.Groups = []string{group}
	case *kmsg.DeleteGroupsRequest:
		r.Groups = []string{group}
	}
	return req
}

// answerTo is an answer that has something to show.
func answerTo(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ListGroupsResponse:
		r.Groups = []kmsg.ListGroupsResponseGroup{{Group: "g"}}
	case *kmsg.FindCoordinatorResponse:
		r.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "g", Host: "h"}}
	}
	return resp
}

// loggedInUpstream has no broker, so it can use only cached permissions.
func loggedInUpstream(t *testing.T) *upstream {
	s := &Server{dir: &Directory{}, since: time.Now(), cfg: Config{Rights: Rights{Mode: RightsKafka}}}
	s.acls = aclcache.New(t.Context(), aclcache.Config{TTL: time.Hour, Clock: s.clock})
	s.initFeatures()
	u := newUpstream(s, 0)
	u.login = &login{}
	return u
}

// TestCachedPermissionsAllocateNothing: a commit or heartbeat whose permissions are known takes no memory.
func TestCachedPermissionsAllocateNothing(t *testing.T) {
	l := loggedInUpstream(t)
	l.acls.Grant(acl.Group, acl.Read, "g").Record(acl.Allowed, l.srv.clock())
	l.acls.Grant(acl.Topic, acl.Read, "t").Record(acl.Allowed, l.srv.clock())
	// The first heartbeat makes the member known to the connection.
	join := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 1}
	first, err := l.Permit(&wire.Request{Msg: join})
	require.NoError(t, err)
	_, err = first.Finish(&kmsg.ConsumerGroupHeartbeatResponse{UnknownTags: join.UnknownTags})
	require.NoError(t, err)
	short := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 1}
	for _, msg := range []kmsg.Request{short, &kmsg.HeartbeatRequest{Group: "g"}, &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t"}}}} {
		req := &wire.Request{Msg: msg}
		require.Zero(t, testing.AllocsPerRun(100, func() {
			if p, err := l.Permit(req); err != nil || p.Resp != nil || p.Finish != nil {
				t.Error("the permission is known")
			}
		}))
	}
}

// The topics of a fine commit have no partitions, which must neither hide a topic nor cost the permitted ones their frames.
func TestFineCommitLosesDeniedTopics(t *testing.T) {
	l := loggedInUpstream(t)
	l.acls.Grant(acl.Group, acl.Read, "g").Record(acl.Allowed, l.srv.clock())
	l.acls.Grant(acl.Topic, acl.Read, "open").Record(acl.Allowed, l.srv.clock())
	l.acls.Grant(acl.Topic, acl.Read, "secret").Record(acl.Denied, l.srv.clock())
	commit := func(topics ...string) *wire.Request {
		msg := &kmsg.OffsetCommitRequest{Version: 8, Group: "g"}
		for _, name := range topics {
			var p kmsg.OffsetCommitRequestTopicPartition
			p.UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &krframe.Commit{Ranges: []keyrange.CommitRange{{Lease: 1}}}))
			msg.Topics = append(msg.Topics, kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}})
		}
		body := msg.AppendTo(nil)
		fine, err := wire.DecodeFine(msg.Key(), msg.Version, body)
		require.NoError(t, err)
		return &wire.Request{Msg: fine.(*wire.FineCommit), Body: body}
	}
	require.True(t, l.allowedByCache(commit("open").Msg))

	p, err := l.Permit(commit("secret"))
	require.NoError(t, err)
	require.Equal(t, kerr.TopicAuthorizationFailed.Code, p.Resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)

	req := commit("open", "secret")
	p, err = l.Permit(req)
	require.NoError(t, err)
	require.NotNil(t, p.Finish)
	require.Equal(t, commit("open").Body, req.Body)
	require.NotEmpty(t, req.Msg.(*wire.OffsetCommit).Frame(0))
}

func TestUserInTheLogin(t *testing.T) {
	for message, want := range map[string]string{
		"\x00alice\x00secret":          "alice",
		"admin\x00alice\x00secret":     "alice",
		"n,,n=bob,r=nonce":             "bob",
		"n,a=admin,n=bob,r=nonce":      "bob",
		"n,,\x01auth=Bearer x\x01\x01": "",
		"c=biws,r=nonce,p=proof":       "",
		"":                             "",
	} {
		require.Equal(t, want, userIn([]byte(message)), "%q", message)
	}
}

func FuzzUserIn(f *testing.F) {
	f.Add([]byte("\x00alice\x00secret"))
	f.Add([]byte("n,,n=bob,r=nonce"))
	f.Fuzz(func(t *testing.T, message []byte) {
		require.LessOrEqual(t, len(userIn(message)), maxUser)
	})
}
