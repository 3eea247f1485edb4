package scaling

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const upkeepInterval = time.Second

// Run makes the changes that need no command while this daemon leads, until ctx ends.
func (d *Driver) Run(ctx context.Context) {
	for await.Sleep(ctx, upkeepInterval) {
		if !d.Cluster.Leads() {
			d.renewed.Clear()
			continue
		}
		apps, _ := d.Loop.Apps()
		for _, app := range apps {
			if err := d.keep(ctx, app); err != nil {
				d.Logger.Debug("cannot change the scaling of an application; will retry", zap.String("group", app.Name), zap.Error(err))
			}
		}
	}
}

func (d *Driver) keep(ctx context.Context, app *scale.App) error {
	if app.Phase == scale.Open || app.Phase.AwaitsCommand() || !d.Abandoned(app.Name) {
		return nil
	}
	if app.Phase == scale.Shown {
		d.show(ctx, app)
	}
	wanted := app.Clone()
	wanted.Phase = scale.Open
	return d.advance(ctx, app, wanted, "its command has gone")
}

func (d *Driver) advance(ctx context.Context, app, wanted *scale.App, reason string) error {
	next, err := scale.Apps{app}.Successor(wanted, time.Now().UnixMilli())
	if err != nil {
		return err
	}
	return d.store(ctx, app, next, zap.String("reason", reason))
}

// Abandoned reports whether no command has worked on an application for a [scale.Lease]. A new leader counts from its first call.
func (d *Driver) Abandoned(app string) bool {
	renewed, _ := d.renewed.LoadOrStore(app, time.Now())
	return time.Since(renewed.(time.Time)) >= scale.Lease
}
