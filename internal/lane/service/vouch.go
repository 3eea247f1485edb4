package service

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// opVouch asks whether a [truncation.Claim] holds.
var opVouch = admin.Op[vouchRequest, vouchResponse]{Name: "lane-vouch", Place: admin.Leader}

type vouchRequest struct {
	Log      fetch.Log      `json:"log"`
	Epoch    int32          `json:"epoch"`
	AgeMs    int64          `json:"age_ms"` // clocks differ, so it is no time of day
	ClientID []byte         `json:"client_id"`
	Slots    keyrange.Range `json:"slots"`
	Offset   int64          `json:"offset"`
}

type vouchResponse struct {
	Vouched bool `json:"vouched,omitempty"`
}

// Vouches is the Vouches of a [truncation.Config].
func (svc *Service) Vouches(ctx context.Context, c *truncation.Claim) bool {
	req := vouchRequest{Log: c.Log, Epoch: c.Epoch, AgeMs: c.Age.Milliseconds(), ClientID: []byte(c.Reader.Client.ID), Slots: c.Reader.Slots, Offset: c.Offset}
	r, _ := opVouch.AtLeader(ctx, svc.cfg.Admin, req) // after an error nobody has vouched
	return r.Vouched
}

func (svc *Service) serveVouch(_ context.Context, req vouchRequest) (vouchResponse, error) {
	if req.Log.Topic == "" || req.Slots.Empty() {
		return vouchResponse{}, admin.ErrMalformed
	}
	var offsets map[string]int64
	svc.node.Loop().ReadImage(func(st *image.State) {
		offsets = st.LaneOffsets(string(req.ClientID), req.Log.Topic, req.Log.TopicID, req.Log.Partition, req.Slots)
	})
	return vouchResponse{svc.intact.vouch(&req, offsets)}, nil
}

// intactGroups has the last lookup of each split partition, if it found all of the group's positions in the log. The zero value is ready,
// and safe for concurrent use.
type intactGroups struct {
	mu      sync.Mutex
	lookups map[event.GroupPartition]intactLookup
	swept   time.Time
}

type intactLookup struct {
	epoch     int32     // of the partition's leader
	requested time.Time // see [watch.Bounds]
}

// note takes a lookup with its verdicts, and the bounds on which they rest.
func (g *intactGroups) note(b *event.Backlog, bounds *watch.Bounds) {
	if b.Code != image.None || !b.Split || len(b.Evidence) == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := time.Now(); now.Sub(g.swept) >= truncation.WithholdFor {
		maps.DeleteFunc(g.lookups, func(_ event.GroupPartition, l intactLookup) bool {
			return now.Sub(l.requested) >= truncation.WithholdFor
		})
		g.swept = now
	}
	for e := range b.Judged {
		if e.Truncated {
			delete(g.lookups, b.GroupPartition)
			return
		}
	}
	if g.lookups == nil {
		g.lookups = make(map[event.GroupPartition]intactLookup)
	}
	g.lookups[b.GroupPartition] = intactLookup{bounds.Epoch, bounds.Requested}
}

// vouch reports whether a reader skips no record of any group that it may belong to. offsets has their commits, by group. These count only
// after a lookup that is newer than the truncation: this daemon may not have seen that yet.
func (g *intactGroups) vouch(req *vouchRequest, offsets map[string]int64) bool {
	found := time.Now().Add(-time.Duration(req.AgeMs) * time.Millisecond)
	g.mu.Lock()
	defer g.mu.Unlock()
	for group, committed := range offsets {
		l, intact := g.lookups[event.GroupPartition{Group: group, Topic: req.Log.Topic, ID: req.Log.TopicID, Partition: req.Log.Partition}]
		if !intact || l.epoch < req.Epoch || l.requested.Before(found) || committed < req.Offset {
			return false
		}
	}
	return len(offsets) > 0
}
