package main

import (
	"context"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// rateLines says how much of its rate limit a group uses, and that Kafka has no such limit.
func rateLines(g *httpapi.Group) string {
	l := g.Lanes
	if l.MaxRate == 0 || l.Mode == lane.Off.String() {
		return ""
	}
	limit := rateText(l.MaxRate)
	if g.Home == httpapi.HomeKafka {
		return "rate: " + limit + " does not hold while the group is on Kafka\n"
	}
	lines := ""
	if l.Rate != nil {
		lines = fmt.Sprintf("rate: %.0f of at most %d records a second\n", min(l.Rate.Served, float64(l.MaxRate)), l.MaxRate)
	}
	return lines + "note: " + limit + " ends with a rollback, and with lanes disable\n"
}

// warnOfRate adds to the report of an export that the group's limit stays behind. A user who may not see the limit can still export.
func (c *laneClient) warnOfRate(ctx context.Context, report *migrate.Copied) {
	g, err := c.status(ctx, report.Group)
	if err != nil || g.MaxRate == 0 || g.Mode == lane.Off.String() {
		return
	}
	if report.Warning != "" {
		report.Warning += "; "
	}
	report.Warning += rateText(g.MaxRate) + " does not hold on Kafka"
}

func rateText(rate int32) string { return "the limit of " + plural(int(rate), "record") + " a second" }
