package daemon

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// told is which daemon's address clients are told for each broker id: what the cluster has committed, except where nobody
// leads who could commit anything else.
type told struct {
	directory *gateway.Directory // nil: this daemon is alone

	mu         sync.Mutex
	image      *nodes.Image
	leaderless time.Time       // since when no leader is known; zero: there is one
	silent     map[uint64]bool // nodes that did not answer since: this daemon stands in for them
}

// follow takes the newest committed image.
func (t *told) follow(im *nodes.Image) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.image = im
	t.tell()
}

// lead is told whether there is a leader.
func (t *told) lead(known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case known:
		t.leaderless = time.Time{}
		if t.silent != nil {
			t.silent = nil
			t.tell()
		}
	case t.leaderless.IsZero():
		t.leaderless = time.Now()
	}
}

// abandoned tells whether nobody has led for so long that this daemon helps itself.
func (t *told) abandoned() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.leaderless.IsZero() && time.Since(t.leaderless) >= leaderPatience
}

// standIn has clients told this daemon instead of those, unless there is a leader by now.
func (t *told) standIn(silent map[uint64]bool) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leaderless.IsZero() {
		return false
	}
	changed = len(silent) != len(t.silent)
	for id := range silent {
		changed = changed || !t.silent[id]
	}
	t.silent = silent
	t.tell()
	return changed
}

func (t *told) tell() {
	if t.directory == nil || t.image == nil {
		return
	}
	im, silent := t.image, t.silent
	t.directory.Advertise(kafka.Advertised{
		Address: func(id int32) (host string, port int32, ok bool) {
			n, ok := im.Advertiser(id)
			if !ok || silent[n.ID] {
				return "", 0, false
			}
			at, ok := n.Port(id)
			return n.Host, int32(at), ok
		},
		Reachable: im.Reachable,
	})
}

// What a daemon does while nobody leads.
const (
	probePause   = time.Second // between looks at who answers
	probeTimeout = time.Second // of one node's answer
)

// watchSilent stands in for the daemons that do not answer while nobody leads. Without a majority clients can go on to
// produce and fetch, but only through a daemon that is there.
func (p *process) watchSilent() {
	ticker := time.NewTicker(probePause)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-p.ctx.Done():
			return
		}
		if !p.told.abandoned() {
			continue
		}
		silent := p.silent()
		if p.told.standIn(silent) {
			ids := make([]uint64, 0, len(silent))
			for id := range silent {
				ids = append(ids, id)
			}
			p.log.Warn("no leader is known: clients are told this daemon for the brokers of those that do not answer", zap.Uint64s("nodes", ids))
		}
	}
}

// silent asks all other daemons at their ports for daemons whether they are there.
func (p *process) silent() map[uint64]bool {
	ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
	defer cancel()
	im, _ := p.nodes.Image()
	var mu sync.Mutex
	var wg sync.WaitGroup
	silent := map[uint64]bool{}
	for i := range im.Nodes {
		id := im.Nodes[i].ID
		if id == p.cfg.NodeID {
			continue
		}
		wg.Go(func() {
			if p.clientOf(id).Reachable(ctx) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			silent[id] = true
		})
	}
	wg.Wait()
	return silent
}
