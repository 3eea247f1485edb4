package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// behindGroup has two members on two partitions, without lanes, and can roll back.
func behindGroup() *httpapi.Group {
	return &httpapi.Group{
		Group: "billing", State: "Stable", Members: make([]httpapi.Member, 2), Offsets: make([]httpapi.Offset, 2),
		Home: httpapi.HomeDaemon, Phase: "guarded", LagRecords: new(int64(9000)), LagSeconds: new(7200.0),
	}
}

func withLanes(g *httpapi.Group) *laneconfig.Group {
	g.Lanes = &laneconfig.Group{Mode: "on", Split: 1, Lanes: 2, UsefulConsumers: 64}
	return g.Lanes
}

// withoutCommit gives a member a partition that has records and no measured lag, as on Kafka before its first commit.
func withoutCommit(g *httpapi.Group) {
	g.Members[0].Assignment = []httpapi.TopicPartition{{Topic: "t", Partitions: []int32{2}}}
	g.Uncommitted = []httpapi.Uncommitted{{Topic: "t", Partition: 2, Lag: new(int64(500))}}
}

func TestLagWithoutACommitIsNotZero(t *testing.T) {
	g := behindGroup()
	withoutCommit(g)
	require.Equal(t, "9000 records, the oldest 2h0m0s old; partitions without a commit have up to 500 more", lagText(g))
	g.RecordLag, g.Offsets = httpapi.RecordLag{}, nil
	require.Equal(t, "unknown: the group has no commit", lagText(g))
}

func TestOverviewIsOneScreen(t *testing.T) {
	require.Equal(t, `group billing: Stable, 2 members
runs:     on the daemon
rollback: safe
lag:      9000 records, the oldest 2h0m0s old
limit:    each partition has only one consumer
next:     coordinatord lanes enable --group billing --daemon=d:9192
`, overview{behindGroup(), " --daemon=d:9192"}.text())
}

func TestOverviewOfARollback(t *testing.T) {
	type group = *httpapi.Group
	for want, change := range map[string]func(group){
		`^safe, since Kafka`:                                   func(g group) { g.Home, g.Phase = httpapi.HomeKafka, "" },
		`^safe after lanes disable; no committed record`:       func(g group) { withLanes(g) },
		`^safe after lanes disable; up to 8 committed records`: func(g group) { withLanes(g).Spread = 8 },
		`^safe once its lanes have merged`:                     func(g group) { withLanes(g).Mode = "off" },
		`^safe after groups export.*; up to 8`:                 func(g group) { g.Phase, g.Members, withLanes(g).Spread = "unguarded", nil, 8 },
		`^only once .* stopped, since it reads a view$`:        func(g group) { g.NeedsStop = "it reads a view" },
		`^only by streams undo, since it is scaled$`:           func(g group) { g.Scaling, g.Reason = &httpapi.Scaling{Factor: 2}, "it is scaled in place" },
		`^under way \(a member waits\)$`:                       func(g group) { g.Phase, g.Reason = "returning", "a member waits" },
		`^not safe: Kafka is slow$`:                            func(g group) { g.Phase, g.Reason = "unguarded", "Kafka is slow" },
		`^not safe: another client`:                            func(g group) { g.Phase, g.Reason = httpapi.PhaseMirrorStopped, "another client" },
		`^not safe: nothing would keep`:                        func(g group) { g.Phase = "" },
	} {
		g := behindGroup()
		change(g)
		require.Regexp(t, want, overview{Group: g}.rollback())
	}
}

func TestOverviewOfALimit(t *testing.T) {
	type group = *httpapi.Group
	for _, c := range []struct {
		change      func(group)
		limit, next string
	}{
		{func(g group) { g.LagSeconds = new(5.0) }, "^none", "^nothing$"},
		{func(g group) { g.RecordLag = httpapi.RecordLag{LagError: "no leader"} }, "^not known", "status"},
		{func(g group) { g.RecordLag, g.Lag = httpapi.RecordLag{}, 5 }, "only one consumer", "lanes enable"},
		{func(g group) { g.RecordLag, g.Offsets = httpapi.RecordLag{}, nil }, "^not known", "status"},
		{func(g group) { g.LagSeconds = new(0.0); withoutCommit(g) }, "^not known.*no commit", "first commit"},
		{func(g group) { g.LagSeconds = new(0.0); withoutCommit(g); g.Members[0].Assignment = nil }, "^none", "^nothing$"},
		{func(g group) { g.Members = nil }, "no members", "start its"},
		{func(g group) { g.Members = g.Members[:1] }, "1 consumer for 2 partitions", "^start more.*lanes enable"},
		{func(g group) { g.Home = httpapi.HomeKafka }, "only one consumer", "lanes check"},
		{func(g group) { g.Phase = httpapi.PhaseBothSides }, "both sides", "^stop"},
		{func(g group) { g.Pause = &laneconfig.Pause{} }, "paused", "groups resume"},
		{func(g group) { g.Stalls = []laneconfig.Stall{{Topic: "t", Offset: 7}} }, "t/0 .* offset 7", "failing record"},
		{func(g group) { g.Stalls = []laneconfig.Stall{{Unread: "broker 1 is slow"}} }, "^broker 1", "brokers"},
		{func(g group) { withLanes(g); g.Members[1].Silent = true }, "fallen silent", "crash"},
		{func(g group) { withLanes(g).Mode = "off" }, "being merged", "^wait"},
		{func(g group) { g.Lanes = &laneconfig.Group{Mode: "off"} }, "you have switched lanes off", "^nothing, or else .*lanes enable"},
		{func(g group) { g.Lanes = &laneconfig.Group{Mode: "off", BySetting: true} }, "only one consumer$", "^coordinatord lanes enable"},
		{func(g group) { g.LagSeconds, g.Parked = new(0.0), make([]laneconfig.ParkedKey, 1) }, "1 parked key", "keys list"},
		{func(g group) { g.Protocol, g.Scaling = "stream", &httpapi.Scaling{Factor: 4} }, "task", "streams scale --group billing --factor 8 --dry-run"},
		{func(g group) { g.Shared = &httpapi.RangeGroup{Workers: make([]httpapi.Worker, 1)} }, "workers", "more workers"},
		{func(g group) { withLanes(g) }, "number of its consumers", "^start more consumers; up to 64"},
		{func(g group) { withLanes(g).Use = laneconfig.Use{UsefulConsumers: 2, UsefulReason: "one key"} }, "^one key$", "would not"},
		{func(g group) { withLanes(g).Rate = &lane.RateUse{Reached: true} }, "a second", "--max-rate"},
		{func(g group) { withLanes(g).Findings = []laneconfig.Finding{{Kind: lane.Withheld, Text: "unfit"}} }, "^unfit$", "lanes check"},
		{func(g group) { withLanes(g); g.Members[1].Reason = "no commit yet" }, "no work: no commit yet", "look again"},
	} {
		g := behindGroup()
		c.change(g)
		limit, next := overview{Group: g}.limit()
		require.Regexp(t, c.limit, limit)
		require.Regexp(t, c.next, next, limit)
	}
}
