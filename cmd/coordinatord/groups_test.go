package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// A partition that a member owns is shown before anything is committed for it, and a committed one that nobody owns as well.
func TestOffsetTable(t *testing.T) {
	end, lag := int64(9), int64(4)
	table := offsetTable(&httpapi.Group{
		Members: []httpapi.Member{{MemberID: "m", Assignment: []httpapi.TopicPartition{{Topic: "b", Partitions: []int32{10, 2}}}}},
		Offsets: []httpapi.Offset{
			{Topic: "b", Partition: 10, Offset: 5, LogEnd: &end, Lag: &lag, LagRecords: new(int64(3)), LagSeconds: new(2.0)},
			{Topic: "a", Partition: 0, Offset: 7, LagError: "no leader"},
		},
	}, true)
	require.Equal(t, [][]string{
		{"a", "0", "7", "?", "?", "-", "?", "?"},
		{"b", "2", "-", "-", "-", "m", "-", "-"},
		{"b", "10", "5", "9", "4", "m", "3", "2s"},
	}, table.rows)
}

func TestMemberTable(t *testing.T) {
	at := time.Date(2026, 6, 1, 12, 0, 3, 0, time.UTC)
	table := memberTable(&httpapi.Group{Leader: "a", Members: []httpapi.Member{
		{MemberID: "a", ClientID: "c", Host: "/h", LastHeard: at, Assignment: []httpapi.TopicPartition{{Topic: "t", Partitions: []int32{1, 0}}}},
		{MemberID: "b", ClientID: "c", Host: "/h", LastHeard: at, Silent: true, Reason: "there are more members than partitions"},
	}}, false)
	require.Equal(t, [][]string{
		{"a (leader)", "-", "c", "/h", "2026-06-01T12:00:03Z", "t:0-1"},
		{"b", "-", "c", "/h", "silent since 2026-06-01T12:00:03Z", "nothing: there are more members than partitions"},
	}, table.rows)
}
