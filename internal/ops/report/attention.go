package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

// Attention implements httpapi.Source. It describes no group, and reads no log.
func (rep *Reporter) Attention(ctx context.Context) (httpapi.Attention, error) {
	parked, err := rep.ParkedGroups(ctx)
	if err != nil {
		return httpapi.Attention{}, err
	}
	lanes, err := rep.node.Loop().ListLanes(ctx)
	if err != nil {
		return httpapi.Attention{}, unavailable(err)
	}
	refused, err := rep.node.Loop().RefusedTasks(ctx)
	if err != nil {
		return httpapi.Attention{}, unavailable(err)
	}
	withLanes := make(map[string]*event.LaneDescription)
	for i := range lanes {
		if d := &lanes[i]; d.Mode.Enabled() || attention.BlockedReturn(d.Findings) != "" { // lanes that are off may still be uneven
			withLanes[d.Group] = d
		}
	}
	unlisted := make(map[string]bool) // a scaling that was lost, or a refused client, may have no group
	for name := range refused {
		unlisted[name] = true
	}
	for _, app := range rep.parts.Streams.Knowledge().Witnessed {
		unlisted[app.Name] = true
	}
	withheld := rep.withheldSkips()
	survey := &rep.lastLag().Survey
	a := httpapi.Attention{GroupsByState: make(map[string]int)}
	err = rep.EachGroup(ctx, func(s httpapi.GroupSummary) {
		delete(unlisted, s.Group)
		g := attentionOf(&s, refused)
		if s.Home != httpapi.HomeKafka {
			a.GroupsByState[s.State]++
			g.Stalls = slices.Concat(survey.Stalls[s.Group], survey.Doubts[s.Group])
			g.Waiting = cmp.Or(g.Waiting, rep.parts.Homes.StuckReturn(s.Group))
			g.Unguarded = rep.parts.Homes.Unguarded(s.Group)
			g.ParkedKeys, g.Unskipped = parked.Keys[s.Group], withheldText(withheld[s.Group])
			if d := withLanes[s.Group]; d != nil {
				g.Findings, g.LaneLimits = d.Findings, d.Limits
			}
			if cause := rep.parts.Homes.Mirror().Failure(s.Group); cause != nil {
				g.MirrorStopped = "its offsets have not reached Kafka for over a minute: " + cause.Error()
			}
		}
		a.Add(&g)
	})
	if err != nil {
		return httpapi.Attention{}, err
	}
	for name := range unlisted {
		a.Add(new(attentionOf(&httpapi.GroupSummary{Group: name, Scaling: rep.parts.Streams.Describe(name)}, refused)))
	}
	a.Sort()
	a.Unknown = unknownStalls(survey, rep.cfg.LagInterval > 0, rep.cfg.Directory().Err())
	return a, nil
}

func attentionOf(s *httpapi.GroupSummary, refused map[string]string) attention.Group {
	g := attention.Group{Name: s.Group, Empty: s.State == "Empty", Paused: s.Scaling != nil && s.Scaling.Paused, Refused: refused[s.Group]}
	if s.Pause != nil {
		g.Pause = s.Pause.Text()
	}
	switch s.Phase {
	case httpapi.PhaseBothSides:
		g.BothSides = s.Reason
	case httpapi.PhaseWaiting:
		g.Waiting = s.Reason
	case httpapi.PhaseMirrorStopped:
		g.MirrorStopped = s.Reason + "; groups export or groups import makes the sides equal"
	}
	switch {
	case s.Scaling != nil && s.Scaling.Stopped:
		g.TasksWithheld = s.Scaling.Note
	case s.State == "NotReady" && s.Home != httpapi.HomeKafka && !g.Paused:
		g.TasksWithheld = "the topics of its topology are missing, or do not fit it"
	}
	return g
}

func unknownStalls(s *lag.Survey, measures bool, kafka error) (reasons []string) {
	switch {
	case kafka != nil:
		return []string{"stalls and stopped mirrors are not known while Kafka does not answer: " + kafka.Error()}
	case !measures:
		return []string{"stalls are not known, because the leader's --lag-interval is 0"}
	case s.Began.IsZero():
		return []string{"stalls are not known until the leader has measured the lag"}
	}
	if s.Early > 0 {
		reasons = append(reasons, "the leader has watched for less than a minute, too short to judge "+attention.Count(s.Early, "group")+" with waiting records")
	}
	if s.Blind > 0 {
		reasons = append(reasons, fmt.Sprintf("stalls of %s are not known: %v", attention.Count(s.Blind, "group"), s.Err))
	}
	return reasons
}
