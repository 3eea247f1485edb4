package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/raftstore"
)

// newReplicaFile is an empty file that exists until the replica of a new node has first caught up. No scaling has waited for that node.
const newReplicaFile = "catching-up"

// confirmFactorTimeout outlasts an election.
const confirmFactorTimeout = 3 * time.Second

// scaleFence is the part of a [fence.Knowledge] that is not replicated.
type scaleFence struct {
	newReplica atomic.Bool
	witnessed  atomic.Pointer[scale.Apps] // those that were lost at the last look; nil: Kafka has not listed its topics yet
}

// scopes implements gateway.Scaling.
type scopes struct{ p *process }

// Knowledge implements gateway.Scaling. The records are read last, so they are no older than the catch-up that has lifted a doubt.
func (s scopes) Knowledge() fence.Knowledge {
	witnessed := s.p.fence.witnessed.Load()
	k := fence.Knowledge{Blind: witnessed == nil || s.p.fence.newReplica.Load()}
	if witnessed != nil {
		k.Witnessed = *witnessed
	}
	k.Apps, _ = s.p.loop.Load().Apps()
	return k
}

// Current implements gateway.Scaling.
func (s scopes) Current(ctx context.Context, app *scale.App) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmFactorTimeout)
	defer cancel()
	status, err := scaleAdmin(s).ScaleStatus(ctx, scale.Query{Name: app.Name})
	return err == nil && status.App != nil && status.App.Factor == app.Factor
}

// Processed implements gateway.Scaling. A replica that lags has lower offsets, and purges less.
func (s scopes) Processed(app *scale.App, in *scale.Input) []int64 {
	lowest := make([]int64, in.Partitions)
	s.p.loop.Load().ReadImage(func(st *image.State) {
		group, now := st.Group(app.Name), st.App(app.Name)
		if group == nil || now == nil {
			return
		}
		at, ok := group.TopicIndex(in.Topic, in.ID)
		if !ok {
			return
		}
		for task := range in.Partitions * now.Factor {
			var offset int64
			if committed, ok := group.Topics[at].Get(task); ok {
				offset = max(committed.Offset, 0)
			}
			if partition := task % in.Partitions; partition == task || offset < lowest[partition] {
				lowest[partition] = offset
			}
		}
	})
	return lowest
}

// sealScaling precedes this daemon's acknowledgement of the record that it has applied. Afterwards no restart brings an older record
// back, and no response from before a pause is on its way.
func (p *process) sealScaling(ctx context.Context, app string) error {
	if server := p.server.Load(); server != nil {
		server.ResetHeld(app)
	}
	return p.store.Load().Materialise(ctx)
}

// divides reports whether a view or a scaled application divides a real partition by a rule.
func (p *process) divides() func(fetch.Log, fetch.Rule) bool {
	all := view.Image{Views: append(scopes{p}.Knowledge().Views(), p.views.Image().Views...)}
	return all.Divides()
}

// noteNewReplica runs before the store opens, which syncs the directory.
func (p *process) noteNewReplica() error {
	if !p.cfg.clustered() {
		return nil
	}
	path := filepath.Join(p.cfg.DataDir, newReplicaFile)
	if !raftstore.Used(p.cfg.DataDir) {
		if err := cmp.Or(os.MkdirAll(p.cfg.DataDir, 0o750), os.WriteFile(path, nil, 0o640)); err != nil {
			return fmt.Errorf("cannot create the data directory: %w", err)
		}
	}
	_, err := os.Stat(path)
	p.fence.newReplica.Store(!errors.Is(err, fs.ErrNotExist))
	return nil
}

// caughtUp reports whether the replica has all that was committed before the daemon's start. The channel is closed when that may change.
func (p *process) caughtUp() (bool, <-chan struct{}) {
	im, changed := p.nodes.Image()
	self, announced := im.Node(p.cfg.NodeID)
	return !p.cfg.clustered() || announced && self.Run == p.run, changed
}

// settleNewReplica ends the doubt about a new replica once it has caught up durably.
func (p *process) settleNewReplica() {
	if !p.fence.newReplica.Load() {
		return
	}
	for done, changed := p.caughtUp(); !done; done, changed = p.caughtUp() {
		select {
		case <-changed:
		case <-p.ctx.Done():
			return
		}
	}
	if p.store.Load().Materialise(p.ctx) != nil {
		return // the daemon is stopping
	}
	_ = os.Remove(filepath.Join(p.cfg.DataDir, newReplicaFile)) // if it stays, the next start waits for a leader once more
	p.fence.newReplica.Store(false)
}
