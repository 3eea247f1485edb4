package service

import (
	"context"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// opVersions asks the receiver which versions of Kafka Streams it has seen in a group.
var opVersions = admin.Op[versionsRequest, versionsResponse]{Name: "scale-versions"}

type versionsRequest struct {
	Group string `json:"group"`
}

type versionsResponse struct {
	Versions []scale.Sighting `json:"streams_versions,omitempty"`
}

func (svc *Service) serveVersions(_ context.Context, req versionsRequest) (r versionsResponse, _ error) {
	if server, ok := svc.cfg.Gateway(); ok {
		r.Versions = server.StreamsVersions(req.Group)
	}
	return r, nil
}

// versions asks all daemons. It omits one that does not respond: a scaling is refused while a daemon is down, and v0.5.0 notes none.
func (svc *Service) versions(ctx context.Context, group string) []scale.Sighting {
	own, _ := svc.serveVersions(ctx, versionsRequest{group})
	if !svc.node.Clustered() {
		return own.Versions
	}
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	_, members := svc.node.Membership()
	seen := make([][]scale.Sighting, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		if m.ID != svc.node.ID() {
			requests.Go(func() {
				r, _ := opVersions.At(ctx, svc.node.ClientOf(m.ID), versionsRequest{group})
				seen[i] = r.Versions
			})
		}
	}
	requests.Wait()
	return append(slices.Concat(seen...), own.Versions...)
}
