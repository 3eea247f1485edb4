package scaling

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	upkeepInterval = time.Second
	// upkeepBackoff follows a failure, whose cause may last, and may have taken a list of all topics to find.
	upkeepBackoff = 4 * time.Second
)

// Run makes the changes that need no command while this daemon leads, until ctx ends.
func (d *Driver) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for await.Sleep(ctx, upkeepInterval) {
		if !d.Cluster.Leads() {
			d.renewed.Clear()
			d.withheld.Clear()
			continue
		}
		apps, _ := d.Loop.Apps()
		for _, app := range apps {
			if _, busy := d.tended.LoadOrStore(app.Name, true); !busy {
				running.Go(func() { d.tend(ctx, app) }) // one application's wait for its members delays no other
			}
		}
	}
}

func (d *Driver) tend(ctx context.Context, app *scale.App) {
	defer d.tended.Delete(app.Name)
	if err := d.keep(ctx, app); err != nil {
		d.Logger.Debug("cannot change the scaling of an application; will retry", zap.String("group", app.Name), zap.Error(err))
		await.Sleep(ctx, upkeepBackoff)
	}
}

func (d *Driver) keep(ctx context.Context, app *scale.App) error {
	if app.Phase == scale.Open && app.Scaled() {
		return d.followInputs(ctx, app)
	}
	if app.Phase == scale.Open || app.Phase.AwaitsCommand() || !d.Abandoned(app.Name) {
		return nil
	}
	if app.Phase == scale.Shown {
		d.show(ctx, app)
	}
	_, err := d.enter(ctx, app, scale.Open, zap.String("reason", "its command has gone"))
	return err
}

// Withheld says why an application gets no tasks, and what helps, as of a few seconds ago. It does not block.
func (d *Driver) Withheld(app *scale.App) string {
	if reason, ok := d.withheld.Load(app.Name); ok && app.Phase == scale.Open {
		return reason.(string)
	}
	return ""
}

// Abandoned reports whether no command has worked on an application for a [scale.Lease]. A new leader counts from its first call.
func (d *Driver) Abandoned(app string) bool {
	renewed, _ := d.renewed.LoadOrStore(app, time.Now())
	return time.Since(renewed.(time.Time)) >= scale.Lease
}
