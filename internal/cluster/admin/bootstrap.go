package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	bootstrapTimeout     = 2 * time.Second        // for one round of requests
	bootstrapPause       = 200 * time.Millisecond // between rounds
	bootstrapLogInterval = 10 * time.Second       // how often the nodes that have not responded are logged
	bootstrapLinger      = 2 * time.Second        // how long a node whose --cluster differs keeps responding before it exits
)

// Bootstrap polls the other initial voters until it is known whether this node may bootstrap the cluster with them
// ([raftstore.Config.Found]).
func (s *Server) Bootstrap(ctx context.Context, f raftstore.Founding) (map[uint64]string, error) {
	s.Founding(f.Standing())
	var remindedAt time.Time
	responses := map[uint64]raftstore.Standing{}
	for {
		missing, err := s.pollVoters(ctx, f, responses)
		if err != nil {
			return nil, err
		}
		founders, decided, err := f.Decide(responses)
		if err != nil {
			// The other nodes should see the mismatch too, before this one exits.
			s.Logger.Error("cannot bootstrap the cluster, exiting", zap.Error(err))
			select {
			case <-ctx.Done():
			case <-time.After(bootstrapLinger):
			}
			return nil, err
		}
		if decided {
			return founders, nil
		}
		if now := time.Now(); now.Sub(remindedAt) > bootstrapLogInterval {
			remindedAt = now
			s.Logger.Info("first start: waiting until every other node of --cluster says that it is empty", zap.String("missing", strings.Join(missing, "; ")))
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(bootstrapPause):
		}
	}
}

// pollVoters requests the status of every other voter. Earlier responses are dropped, since a directory may have been emptied meanwhile.
func (s *Server) pollVoters(ctx context.Context, f raftstore.Founding, responses map[uint64]raftstore.Standing) (missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, bootstrapTimeout)
	defer cancel()
	clear(responses)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, p := range f.Peers {
		if p.ID == f.NodeID {
			continue
		}
		wg.Go(func() {
			st, e := (&Client{Dial: s.Dial, Addr: p.Addr, ID: p.ID}).Standing(ctx)
			mu.Lock()
			defer mu.Unlock()
			if e == nil {
				responses[p.ID] = st
				return
			}
			missing = append(missing, fmt.Sprintf("node %d at %s: %v", p.ID, p.Addr, e))
			if refused, ok := errors.AsType[*peer.RefusedError](e); ok && !refused.Temporary() && err == nil {
				err = fmt.Errorf("cannot bootstrap the cluster with node %d: %w", p.ID, e) // the first error is enough
			}
		})
	}
	wg.Wait()
	return missing, err
}
