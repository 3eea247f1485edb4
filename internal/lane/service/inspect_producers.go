package service

import (
	"context"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// maxProducerChecks bounds the topics whose producers one check looks for.
const maxProducerChecks = 100

// checkProducers predicts how producers with a member's client id will fare, for the clients that are not shown lanes yet.
func (svc *Service) checkProducers(ctx context.Context, holdings []event.Holding) (findings []lane.Finding, unseen []string) {
	tables, _ := svc.node.Loop().LaneTables()
	narrow := !svc.cfg.Group.Lanes.AllRequests
	var surveys []*event.Survey
	for i := range holdings {
		h := &holdings[i]
		c := svc.cfg.Group.Lanes.Client(h.Client)
		switch at := slices.IndexFunc(surveys, func(s *event.Survey) bool { return s.Topic == h.Topic }); {
		case tables.ByID(h.ID).CountOf(c) > 0:
		case at < 0 && len(surveys) < maxProducerChecks:
			surveys = append(surveys, &event.Survey{Topic: h.Topic, ID: h.ID, Clients: []lane.Client{c}, Narrow: narrow})
		case at >= 0 && !slices.Contains(surveys[at].Clients, c):
			surveys[at].Clients = append(surveys[at].Clients, c)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, formatTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, s := range surveys {
		all.Go(func() { svc.Survey(ctx, s) })
	}
	all.Wait()
	for _, s := range surveys {
		if len(s.Producers) > 0 {
			findings = append(findings, lane.SharedWithProducer(lane.Withheld, s.Producers[0], s.Topic, "members with that id will hold whole partitions only"))
		} else if i := slices.IndexFunc(s.Activity, lane.Activity.MayCombine); i >= 0 {
			unseen = append(unseen, lane.SharedWithProducer(lane.Warning, s.Clients[i], s.Topic,
				"if one client both consumes and produces, its records will keep their order by key, but not by partition").Text)
		}
	}
	return findings, unseen
}
