package group_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// TestReaderOf: a group without members does not count, one with members does if it reads the topic or has.
func TestReaderOf(t *testing.T) {
	member := func(topic string) []image.MemberImage {
		subscription := append([]byte{0, 0, 0, 0, 0, 1, 0, byte(len(topic))}, topic...)
		return []image.MemberImage{{MemberID: "m", Protocols: []image.Protocol{{Name: "range", Metadata: append(subscription, 0, 0, 0, 0)}}}}
	}
	for name, tt := range map[string]struct {
		reads   string // "": no members
		commits bool
		want    string
	}{
		"no members":       {"", true, ""},
		"reads it":         {"v", false, "g"},
		"reads another":    {"t", false, ""},
		"has read it":      {"t", true, "g"},
		"nothing whatever": {"", false, ""},
	} {
		m := group.New(group.Config{})
		if tt.commits {
			m.Apply(&image.OffsetCommit{Group: "g", Precondition: image.Precondition{Simple: true}, Topics: []image.OffsetTopic{{Name: "v", ID: image.TopicID{1}, Partitions: []image.OffsetPartition{{Offset: 5}}}}})
		}
		if tt.reads != "" {
			m.Apply(&image.GroupMeta{Group: "g", Sequence: 1, Phase: image.PhaseStable, Generation: 1, ProtocolType: "consumer", Protocol: "range", Leader: "m", Members: member(tt.reads)})
		}
		require.Equal(t, tt.want, m.ReaderOf("v", image.TopicID{1}), name)
	}
}
