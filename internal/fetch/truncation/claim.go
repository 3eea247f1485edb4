package truncation

import (
	"context"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
)

// claimPause is the least time between two claims for one reader. The coordinator looks at a log once a second.
const claimPause = 500 * time.Millisecond

// Claim says that a reader's offset is one of the present log, although the lost log had it too. That holds for a lane's next owner, which
// begins at its predecessor's commit and so never goes back.
type Claim struct {
	Log    fetch.Log
	Epoch  int32         // the leader epoch under which the truncation was found
	Age    time.Duration // since it was found
	Reader Reader
	Offset int64
}

// startClaim asks the coordinator in the background, and admits the reader if it vouches. The caller holds the lock, and need not set Age.
func (g *Guard) startClaim(t *truncation, c Claim) {
	if _, claimed := t.claimed[c.Reader]; claimed || g.cfg.Vouches == nil || g.ctx.Err() != nil || len(t.returned)+len(t.claimed) >= maxReturned {
		return
	}
	c.Reader.Client.ID = strings.Clone(c.Reader.Client.ID) // it may point into a request
	c.Age = time.Since(t.foundAt)
	t.claimed[c.Reader] = struct{}{}
	g.running.Go(func() {
		vouched := g.ask(&c)
		if !vouched {
			await.Sleep(g.ctx, claimPause)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(t.claimed, c.Reader)
		if vouched {
			t.returned[c.Reader] = struct{}{}
		}
	})
}

func (g *Guard) ask(c *Claim) bool {
	ctx, cancel := context.WithTimeout(g.ctx, checkTimeout)
	defer cancel()
	return g.cfg.Vouches(ctx, c)
}
