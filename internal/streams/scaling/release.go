package scaling

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file stores what the releases of a scaled application add. [scale.App.Judge] has the rules.

// admitRelease stores the traits of a release that may run, and reports whether the record has changed.
func (d *Driver) admitRelease(ctx context.Context, status *scale.Status) (bool, error) {
	app := status.App
	if status.Release == nil || !d.Cluster.StoresReleases() {
		return false, nil
	}
	wanted := *app
	wanted.Releases = app.Admit(*status.Release)
	if wanted.Releases.Equal(app.Releases) {
		return false, nil
	}
	if status.Release.Classic && app.Releases.Checked == nil && wanted.Releases.Checked != nil {
		wanted.Releases = wanted.Releases.Checking(d.existingStores(ctx, status))
	}
	return true, d.storeReleases(ctx, app, &wanted)
}

// existingStores returns the traits of the changelogs that a classic application has got under v0.5.0. It creates them again after a reset.
func (d *Driver) existingStores(ctx context.Context, status *scale.Status) (traits scale.Traits) {
	app := status.App
	topics, _ := d.Cluster.InternalTopics(ctx, status) // without the right to list them, the later ones count as new after a reset
	var changelogs []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(topics, app.InternalTopics())))) {
		if store := (scale.Trait{Kind: scale.Stores, Name: name}); app.HasChangelogName(name) && !app.Releases.Unchecked.Covers(store) {
			traits, changelogs = traits.With(store), append(changelogs, name)
		}
	}
	for _, name := range d.Cluster.Windowed(ctx, changelogs) {
		traits = traits.With(scale.Trait{Kind: scale.Windows, Name: name})
	}
	return traits
}

func (d *Driver) storeReleases(ctx context.Context, app, wanted *scale.App) error {
	next, err := scale.Apps{app}.Successor(wanted, time.Now().UnixMilli())
	if err == nil {
		err = d.store(ctx, app, next, zap.String("reason", "its release has changed"))
	}
	if err == nil && next.Releases.Unchecked.Beyond(app.Releases.Unchecked) != nil {
		d.Logger.Warn("a release of a scaled application runs unchecked", zap.String("group", app.Name), zap.String("reason", next.UncheckedNote()))
	}
	return err
}

// admitChangelog answers [scale.Change.Creates].
func (d *Driver) admitChangelog(ctx context.Context, status *scale.Status, c *scale.Change) error {
	app := status.App
	// Nothing shows which tasks get the windows, so any repartition topic may lie before them.
	repartitions := func(topic string) bool { return scale.IsRepartitionTopic(c.Name, topic) }
	if app.LacksWindows(c.Windows) && slices.ContainsFunc(status.Inputs, repartitions) && slices.ContainsFunc(status.Inputs, app.Multiplies) {
		return d.withholdWindows(ctx, status, c)
	}
	var added scale.Traits
	if app.IsNewChangelog(c.Creates) {
		added = added.With(scale.Trait{Kind: scale.Stores, Name: c.Creates})
	}
	if app.LacksWindows(c.Windows) { // a later release may put a repartition topic before them
		added = added.With(scale.Trait{Kind: scale.Windows, Name: c.Windows})
	}
	if added = added.Beyond(app.Releases.Checked).Beyond(app.Releases.Unchecked); added == nil || !d.mayStoreReleases(app) {
		return nil
	}
	wanted := *app
	wanted.Releases.Unchecked, wanted.Releases.Described = app.Releases.Unchecked.With(added...), false
	return d.storeReleases(ctx, app, &wanted)
}

// mayStoreReleases is false while the record belongs to a command.
func (d *Driver) mayStoreReleases(app *scale.App) bool {
	return app.Phase == scale.Open && d.Cluster.StoresReleases()
}

// withholdWindows returns [scale.ErrWaiting] once it is certain that the assignment of the client that has asked will be refused.
func (d *Driver) withholdWindows(ctx context.Context, status *scale.Status, c *scale.Change) error {
	app, leader := status.App, status.Assigning
	reason := app.WaitsFor(scale.Traits{{Kind: scale.Windows, Name: c.Windows}})
	if !d.mayStoreReleases(app) {
		return scale.Refusef("%s", reason)
	}
	_, asking := scale.RoleOf(c.Client)
	if _, leading := scale.RoleOf(leader.ClientID); leader.Member != "" && leading == asking { // otherwise its generation is over
		wanted := *app
		wanted.Refused, wanted.Releases.RefusedBy, wanted.Releases.RefusedIn = c.Windows, leader.Member, leader.Generation
		if err := d.storeReleases(ctx, app, &wanted); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %s", scale.ErrWaiting, reason)
}
