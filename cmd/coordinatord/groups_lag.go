package main

import (
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// recordsText is the cell LAG-RECORDS: "~" marks an estimate, "?" a failed measurement, and it is empty if nothing was measured.
func recordsText(l *httpapi.RecordLag) string {
	switch {
	case l.LagError != "":
		return "?"
	case l.LagRecords == nil:
		return ""
	}
	return estimateMark(l) + strconv.FormatInt(*l.LagRecords, 10)
}

// ageText is the cell LAG-TIME, with the marks of [recordsText].
func ageText(l *httpapi.RecordLag) string {
	switch {
	case l.LagError == "" && l.LagRecords == nil:
		return ""
	case l.LagSeconds == nil:
		return "?"
	}
	age, unit := time.Duration(*l.LagSeconds*float64(time.Second)), time.Second
	if age < time.Minute {
		unit = 100 * time.Millisecond
	}
	return estimateMark(l) + age.Round(unit).String()
}

func estimateMark(l *httpapi.RecordLag) string {
	if l.LagEstimated {
		return "~"
	}
	return ""
}

// lagText is the lag of a whole group: in records and time, or in offsets if it has no measurement.
func lagText(g *httpapi.Group) string {
	l := &g.RecordLag
	switch {
	case l.LagError != "":
		return "unknown: " + l.LagError
	case hasNoPosition(g):
		return "unknown: the group has no commit"
	case l.LagRecords == nil:
		return offsetLagText(g)
	}
	text := estimateMark(l) + plural(int(*l.LagRecords), "record")
	if *l.LagRecords > 0 && l.LagSeconds != nil {
		text += ", the oldest " + ageText(l) + " old"
	}
	if l.LagEstimated {
		text += " (estimated)"
	}
	return text
}

func hasNoPosition(g *httpapi.Group) bool {
	return g.LagRecords == nil && g.Lag == 0 && len(g.Offsets) == 0
}

func offsetLagText(g *httpapi.Group) string {
	if g.LagPartial {
		return plural(int(g.Lag), "offset") + " (at least: some log end offsets are unknown)"
	}
	return plural(int(g.Lag), "offset")
}
