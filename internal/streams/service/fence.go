package service

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// confirmFactorTimeout outlasts an election.
const confirmFactorTimeout = 3 * time.Second

// scaleFence is the part of a [fence.Knowledge] that is not replicated.
type scaleFence struct {
	newReplica atomic.Bool                // it has never caught up, and no scaling has waited for it
	witnessed  atomic.Pointer[scale.Apps] // those that were lost at the last check; nil: Kafka has not listed its topics yet
}

// Knowledge implements gateway.Scaling. The records are read last, so they are no older than the catch-up that has lifted a doubt.
func (svc *Service) Knowledge() fence.Knowledge {
	witnessed := svc.fence.witnessed.Load()
	k := fence.Knowledge{Blind: witnessed == nil || svc.fence.newReplica.Load()}
	if witnessed != nil {
		k.Witnessed = *witnessed
	}
	k.Apps, _ = svc.node.Loop().Apps()
	return k
}

// Current implements gateway.Scaling.
func (svc *Service) Current(ctx context.Context, app *scale.App) bool {
	ctx, cancel := context.WithTimeout(ctx, confirmFactorTimeout)
	defer cancel()
	status, err := svc.ScaleStatus(ctx, scale.Query{Name: app.Name})
	return err == nil && status.App != nil && status.App.Factor == app.Factor && slices.EqualFunc(status.App.Inputs, app.Inputs, scale.Input.Equal)
}

// Processed implements gateway.Scaling. A replica that lags has lower offsets, and purges less.
func (svc *Service) Processed(app *scale.App, in *scale.Input) []int64 {
	lowest := make([]int64, in.Partitions)
	svc.node.Loop().ReadImage(func(st *image.State) {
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
func (svc *Service) sealScaling(ctx context.Context, app string) error {
	if server, ok := svc.cfg.Gateway(); ok {
		server.ResetHeld(app)
	}
	return svc.node.Store().Materialise(ctx)
}

// CheckAccess implements scaling.Cluster.
func (svc *Service) CheckAccess(ctx context.Context, app *scale.App) error {
	for _, in := range app.Inputs {
		switch code := svc.cfg.Watch.Readable(ctx, fetch.Log{Topic: in.Topic, TopicID: in.ID}); code {
		case 0:
		case kerr.TopicAuthorizationFailed.Code:
			return scale.Refusef("the daemon's user needs READ on %s, to divide it among the tasks", in.Topic)
		default:
			return fmt.Errorf("the daemon cannot read %s: %w", in.Topic, kerr.ErrorForCode(code))
		}
	}
	witness := fence.Witness(app.Name, app.Target)
	hidden, err := svc.cfg.Directory.Hidden(ctx, witness)
	if hidden {
		return scale.Refusef("the daemon's user needs DESCRIBE on %s, to notice a restore of an older backup", witness)
	}
	return err
}

// settleNewReplica ends the doubt about a new replica once it has caught up durably.
func (svc *Service) settleNewReplica(ctx context.Context) {
	if !svc.fence.newReplica.Load() {
		return
	}
	for done, changed := svc.node.CaughtUp(); !done; done, changed = svc.node.CaughtUp() {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	if err := svc.node.Store().CaughtUp(ctx); err != nil {
		svc.cfg.Fail(err)
		return
	}
	svc.fence.newReplica.Store(false)
}
