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
	censusTimeout = 2 * time.Second        // of one question
	censusPause   = 200 * time.Millisecond // between rounds of questions
	censusRemind  = 10 * time.Second       // how often the log says who has not answered
	censusLinger  = 2 * time.Second        // how long a node that disagrees with another one still answers
)

// Census asks the other initial voters, again and again, whether they are empty, until it is known whether this node may
// begin with them ([raftstore.Config.Found]).
func (s *Server) Census(ctx context.Context, f raftstore.Founding) (map[uint64]string, error) {
	s.Founding(f.Standing())
	var reminded time.Time
	answers := map[uint64]raftstore.Standing{}
	for {
		missing, err := s.askAll(ctx, f, answers)
		if err != nil {
			return nil, err
		}
		founders, decided, err := f.Decide(answers)
		if err != nil {
			// The others are to hear it from this node as well, before it ends.
			s.Logger.Error("this node ends", zap.Error(err))
			select {
			case <-ctx.Done():
			case <-time.After(censusLinger):
			}
			return nil, err
		}
		if decided {
			return founders, nil
		}
		if now := time.Now(); now.Sub(reminded) > censusRemind {
			reminded = now
			s.Logger.Info("first start: waiting until every other node of --cluster says that it is empty", zap.String("missing", strings.Join(missing, "; ")))
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(censusPause):
		}
	}
}

// askAll asks every other voter; earlier answers are replaced, since a directory may have been emptied meanwhile.
func (s *Server) askAll(ctx context.Context, f raftstore.Founding, answers map[uint64]raftstore.Standing) (missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, censusTimeout)
	defer cancel()
	clear(answers)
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
				answers[p.ID] = st
				return
			}
			missing = append(missing, fmt.Sprintf("node %d at %s: %v", p.ID, p.Addr, e))
			if refused, ok := errors.AsType[*peer.RefusedError](e); ok && !refused.Temporary() && err == nil {
				err = fmt.Errorf("this node cannot begin with node %d: %w", p.ID, e) // one sentence is enough
			}
		})
	}
	wg.Wait()
	return missing, err
}
