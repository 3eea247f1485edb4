package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
)

const (
	// refusalsTimeout bounds the wait for other daemons, so that one that hangs does not hold up the list of views.
	refusalsTimeout = 2 * time.Second
	// maxRefusals bounds the refusals that one daemon reports, so that they fit into a frame of the peer port.
	maxRefusals = 1000
)

// Describe returns the views for operators, with the batches that any daemon has refused. The log must be open.
func (svc *Service) Describe() []httpapi.View {
	views := svc.viewStates()
	if len(views) == 0 {
		return views
	}
	refusals, image := svc.clusterRefusals(), svc.Registry.Image()
	for i := range views {
		if v := image.Named(views[i].View); v != nil {
			addRefusals(&views[i], v, refusals)
		}
	}
	return views
}

func addRefusals(out *httpapi.View, v *view.View, refusals []cache.Refusal) {
	for _, r := range refusals {
		if !showsLog(v, &r) {
			continue
		}
		out.RefusedBatches = append(out.RefusedBatches, httpapi.RefusedBatch{Partition: r.Partition, Offset: r.Offset, Reason: r.Reason})
		if out.Serves {
			out.Warnings = append(out.Warnings, fmt.Sprintf("consumers stop at offset %d of partition %d of its topic, where a batch cannot be split: %s", r.Offset, r.Partition, r.Reason))
		}
	}
}

func showsLog(v *view.View, r *cache.Refusal) bool {
	return r.Topic == v.Topic && r.TopicID == v.TopicID && r.Partition < v.RealPartitions()
}

// ownRefusals returns the batches that this daemon's cache has refused, of the topics that have a view now.
func (svc *Service) ownRefusals() []cache.Refusal {
	if !svc.node.HasGateway() { // the cache is opened before the server
		return nil
	}
	views := svc.allViews().Views
	refusals := slices.DeleteFunc(svc.cfg.Cache.Refusals(), func(r cache.Refusal) bool {
		return !slices.ContainsFunc(views, func(v view.View) bool { return showsLog(&v, &r) })
	})
	return refusals[:min(len(refusals), maxRefusals)]
}

// clusterRefusals returns the refusals of all daemons that respond, by partition and offset: only the daemon that has read a batch
// knows of it.
func (svc *Service) clusterRefusals() []cache.Refusal {
	all := [][]cache.Refusal{svc.ownRefusals()}
	if svc.node.Clustered() {
		ctx, cancel := context.WithTimeout(svc.node.Context(), refusalsTimeout)
		defer cancel()
		members := svc.node.Store().Members()
		all = append(all, make([][]cache.Refusal, len(members))...)
		var requests sync.WaitGroup
		for i, m := range members {
			if m.ID != svc.node.ID() {
				requests.Go(func() {
					r, _ := opRefusals.At(ctx, svc.node.ClientOf(m.ID), admin.None{}) // a daemon that does not respond has none
					all[i+1] = r.Refusals
				})
			}
		}
		requests.Wait()
	}
	refusals := slices.Concat(all...)
	compare := func(a, b cache.Refusal) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), slices.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	}
	slices.SortStableFunc(refusals, compare)
	return slices.CompactFunc(refusals, func(a, b cache.Refusal) bool { return compare(a, b) == 0 })
}
