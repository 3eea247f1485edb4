package scaling

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file keeps the record of a scaled application in step with its releases and its topics.

const (
	drainPoll = 100 * time.Millisecond
	// drainTimeout outlasts the default session of a dead instance and its transaction.
	drainTimeout = 2 * time.Minute
	// seekInterval lies between two questions whether an unused repartition topic is deleted.
	seekInterval = 5 * time.Second
)

func (d *Driver) followInputs(ctx context.Context, app *scale.App) error {
	status, err := d.statusAt(ctx, app, "")
	if err != nil {
		return err
	}
	// The traits come first, since a record of v0.5.0 takes each input that it lists for an old one.
	switch changed, err := d.admitRelease(ctx, &status); {
	case errors.Is(err, scale.ErrRefused): // a description that no record can hold must not keep new sources from their factor
	case err != nil:
		return err
	case changed:
		if status, err = d.Loop.ScaleStatus(ctx, scale.Query{Name: app.Name}); err != nil || !status.App.Scaled() || status.App.Phase != scale.Open {
			return err
		}
	}
	if len(status.Unlisted)+len(status.Changed) == 0 {
		d.withheld.Store(app.Name, status.Withheld)
		return d.tidy(ctx, &status)
	}
	reason := status.Withheld
	switch changed, err := d.revise(ctx, &status); {
	case err != nil && reason != "":
		d.withhold(app.Name, reason+"; "+err.Error())
		return err
	case err != nil:
		d.withhold(app.Name, "it cannot follow the growth of an input; "+err.Error())
		return err
	case changed:
		reason = ""
	case reason == "": // some tasks are being levelled
		d.withheld.Delete(app.Name)
		return d.tidy(ctx, &status)
	case status.Undrained != "":
		reason += "; it will go on by itself, but " + status.Undrained
	}
	d.withheld.Store(app.Name, reason)
	return nil
}

// withhold notes a reason that needs an operator, and logs it once.
func (d *Driver) withhold(app, reason string) {
	if old, _ := d.withheld.Swap(app, reason); old != reason {
		d.Logger.Warn("a scaled application gets no tasks", zap.String("group", app), zap.String("reason", reason))
	}
}

// statusAt returns the status of an application, with the offsets of an input, unless its record has changed.
func (d *Driver) statusAt(ctx context.Context, app *scale.App, input string) (scale.Status, error) {
	status, err := d.Loop.ScaleStatus(ctx, scale.Query{Name: app.Name, OffsetsOf: input})
	if err == nil && (status.App == nil || status.App.Sequence != app.Sequence) {
		err = scale.ErrStale
	}
	return status, err
}

// revise changes the inputs during a pause, so that the members wait until the daemons show them.
func (d *Driver) revise(ctx context.Context, status *scale.Status) (changed bool, err error) {
	app, cause := status.App, zap.String("reason", "its inputs have changed")
	next, err := d.revised(ctx, status)
	if err != nil || slices.EqualFunc(next.Inputs, app.Inputs, scale.Input.Equal) || status.Withheld != "" && status.Undrained != "" {
		return false, err
	}
	if err := d.fence(ctx, app, next, 0); err != nil {
		return false, err
	}
	paused, err := d.enter(ctx, app, scale.Draining, cause)
	if err != nil {
		return false, err
	}
	next, failure := d.reviseDrained(ctx, paused, cause)
	if failure == nil {
		paused = next
		d.show(ctx, paused)
	}
	if slices.ContainsFunc(paused.Inputs, scale.Input.Levelling) {
		d.Logger.Warn("some tasks of a scaled application wait", zap.String("group", app.Name), zap.String("reason", app.LevellingNote()))
	}
	_, err = d.enter(ctx, paused, scale.Open, cause)
	return true, errors.Join(failure, err)
}

// reviseDrained decides again once no task can commit.
func (d *Driver) reviseDrained(ctx context.Context, paused *scale.App, cause zap.Field) (*scale.App, error) {
	deadline := time.Now().Add(drainTimeout)
	status, err := d.statusAt(ctx, paused, "")
	for ; err == nil && status.Undrained != ""; status, err = d.statusAt(ctx, paused, "") {
		if time.Now().After(deadline) || !await.Sleep(ctx, drainPoll) {
			return nil, fmt.Errorf("%w: %s", scale.ErrWaiting, status.Undrained)
		}
	}
	if err != nil {
		return nil, err
	}
	next, err := d.revised(ctx, &status)
	if err == nil {
		err = d.fence(ctx, paused, next, paused.Sequence)
	}
	if err != nil {
		return nil, err
	}
	return next, d.store(ctx, paused, next, cause)
}

// fence has all daemons acknowledge a sequence, if one with the old record would give the tasks of the next one wrong records. It serves
// no new source and no recreated topic, so those need not wait for a daemon that is down.
func (d *Driver) fence(ctx context.Context, old, next *scale.App, sequence uint64) error {
	servedOtherwise := func(in scale.Input) bool {
		if before := old.Input(in.Topic); before != nil {
			return before.ID == in.ID && !before.Equal(in)
		}
		return old.ReadsWhole(in.Topic)
	}
	if slices.ContainsFunc(next.Inputs, servedOtherwise) && d.Cluster.Acknowledge(ctx, old.Name, sequence) != nil {
		return errors.New("the change needs every daemon: start or remove the one that coordinatord cluster members shows as down")
	}
	return nil
}

// tidy makes the changes that no member notices: it retires and drops inputs, ends a refusal, and narrows the prefixes of a record from v0.4.0.
func (d *Driver) tidy(ctx context.Context, status *scale.Status) error {
	app := status.App
	wanted := *app
	wanted.SparesDefaults = app.SparesDefaults || d.sparesDefaults(status, app)
	inputs := d.usedInputs(ctx, status)
	if status.Assigned || status.Internal != nil { // a streams group shows its windows by itself
		wanted.Refused, wanted.Releases.RefusedBy, wanted.Releases.RefusedIn = "", "", 0
	}
	changed := wanted.SparesDefaults != app.SparesDefaults || wanted.Refused != app.Refused || len(inputs) != len(app.Inputs)
	read := func(in scale.Input) bool { return slices.Contains(status.Inputs, in.Topic) }
	if status.Members > 0 && slices.ContainsFunc(inputs, read) {
		for i, in := range inputs {
			inputs[i].Retired = !read(in)
			changed = changed || inputs[i].Retired != in.Retired
		}
	}
	if !changed {
		return nil
	}
	next, err := wanted.WithInputs(inputs, time.Now().UnixMilli())
	if err != nil {
		return err
	}
	return d.store(ctx, app, next, zap.String("reason", "its members have changed"))
}

// usedInputs omits the unused inputs. A repartition topic stays until it is deleted, since a rollback of the release needs its factor.
// For that reason a source with a factor of its own stays too.
func (d *Driver) usedInputs(ctx context.Context, status *scale.Status) []scale.Input {
	last, sought := d.sought.Load(status.App.Name)
	due := !sought || time.Since(last.(time.Time)) >= seekInterval
	return slices.DeleteFunc(slices.Clone(status.App.Inputs), func(in scale.Input) bool {
		unused := status.Withheld == "" && slices.Contains(status.Unused, in.Topic)
		if !unused || !in.Repartition || !due {
			return unused && !in.Repartition && in.Factor(status.App.Factor) == status.App.Factor
		}
		d.sought.Store(status.App.Name, time.Now())
		gone, _ := d.Cluster.TopicGone(ctx, in.ID) // after an error it stays
		return gone
	})
}
