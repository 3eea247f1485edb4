package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// confirmFactorTimeout outlasts an election.
const confirmFactorTimeout = 3 * time.Second

// scaleFence is the part of a [fence.Knowledge] that is not replicated.
type scaleFence struct {
	newReplica atomic.Bool                // it has never caught up, and no scaling has waited for it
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
	return err == nil && status.App != nil && status.App.Factor == app.Factor && slices.EqualFunc(status.App.Inputs, app.Inputs, scale.Input.Equal)
}

// Processed implements gateway.Scaling. A replica that lags has lower offsets, and purges less.
func (s scopes) Processed(app *scale.App, in *scale.Input) []int64 {
	lowest := make([]int64, in.Partitions)
	s.p.loop.Load().ReadImage(func(st *image.State) {
		group, now := st.Group(app.Name), st.App(app.Name)
		if group == nil || now == nil {
			return
		}
		offsets := group.PlainOffsets(in.Topic, in.ID)
		if offsets == nil {
			return
		}
		for task := range in.Tasks(now.Factor) {
			var offset int64
			if committed, ok := offsets.Get(task); ok {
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

// allViews returns the named views and those of scaled applications. Their names and ids may repeat.
func (p *process) allViews() *view.Image {
	return &view.Image{Views: append(scopes{p}.Knowledge().Views(), p.views.Image().Views...)}
}

// CheckAccess implements scaling.Cluster.
func (s scaler) CheckAccess(ctx context.Context, app *scale.App) error {
	for _, in := range app.Inputs {
		switch code := s.p.watch.Readable(ctx, fetch.Log{Topic: in.Topic, TopicID: in.ID}); code {
		case 0:
		case kerr.TopicAuthorizationFailed.Code:
			return scale.Refusef("the daemon's user needs READ on %s, to divide it among the tasks", in.Topic)
		default:
			return fmt.Errorf("the daemon cannot read %s: %w", in.Topic, kerr.ErrorForCode(code))
		}
	}
	witness := fence.Witness(app.Name, app.Target)
	hidden, err := s.p.directory.Hidden(ctx, witness)
	if hidden {
		return scale.Refusef("the daemon's user needs DESCRIBE on %s, to notice a restore of an older backup", witness)
	}
	return err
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
	if err := p.store.Load().CaughtUp(p.ctx); err != nil {
		p.fail(err)
		return
	}
	p.fence.newReplica.Store(false)
}
