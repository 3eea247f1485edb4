package acl_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

// allowing is a judge that allows what it lists, and does not know what is unknown.
type allowing struct{ names, unknown []string }

func (a allowing) Authorize(_ acl.Kind, _ acl.Operation, names []string) ([]acl.Verdict, error) {
	verdicts := make([]acl.Verdict, len(names))
	for i, name := range names {
		switch {
		case slices.Contains(a.unknown, name):
			verdicts[i] = acl.Unknown
		case !slices.Contains(a.names, name):
			verdicts[i] = acl.Denied
		}
	}
	return verdicts, nil
}

func (a allowing) TopicName(id [16]byte) (string, acl.Verdict) {
	if id[0] == 0 {
		return "", acl.Denied
	}
	return string(id[:1]), acl.Allowed
}

func commitOf(names ...string) *kmsg.OffsetCommitRequest {
	r := kmsg.NewPtrOffsetCommitRequest()
	r.Version, r.Group = 9, "g"
	for _, name := range names {
		r.Topics = append(r.Topics, kmsg.OffsetCommitRequestTopic{Topic: name, Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)})
	}
	return r
}

// answered is the topics of an answer with their codes, as Kafka orders them: first those that were refused before the group was asked.
func answered(resp kmsg.Response) (topics []string, codes []int16) {
	for _, t := range resp.(*kmsg.OffsetCommitResponse).Topics {
		topics, codes = append(topics, t.Topic), append(codes, t.Partitions[0].ErrorCode)
	}
	return topics, codes
}

func TestPartsOfACommit(t *testing.T) {
	req := commitOf("a", "b", "c", "d", "e")
	d, err := acl.Decide(req, allowing{names: []string{"g", "a", "c", "d"}})
	require.NoError(t, err)
	rest := d.Remaining.(*kmsg.OffsetCommitRequest)
	require.Len(t, rest.Topics, 3)
	require.Len(t, req.Topics, 5, "the request itself stays whole")
	resp := &kmsg.OffsetCommitResponse{}
	for _, topic := range []struct {
		name string
		code int16
	}{{"d", 3}, {"a", 0}, {"c", 0}} { // d does not exist
		resp.Topics = append(resp.Topics, kmsg.OffsetCommitResponseTopic{
			Topic: topic.name, Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: topic.code}},
		})
	}
	whole, err := d.Finish(resp)
	require.NoError(t, err)
	topics, codes := answered(whole)
	require.Equal(t, []string{"b", "d", "e", "a", "c"}, topics)
	require.Equal(t, []int16{29, 3, 29, 0, 0}, codes)
}

// TestUnknownVerdictFailsTheWholeRequest: clients try a whole request again, and must not be told that they lack a permission.
func TestUnknownVerdictFailsTheWholeRequest(t *testing.T) {
	for _, authorizer := range []allowing{{names: []string{"g", "a"}, unknown: []string{"b"}}, {unknown: []string{"g"}}} {
		d, err := acl.Decide(commitOf("a", "b"), authorizer)
		require.NoError(t, err)
		_, codes := answered(d.Resp)
		require.Equal(t, []int16{16, 16}, codes)
	}
}

func TestCommitByTopicID(t *testing.T) {
	req := commitOf("", "", "")
	req.Version = 10
	req.Topics[0].TopicID, req.Topics[1].TopicID = [16]byte{'a'}, [16]byte{'b'}
	d, err := acl.Decide(req, allowing{names: []string{"g", "b"}})
	require.NoError(t, err)
	require.Equal(t, [16]byte{'b'}, d.Remaining.(*kmsg.OffsetCommitRequest).Topics[0].TopicID)
	whole, err := d.Finish(&kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{{
		TopicID: [16]byte{'b'}, Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, 1),
	}}})
	require.NoError(t, err)
	_, codes := answered(whole)
	require.Equal(t, []int16{29, 100, 0}, codes)
}

// TestNoTopicLeftIsNotAllTopics: a fetch without topics would ask for all of them.
func TestNoTopicLeftIsNotAllTopics(t *testing.T) {
	authorizer := allowing{names: []string{"g"}}
	one := kmsg.NewPtrOffsetFetchRequest()
	one.Version, one.Group = 7, "g"
	one.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: []int32{0}}}
	d, err := acl.Decide(one, authorizer)
	require.NoError(t, err)
	require.Equal(t, int16(29), d.Resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].ErrorCode)

	many := kmsg.NewPtrOffsetFetchRequest()
	many.Version = 9
	many.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "a", Partitions: []int32{0}}}}}
	d, err = acl.Decide(many, authorizer)
	require.NoError(t, err)
	require.Equal(t, int16(29), d.Resp.(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0].ErrorCode)
}

func TestProbesAskInTheBrokersVersions(t *testing.T) {
	names := []string{"a", "b"}
	for newest, want := range map[int16]int{3: 2, 4: 1} {
		probes := acl.Probes(acl.Group, acl.Describe, names, func(int16) int16 { return newest })
		require.Len(t, probes, want)
	}
	probes := acl.Probes(acl.Topic, acl.Read, names, func(int16) int16 { return 9 })
	a, b := "a", "b"
	got := probes[0].Verdicts(&kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{
		{Topic: &b, AuthorizedOperations: 1 << acl.Describe}, {Topic: &a, ErrorCode: 3, AuthorizedOperations: 1 << acl.Read},
	}})
	require.Equal(t, []acl.Verdict{acl.Allowed, acl.Denied}, got)
	probes = acl.Probes(acl.Group, acl.Read, names[:1], func(int16) int16 { return 4 })
	for code, want := range map[int16]acl.Verdict{0: acl.Allowed, 16: acl.Allowed, 25: acl.Allowed, 30: acl.Denied, 34: acl.Unknown} {
		require.Equal(t, []acl.Verdict{want}, probes[0].Verdicts(&kmsg.HeartbeatResponse{ErrorCode: code}))
	}
}

// TestDeletionOfOffsetsAsksForTheGroup, also where no topic is left: Kafka says first that the group is not there.
func TestDeletionOfOffsetsAsksForTheGroup(t *testing.T) {
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.Group = "g"
	req.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: "a", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 3}}}}
	d, err := acl.Decide(req, allowing{names: []string{"g"}})
	require.NoError(t, err)
	require.Empty(t, d.Remaining.(*kmsg.OffsetDeleteRequest).Topics)
	missing := kmsg.NewPtrOffsetDeleteResponse()
	missing.ErrorCode = 69
	resp, err := d.Finish(missing)
	require.NoError(t, err)
	require.Equal(t, missing, resp)
	resp, err = d.Finish(kmsg.NewPtrOffsetDeleteResponse())
	require.NoError(t, err)
	require.Equal(t, int16(29), resp.(*kmsg.OffsetDeleteResponse).Topics[0].Partitions[0].ErrorCode)
}
