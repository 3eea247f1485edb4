package deploy

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/stretchr/testify/require"
)

// sick is for each alert what metrics show when it is needed, in the notation of Prometheus' own tests: one sample every 5 s.
var sick = map[string]string{
	"CoordinatordNoLeader":             `coordinatord_leading{job="coordinatord",instance="a"} 0x400`,
	"CoordinatordDown":                 `up{job="coordinatord",instance="a"} 0x400`,
	"CoordinatordVoteless":             `coordinatord_raft_voteless{job="coordinatord",instance="a",shard="0"} 1x400`,
	"CoordinatordNotPromoted":          `coordinatord_raft_unpromoted{job="coordinatord",instance="a",shard="0"} 1x400`,
	"CoordinatordKafkaAway":            `coordinatord_kafka_reachable{job="coordinatord",instance="a"} 0x400`,
	"CoordinatordThrottled":            `coordinatord_kafka_throttled_seconds_total{job="coordinatord",instance="a"} 0+2x400`,
	"CoordinatordConnectionsRefused":   `coordinatord_connections_refused_total{job="coordinatord",instance="a",limit="max.connections"} 0+1x400`,
	"CoordinatordCutOffFromBroker":     `coordinatord_kafka_brokers_cut_off{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordSpuriousElections":    `coordinatord_raft_spurious_elections_total{job="coordinatord",instance="a",shard="0"} 0x200 1x200`,
	"CoordinatordGroupLagging":         `coordinatord_group_lag_seconds{job="coordinatord",instance="a",group="g",topic="t"} 0+5x400`,
	"CoordinatordGroupPaused":          `coordinatord_group_paused{job="coordinatord",instance="a",group="g"} 1x400`,
	"CoordinatordLagOmitted":           `coordinatord_lag_omitted{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordLagUnknown":           `coordinatord_lag_unknown{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordKeyParked":            `coordinatord_parked_keys{job="coordinatord",instance="a",group="g",topic="t"} 1x400`,
	"CoordinatordBadRecordsNotSkipped": `coordinatord_unskipped_keys{job="coordinatord",instance="a",group="g",reason="limit"} 1x400`,
	"CoordinatordFewParksLeft":         `coordinatord_parks_left{job="coordinatord",instance="a"} 150x400`,
	"CoordinatordManyKeysParked":       `coordinatord_parked_keys{job="coordinatord",instance="a",group="g",topic="t"} 16x400`,
	"CoordinatordParkedRecordsExpire":  `coordinatord_parked_retention_used_ratio{job="coordinatord",instance="a",group="g",topic="t"} 0.6x400`,
	"CoordinatordKeyStuck":             `coordinatord_shared_low_watermark_age_seconds{job="coordinatord",instance="a"} 0+5x400`,
	"CoordinatordRangeNotGivenBack":    `coordinatord_shared_drain_age_seconds{job="coordinatord",instance="a"} 0+5x400`,
	"CoordinatordViewStopped":          `coordinatord_views_stopped{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordViewBatchRefused":     `coordinatord_view_refused_batches{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordViewWarning":          `coordinatord_views_warned{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordLanesFellBack":        `coordinatord_lane_findings{job="coordinatord",instance="a",kind="fell_back",cause="unfetched"} 1x400`,
	"CoordinatordLanesWarning":         `coordinatord_lane_findings{job="coordinatord",instance="a",kind="warning",cause="rewind"} 1x400`,
	"CoordinatordLaneStalled":          `coordinatord_lane_findings{job="coordinatord",instance="a",kind="warning",cause="lane_stalled"} 1x400`,
	"CoordinatordReturnBlocked":        `coordinatord_lane_findings{job="coordinatord",instance="a",kind="warning",cause="return_blocked"} 1x400`,
	"CoordinatordLanesRepeated":        `coordinatord_group_events_total{job="coordinatord",instance="a",event="lanes merged at their lowest offset"} 0x300 1x100`,
	"CoordinatordGroupOnBothSides":     `coordinatord_groups_on_both_sides{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordScaledAppStopped":     `coordinatord_streams_scale_stopped_by_reason{job="coordinatord",instance="a",group="g",phase="cut",reason="r"} 1x400`,
	"CoordinatordScaledAppUnchecked":   `coordinatord_streams_scale_unchecked{job="coordinatord",instance="a",group="g",reason="r"} 1x400`,
	"CoordinatordScalingPaused":        `coordinatord_streams_scale_factor{job="coordinatord",instance="a",group="g",phase="cut"} 1x400`,
	"CoordinatordGroupWaiting":         `coordinatord_groups_waiting{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordGroupUnguarded":       `coordinatord_groups_unguarded{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordGroupContested":       `coordinatord_groups_contested{job="coordinatord",instance="a"} 1x400`,
	"CoordinatordMirrorStopped":        `coordinatord_mirror_delay_seconds{job="coordinatord",instance="a"} 0+5x400`,
	"CoordinatordSpillsFail":           `coordinatord_client_buffer_spill_errors_total{job="coordinatord",instance="a"} 0+1x400`,
	"CoordinatordLogLinesDropped":      `coordinatord_dropped_log_lines_total{job="coordinatord",instance="a"} 0+1x400`,
	"CoordinatordCertificateEnds":      `coordinatord_tls_certificate_expiry_timestamp_seconds{job="coordinatord",instance="a",file="server.pem"} 300000x400`,
	"CoordinatordGapPassed":            `coordinatord_gaps_passed_total{job="coordinatord",instance="a",records="unknown"} 0+1x400`,
	"CoordinatordRecordsDeletedUnread": `coordinatord_lane_losses_total{job="coordinatord",instance="a"} 0+1x400`,
	"CoordinatordIsolated": `coordinatord_isolated{job="coordinatord",instance="a"} 1x400
  coordinatord_leading{job="coordinatord",instance="b"} 1x400`,
	"CoordinatordFollowerBehind": `coordinatord_raft_last_index{job="coordinatord",instance="a",shard="0"} 0+1000x400
  coordinatord_raft_last_index{job="coordinatord",instance="b",shard="0"} 0+1x400
  coordinatord_raft_applied_index{job="coordinatord",instance="a",shard="0"} 0+1000x400
  coordinatord_raft_applied_index{job="coordinatord",instance="b",shard="0"} 0+1x400`,
	"CoordinatordSlowCommits": `coordinatord_log_commit_seconds_bucket{job="coordinatord",instance="a",shard="0",le="0.1"} 0+1x400
  coordinatord_log_commit_seconds_bucket{job="coordinatord",instance="a",shard="0",le="1"} 0+10x400
  coordinatord_log_commit_seconds_bucket{job="coordinatord",instance="a",shard="0",le="+Inf"} 0+10x400`,
	"CoordinatordTransactionHangs": `coordinatord_staged_age_seconds{job="coordinatord",instance="a"} 0+5x400
  coordinatord_staged_oldest_info{job="coordinatord",instance="a",group="g",transactional_id="app-1"} 1x400`,
	"CoordinatordTransactionOutcomeUnknown": `coordinatord_transaction_verdicts_total{job="coordinatord",instance="a",verdict="unknown"} 0x300 1x100`,
}

// checkAlerts evaluates the rules: on what the healthy daemons say none fires, and each does when it should.
func checkAlerts(t *testing.T, healthy []string) {
	well := "load 5s\n"
	for i, text := range healthy {
		instance := fmt.Sprintf(`job="coordinatord",instance="%d"`, i)
		well += fmt.Sprintf("  up{%s} 1x400\n", instance)
		for _, m := range regexp.MustCompile(`(?m)^(coordinatord_\w+)(?:\{(.*)\})? (\S+)$`).FindAllStringSubmatch(text, -1) {
			labels := instance
			if m[2] != "" {
				labels += "," + m[2]
			}
			well += fmt.Sprintf("  %s{%s} %sx400\n", m[1], labels, m[3])
		}
	}
	for _, r := range rules(t) {
		t.Run(r.Alert, func(t *testing.T) {
			expr, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr)
			require.NoError(t, err)
			for _, selectors := range parser.ExtractSelectors(expr) {
				require.Contains(t, well, "  "+selectors[len(selectors)-1].Value+"{", "no daemon has this metric")
			}
			require.Zero(t, fires(t, well, r.Expr))
			require.Contains(t, sick, r.Alert)
			require.Equal(t, 1, fires(t, "load 5s\n  "+sick[r.Alert]+"\n", r.Expr))
		})
	}
}

func rules(t *testing.T) []rulefmt.Rule {
	groups, errs := rulefmt.ParseFile("../../../deploy/alerts.yml", false, model.UTF8Validation, parser.NewParser(parser.Options{}), slog.New(slog.DiscardHandler))
	require.Empty(t, errs)
	return groups.Groups[0].Rules
}

// TestAllDaemonsDown: their metrics are gone then, and nobody leads all the same.
func TestAllDaemonsDown(t *testing.T) {
	series := "load 5s\n"
	for _, instance := range []string{"a", "b", "c"} {
		series += fmt.Sprintf("  up{job=\"coordinatord\",instance=%q} 1x100 0x300\n  coordinatord_leading{job=\"coordinatord\",instance=%q} 1x100 stale\n", instance, instance)
	}
	for _, r := range rules(t) {
		if r.Alert == "CoordinatordNoLeader" {
			require.Equal(t, 1, fires(t, series, r.Expr))
			return
		}
	}
	require.Fail(t, "there is no such alarm")
}

// fires returns how many alerts an expression makes after half an hour.
func fires(t *testing.T, series, expr string) int {
	storage := promqltest.LoadedStorage(t, series)
	defer storage.Close()
	engine := promqltest.NewTestEngine(t, false, 0, promqltest.DefaultMaxSamplesPerQuery)
	q, err := engine.NewInstantQuery(t.Context(), storage, nil, expr, time.Unix(0, 0).Add(30*time.Minute))
	require.NoError(t, err)
	defer q.Close()
	v, err := q.Exec(t.Context()).Vector()
	require.NoError(t, err)
	return len(v)
}

// TestPrometheus: the configuration scrapes all daemons of the compose file.
func TestPrometheus(t *testing.T) {
	cfg, err := config.LoadFile("../../../deploy/prometheus.yml", false, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	scrapes, err := cfg.GetScrapeConfigs()
	require.NoError(t, err)
	require.Len(t, scrapes, 1)
	var targets []string
	for _, sd := range scrapes[0].ServiceDiscoveryConfigs {
		for _, g := range sd.(discovery.StaticConfig) {
			for _, target := range g.Targets {
				targets = append(targets, string(target[model.AddressLabel]))
			}
		}
	}
	p := loadCompose(t)
	for i, name := range daemons(p) {
		require.Equal(t, name+*p.Services[name].Environment["COORDINATORD_HTTP"], targets[i])
	}
	for _, v := range p.Services["prometheus"].Volumes {
		if v.Type == "bind" {
			_, err := os.Stat(v.Source)
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(v.Target, "/etc/prometheus/"))
		}
	}
}
