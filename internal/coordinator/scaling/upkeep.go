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
	_, err := d.enter(ctx, app, scale.Open, zap.String("reason", "its command has gone"))
	return err
}

// Abandoned reports whether no command has worked on an application for a [scale.Lease]. A new leader counts from its first call.
func (d *Driver) Abandoned(app string) bool {
	renewed, _ := d.renewed.LoadOrStore(app, time.Now())
	return time.Since(renewed.(time.Time)) >= scale.Lease
}
