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
		`^only once .*; Kafka has no views.*real topic`:        func(g group) { g.NeedsStop, g.Views = "it reads a view", []string{"v"} },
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
		{func(g group) { g.RecordLag, g.Lag = httpapi.RecordLag{LagError: "no commit"}, 5 }, "^not known", "why the lag is unknown"},
		{func(g group) { g.RecordLag, g.Lag = httpapi.RecordLag{}, 5 }, "only one consumer", "lanes enable"},
		{func(g group) { g.RecordLag, g.Offsets = httpapi.RecordLag{}, nil }, "^not known", "status"},
		{func(g group) { g.LagUndecided = true }, "open transaction", "^nothing, if the producer"},
		{func(g group) { g.Views = []string{"v"} }, "its view has only one", "larger factor"},
		{func(g group) { g.Views, g.Members = []string{"v"}, g.Members[:1] }, "1 consumer for 2", "^start more consumers$"},
		{func(g group) { g.Offsets = append(g.Offsets, httpapi.Offset{Topic: "second"}) }, "2 consumers for 3", "^start more"},
		{func(g group) { g.Protocol, g.Offsets = "range", append(g.Offsets, httpapi.Offset{Topic: "second"}) }, "only one consumer", "^coordinatord lanes enable"},
		{func(g group) { g.Members, g.Stalls = nil, []laneconfig.Stall{{Topic: "t", Offset: 7}} }, "no members, and t/0 .* offset 7", "keep crashing"},
		{func(g group) { g.Members = nil }, "no members", "start its"},
		{func(g group) { g.Members = g.Members[:1] }, "1 consumer for 2 partitions", "^start more.*lanes enable"},
		{func(g group) { g.Home = httpapi.HomeKafka }, "only one consumer, unless a consumer hangs", "lanes check"},
		{func(g group) { g.Phase = httpapi.PhaseBothSides }, "both sides", "^stop"},
		{func(g group) { g.Pause = &laneconfig.Pause{} }, "paused", "groups resume"},
		{func(g group) { g.Stalls = []laneconfig.Stall{{Topic: "t", Offset: 7}} }, "t/0 .* offset 7", "failing record"},
		{func(g group) { g.Stalls = []laneconfig.Stall{{Unread: "broker 1 is slow"}} }, "^broker 1", "brokers"},
		{func(g group) { g.Members[1].Silent, g.Stalls = true, make([]laneconfig.Stall, 1) }, "fallen silent", "crash"},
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
