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
			d.withheld.Clear()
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

// followInputs gives the factor to the inputs that a new release of an application has added. The members wait until the daemons show it.
func (d *Driver) followInputs(ctx context.Context, app *scale.App) error {
	status, err := d.Loop.ScaleStatus(ctx, scale.Query{Name: app.Name})
	if err != nil || status.App != app {
		return err
	}
	d.withheld.Store(app.Name, status.Withheld)
	if len(status.Unlisted) == 0 {
		return nil
	}
	extended, cause := app.Clone(), zap.String("reason", "it has new inputs")
	extended.Inputs = append(extended.Inputs, status.Unlisted...)
	paused, err := d.enter(ctx, extended, scale.Draining, cause)
	if err != nil {
		d.withheld.Store(app.Name, "its new inputs cannot get the factor: "+err.Error())
		return err
	}
	d.show(ctx, paused)
	_, err = d.enter(ctx, paused, scale.Open, cause)
	return err
}

// Withheld returns [scale.Group.Withheld] as of a second ago. It does not block.
func (d *Driver) Withheld(app *scale.App) string {
	reason, ok := d.withheld.Load(app.Name)
	if !ok || app.Phase != scale.Open {
		return ""
	}
	return reason.(string)
}

// Abandoned reports whether no command has worked on an application for a [scale.Lease]. A new leader counts from its first call.
func (d *Driver) Abandoned(app string) bool {
	renewed, _ := d.renewed.LoadOrStore(app, time.Now())
	return time.Since(renewed.(time.Time)) >= scale.Lease
}
