package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// maxStaleProducers bounds the producers of a request or a response, so that it fits into a frame of the peer port.
const maxStaleProducers = 512

var opStaleProducers = admin.Op[staleProducersRequest, staleProducersResponse]{Name: "stale-producers", Place: admin.EarlyReceiver, Bounded: true}

type staleProducersRequest struct {
	ID [16]byte `json:"id"` // of a dead-letter topic
	// Reconnect has the producers whose connections the daemon is to close.
	Reconnect []SurveyClient `json:"reconnect,omitempty"`
}

type staleProducersResponse struct {
	Producers []staleProducer `json:"producers,omitempty"`
}

// staleProducer is a [lane.StaleProducer].
type staleProducer struct {
	Client     SurveyClient  `json:"client"`
	Count      int32         `json:"count,omitempty"`
	For        time.Duration `json:"for"`
	Reconnects bool          `json:"reconnects,omitempty"`
}

// refreshProducers returns [event.Survey.StaleProducers]. It first has the connections of those closed that then read Metadata, at all
// daemons: a producer may have got its copy from one, and be connected to another.
func (svc *Service) refreshProducers(ctx context.Context, id [16]byte) (stale []lane.StaleProducer) {
	req := staleProducersRequest{ID: id}
	found := svc.staleProducersAtAll(ctx, req)
	for _, p := range found {
		if p.Reconnects && len(req.Reconnect) < maxStaleProducers {
			req.Reconnect = append(req.Reconnect, p.Client)
		}
	}
	if req.Reconnect != nil {
		found = svc.staleProducersAtAll(ctx, req)
	}
	for _, p := range found {
		stale = append(stale, lane.StaleProducer{Client: p.Client.Client(), Count: p.Count, For: p.For})
	}
	return stale
}

func (svc *Service) staleProducersAtAll(ctx context.Context, req staleProducersRequest) []staleProducer {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	others := admin.AtAll(svc.node.Peers(), func(c *admin.Client) []staleProducer {
		resp, _ := opStaleProducers.At(ctx, c, req) // the producers of a daemon that is gone have had to read Metadata elsewhere
		return resp.Producers
	})
	own, _ := svc.serveStaleProducers(ctx, req) // it cannot fail
	return slices.Concat(append(others(), own.Producers)...)
}

func (svc *Service) serveStaleProducers(_ context.Context, req staleProducersRequest) (resp staleProducersResponse, _ error) {
	server, serves := svc.cfg.Gateway()
	if !serves {
		return resp, nil
	}
	var reconnect []lane.Client
	for _, c := range req.Reconnect {
		reconnect = append(reconnect, c.Client())
	}
	stale := server.StaleProducers(req.ID, reconnect)
	slices.SortFunc(stale, func(a, b lane.StaleProducer) int { return cmp.Compare(b.For, a.For) })
	for _, p := range stale[:min(len(stale), maxStaleProducers)] {
		resp.Producers = append(resp.Producers, staleProducer{SurveyClient{[]byte(p.ID), p.Host}, p.Count, p.For, p.Reconnects})
	}
	return resp, nil
}
