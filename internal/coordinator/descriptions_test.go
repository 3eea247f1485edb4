package coordinator

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func sendDescription(ds *descriptions, group, member, text string) {
	msg := &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: group, MemberID: member}
	for part := range slices.Chunk([]byte(text), math.MaxInt16) { // the protocol has no longer strings
		msg.TopologyDescription.Subtopologies = append(msg.TopologyDescription.Subtopologies, kmsg.TopologyDescriptionSubtopology{SubtopologyID: string(part)})
	}
	ds.receive(msg)
}

func shownDescription(ds *descriptions, members ...string) string {
	resp := &kmsg.StreamsGroupDescribeResponse{Groups: []kmsg.StreamsGroupDescribeResponseGroup{{Group: "g"}}}
	g := &resp.Groups[0]
	for _, id := range members {
		g.Members = append(g.Members, kmsg.StreamsGroupDescribeResponseGroupMember{MemberID: id})
	}
	if ds.show(resp); g.TopologyDescription == nil {
		return ""
	}
	return g.TopologyDescription.Subtopologies[0].SubtopologyID
}

func TestADescriptionHoldsOnlyForItsSender(t *testing.T) {
	ds := new(descriptions)
	sendDescription(ds, "g", "a", "unasked")
	require.Empty(t, shownDescription(ds))
	require.True(t, ds.heard("g", "a", false, false), "a new leader asks")
	sendDescription(ds, "g", "a", "old")
	require.False(t, ds.heard("g", "a", false, false))
	require.Equal(t, "old", shownDescription(ds, "a"))

	require.True(t, ds.heard("g", "b", true, false))
	require.Empty(t, shownDescription(ds, "a", "b"), "the join may be that of another release")
	sendDescription(ds, "g", "a", "old")
	require.Empty(t, shownDescription(ds, "b"), "its sender has expired")
	require.True(t, ds.heard("g", "b", false, false))
	sendDescription(ds, "g", "b", "new")
	require.False(t, ds.heard("g", "b", false, true))
	require.Equal(t, "new", shownDescription(ds), "the application has stopped")
	require.True(t, ds.heard("g", "c", false, false), "its sender has left")
	ds.clear()
	require.Empty(t, shownDescription(ds))
}

func TestDescriptionsAreBounded(t *testing.T) {
	ds := new(descriptions)
	ds.heard("g", "a", true, false)
	sendDescription(ds, "g", "a", strings.Repeat("x", maxDescriptionBytes))
	require.Empty(t, shownDescription(ds))
	require.False(t, ds.heard("g", "a", false, false), "it would send the same again")
	for n := range 100 {
		ds.heard(fmt.Sprint(n), "a", true, false)
		sendDescription(ds, fmt.Sprint(n), "a", strings.Repeat("x", maxDescriptionBytes/2))
	}
	require.LessOrEqual(t, ds.bytes, maxDescriptionsBytes)
	require.Nil(t, ds.get("0"))
	require.NotNil(t, ds.get("99"))
}
