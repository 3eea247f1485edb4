package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
)

// backupPause compares the pause of a scaling with its backup, and without.
func (state streamsState) backupPause(ctx context.Context, e *env) error {
	var pauses [2]float64
	for side, flags := range [][]string{nil, {"--no-backup"}} {
		err := e.withState(ctx, fmt.Sprint("streams-scale-backup-", side), state, scaleEntries, func(d *viewDaemon, s streamsSpec, app *streamsApp) (err error) {
			if _, err := app.add(1, 0); err != nil {
				return err
			}
			lab.Pause(ctx, streamsHeartbeat) // the backlog is processed
			watching := app.ask("watch")
			if _, err := d.scale(ctx, s, flags...); errors.Join(watching, err) != nil {
				return errors.Join(watching, err)
			}
			pauses[side], err = app.resumed(scaleFactor)
			return err
		})
		if err != nil {
			return err
		}
	}
	ratio := pauses[0] / pauses[1]
	e.table.add(row{
		what: state.label() + ": pause with a million entries and a backup, against --no-backup, s", ours: fmt.Sprintf("%.3g", pauses[0]), theirs: fmt.Sprintf("%.3g", pauses[1]),
		ratio: fmt.Sprintf("%.2f", ratio), target: "<= 1.25 x", holds: verdictIf(ratio <= 1.25),
	})
	return nil
}

// undoSpeed compares the time of each form of streams undo with that of the scaling before it. The application is stopped for both.
func (state streamsState) undoSpeed(ctx context.Context, e *env) error {
	for side, form := range []string{"streams undo", "streams undo --rewind"} {
		var scaling, undoing time.Duration
		err := e.withState(ctx, fmt.Sprint("streams-undo-", side), state, scaleEntries, func(d *viewDaemon, s streamsSpec, _ *streamsApp) error {
			began := time.Now()
			if _, err := d.scale(ctx, s); err != nil {
				return err
			}
			scaling = time.Since(began)
			_, err := d.command(ctx, "streams", "undo", s.id, "--to", e.kafka, fmt.Sprint("--rewind=", side == 1))
			undoing = time.Since(began) - scaling
			return err
		})
		if err != nil {
			return err
		}
		ratio := undoing.Seconds() / scaling.Seconds()
		e.table.add(row{
			what: form + ": a million entries at factor 8, against their scaling, s", ours: fmt.Sprintf("%.3g", undoing.Seconds()), theirs: fmt.Sprintf("%.3g", scaling.Seconds()),
			ratio: fmt.Sprintf("%.2f", ratio), target: "<= 2 x", holds: verdictIf(ratio <= 2),
		})
	}
	return nil
}
