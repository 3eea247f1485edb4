package main

import (
	"fmt"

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
	return lines + "rollback: " + limit + " ends with it, and with lanes disable\n"
}

func rateText(rate int32) string { return "the limit of " + plural(int(rate), "record") + " a second" }
