// Package scaling is the leader's part in scaling a Kafka Streams application in place. It checks and stores the command's changes, waits
// for the daemons, and reopens an application whose command has gone.
package scaling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Loop is the part of coordinator.Loop that a [Driver] uses.
type Loop interface {
	Apps() (scale.Apps, <-chan struct{})
	ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error)
	CheckScale(ctx context.Context, next *scale.App) error
	Replicate(ctx context.Context, records []image.Record) []error
}

// Cluster is the daemons and Kafka, as a [Driver] needs them.
type Cluster interface {
	// Leads reports whether this daemon is the leader. It does not block.
	Leads() bool
	// StoresReleases reports whether every daemon can store [scale.App.Releases]. It does not block.
	StoresReleases() bool
	// Acknowledge has every daemon apply and store an application's record up to a sequence, within a few seconds. With the sequence 0 they
	// only respond. The error names those that did not.
	Acknowledge(ctx context.Context, app string, sequence uint64) error
	// Claim returns why the daemon cannot keep a group for good. Unless check is set, a stopped group takes up its newer offsets on Kafka.
	Claim(ctx context.Context, group string, check bool) error
	// CheckAccess returns why the daemon's own user could not serve an application.
	CheckAccess(ctx context.Context, app *scale.App) error
	// TopicGone reports whether Kafka has deleted a topic.
	TopicGone(ctx context.Context, id [16]byte) (bool, error)
	// InternalTopics lists an application's changelogs and repartition topics in Kafka. For a classic group it may list too many.
	InternalTopics(ctx context.Context, status *scale.Status) ([]string, error)
	// Windowed returns those of some changelogs that have the settings of windows, or whose settings the daemon cannot read.
	Windowed(ctx context.Context, changelogs []string) []string
	// Starts asks every daemon about the input [scale.Query.OffsetsOf].
	Starts(ctx context.Context, q scale.Query) (scale.Starts, error)
}

// Driver is safe for concurrent use. It holds no lock during a change: the image's compare-and-set decides between two.
type Driver struct {
	Loop    Loop
	Cluster Cluster
	Logger  *zap.Logger

	renewed  sync.Map // by application: the time.Time of its command's last sign of life in this term
	withheld sync.Map // by application: why it gets no tasks
	sought   sync.Map // by application: the time.Time at which Kafka was last asked for its unused repartition topics
	tended   sync.Map // the applications whose upkeep is running
}

// Change makes a change for a user. See package scale for the errors.
func (d *Driver) Change(ctx context.Context, c *scale.Change, user string) error {
	status, err := d.Loop.ScaleStatus(ctx, scale.Query{Name: c.Name})
	if err != nil {
		return err
	}
	if c.Creates != "" || c.Windows != "" {
		return d.admitChangelog(ctx, &status, c)
	}
	if status.App != nil && !c.Check {
		d.renewed.Store(c.Name, time.Now())
	}
	if c.Renew {
		return nil
	}
	apps, _ := d.Loop.Apps()
	if apps.Named(c.Name) != status.App {
		return scale.ErrStale
	}
	wanted := c.App
	wanted.SparesDefaults = d.sparesDefaults(&status, &wanted)
	inheritReleases(&wanted, cmp.Or(status.App, new(scale.App)))
	next, err := apps.Successor(&wanted, time.Now().UnixMilli())
	if err != nil {
		return err
	}
	if c.Undo && next.Phase == scale.Draining {
		err = d.admitUndo(ctx, &status, next)
	} else {
		err = d.admit(ctx, &status, next, c.Check)
	}
	if err != nil || c.Check {
		return err
	}
	if next.Phase == scale.None && status.App.Scaled() {
		return d.remove(ctx, status.App, zap.String("by", user))
	}
	if err := d.store(ctx, status.App, next, zap.String("by", user)); err != nil {
		return err
	}
	if next.Phase == scale.Copying { // the gateways must hide the changelogs' new partitions
		return d.Cluster.Acknowledge(ctx, next.Name, next.Sequence)
	}
	return nil
}

// inheritReleases takes from the stored record what a command does not know of, or must not change.
func inheritReleases(wanted, old *scale.App) {
	if wanted.Releases.Checked == nil {
		wanted.Releases = old.Releases
	}
	wanted.AcceptsLate = wanted.AcceptsLate || old.AcceptsLate
	wanted.Refused, wanted.Releases.RefusedBy, wanted.Releases.RefusedIn = old.Refused, old.Releases.RefusedBy, old.Releases.RefusedIn
}

// sparesDefaults decides on [scale.App.SparesDefaults]. Only the members show whether prefixes that are in use can be narrowed.
func (d *Driver) sparesDefaults(status *scale.Status, wanted *scale.App) bool {
	old := status.App
	if old.Paused() || old != nil && len(status.ClientIDs) == 0 && len(old.ClientIDs) > 0 && len(wanted.ClientIDs) > 0 {
		return old.SparesDefaults
	}
	return wanted.CanSpareDefaults(status.ClientIDs)
}

// admit returns why the groups or the daemons forbid a record, now or for good.
func (d *Driver) admit(ctx context.Context, status *scale.Status, next *scale.App, check bool) error {
	switch old := status.App; {
	case next.Phase == scale.None:
		return d.admitRemoval(ctx, status)
	case next.Phase.Leased():
		return d.admitAttempt(ctx, old, next, check)
	case next.Phase == scale.Cut && old.Phase == scale.Draining:
		return d.admitCutover(ctx, status, next)
	case next.Phase == scale.Undoing:
		return d.admitUndo(ctx, status, next)
	case old.Phase == scale.Shown:
		d.show(ctx, old)
	}
	return nil
}

func (d *Driver) needAll(ctx context.Context, app string) error {
	if err := d.Cluster.Acknowledge(ctx, app, 0); err != nil {
		return scale.Refusef("the change needs every daemon: %v", err)
	}
	return nil
}

func (d *Driver) admitAttempt(ctx context.Context, old, next *scale.App, check bool) error {
	if err := d.needAll(ctx, next.Name); err != nil {
		return err
	}
	if err := d.Cluster.CheckAccess(ctx, next); err != nil {
		return err
	}
	if old == nil {
		if err := d.Cluster.Claim(ctx, next.Name, check); err != nil {
			return err
		}
	}
	return d.Loop.CheckScale(ctx, next)
}

func (d *Driver) admitCutover(ctx context.Context, status *scale.Status, next *scale.App) error {
	if status.Undrained != "" {
		return fmt.Errorf("%w: %s", scale.ErrWaiting, status.Undrained)
	}
	// A daemon that lacks the phase Draining could serve a whole partition to its first task after the switch.
	if err := d.Cluster.Acknowledge(ctx, next.Name, status.App.Sequence); err != nil {
		return fmt.Errorf("%w: %w", scale.ErrWaiting, err)
	}
	return d.Loop.CheckScale(ctx, next)
}

// admitUndo checks both steps of an undo: the pause, and the phase Undoing. Before the second, every daemon must know of the first, or it
// would go on dividing the application's partitions.
func (d *Driver) admitUndo(ctx context.Context, status *scale.Status, next *scale.App) error {
	switch old := status.App; {
	case old == nil:
		return scale.Refusef("the application is not scaled")
	case status.Members > 0:
		return scale.Refusef("the application runs: stop all its instances first")
	case next.Phase == scale.Undoing:
		return d.Cluster.Acknowledge(ctx, old.Name, old.Sequence)
	case next.Target != old.Target || !slices.EqualFunc(next.Inputs, old.Inputs, scale.Input.Equal):
		return scale.Refusef("an undo begins with the record as it is")
	}
	return d.needAll(ctx, next.Name)
}

func (d *Driver) admitRemoval(ctx context.Context, status *scale.Status) error {
	app := status.App
	if status.Members > 0 && (app.Scaled() || app.Phase >= scale.Cut) {
		return scale.Refusef("the application runs: stop all its instances first")
	}
	if err := d.needAll(ctx, app.Name); err != nil {
		return err
	}
	if !app.Phase.AwaitsCommand() {
		return nil
	}
	for _, c := range app.Changelogs {
		switch gone, err := d.Cluster.TopicGone(ctx, c.ID); {
		case err != nil:
			return fmt.Errorf("cannot look up %s: %w", c.Topic, err)
		case !gone:
			return scale.Refusef("the state in %s is half moved: finish the scaling, or reset the application", c.Topic)
		}
	}
	return nil
}

// remove forgets a scaled application. As before a cutover, every daemon must first know it as paused: one that missed the removal would go
// on dividing its partitions.
func (d *Driver) remove(ctx context.Context, app *scale.App, cause zap.Field) (err error) {
	if !app.Paused() || app.Phase == scale.Shown {
		if app, err = d.enter(ctx, app, scale.Draining, cause); err != nil {
			return err
		}
	}
	if err = d.Cluster.Acknowledge(ctx, app.Name, app.Sequence); err == nil {
		_, err = d.enter(ctx, app, scale.None, cause)
	}
	return err
}

// enter stores a record in another phase, and returns it.
func (d *Driver) enter(ctx context.Context, app *scale.App, phase scale.Phase, cause zap.Field) (*scale.App, error) {
	wanted := *app
	wanted.Phase = phase
	next, err := scale.Apps{app}.Successor(&wanted, time.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	return next, d.store(ctx, app, next, cause)
}

// show waits for the daemons to serve the new factor. The application need not wait for one that fails: it serves no input until it does.
func (d *Driver) show(ctx context.Context, app *scale.App) {
	if err := d.Cluster.Acknowledge(ctx, app.Name, app.Sequence); err != nil {
		d.Logger.Warn("a scaled application goes on without all daemons", zap.String("group", app.Name), zap.Error(err))
	}
}

// store replaces old, which may be nil.
func (d *Driver) store(ctx context.Context, old, next *scale.App, cause zap.Field) error {
	record := &image.ScaledApp{App: next}
	if old != nil {
		record.Previous = old.Sequence
	}
	d.renewed.Store(next.Name, time.Now())
	if err := errors.Join(d.Loop.Replicate(ctx, []image.Record{record})...); err != nil {
		return err
	}
	if next.Phase == scale.None {
		d.renewed.Delete(next.Name)
		d.withheld.Delete(next.Name)
		d.sought.Delete(next.Name)
	}
	d.Logger.Info("the scaling of an application has changed", zap.String("group", next.Name), zap.Stringer("phase", next.Phase),
		zap.Int32("factor", next.Factor), zap.Int32("target", next.Target), zap.Bool("levelling", slices.ContainsFunc(next.Inputs, scale.Input.Levelling)), cause)
	return nil
}
