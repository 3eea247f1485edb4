package streams_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// inScope is the client of every member, unless a test sets another.
var inScope = image.Client{ID: "app-StreamThread-1-consumer", Host: "/host"}

func client(id string) field { return func(h *event.StreamsHeartbeat) { h.Client.ID = id } }

// record returns a copy of the application's record, or the first one for the factor 2.
func (w *world) record() *scale.App {
	if app := w.Leader.Image().App("g"); app != nil {
		return app.Clone()
	}
	return &scale.App{
		Name: "g", Factor: 1, Target: 2, ClientIDs: []string{"app"},
		Inputs:     []scale.Input{{Topic: "t", ID: image.TopicID{15: 1}, Partitions: 2}},
		Changelogs: []scale.Changelog{{Topic: "c", ID: image.TopicID{15: 2}, Partitions: 2}},
	}
}

// store applies a record in a phase, and reports whether it took effect.
func (w *world) store(app *scale.App, phase scale.Phase) bool {
	w.t.Helper()
	app.Phase = phase
	app.Changelogs[0].Ends = make([]int64, 2*app.Factor)
	next, err := w.Leader.Image().Apps().Successor(app, 0)
	require.NoError(w.t, err)
	return !w.Apply(&image.ScaledApp{Previous: app.Sequence, App: next}).Stale
}

func (w *world) enter(phases ...scale.Phase) {
	w.t.Helper()
	for _, phase := range phases {
		require.True(w.t, w.store(w.record(), phase), phase)
	}
}

func (w *world) status() scale.Group { return w.Leader.ScaleStatus("g") }

// finish takes a drained application to its target.
func (w *world) finish() {
	w.t.Helper()
	require.Empty(w.t, w.status().Undrained)
	w.enter(scale.Cut)
	w.topic("c", 2, 4)
	w.enter(scale.Copied, scale.Shown, scale.Open)
}

// listInputs adds the new inputs to the record.
func (w *world) listInputs() {
	w.t.Helper()
	app := w.record()
	app.Inputs = append(app.Inputs, w.status().Unlisted...)
	require.True(w.t, w.store(app, scale.Draining))
	w.enter(scale.Open)
}

// scaledWorld has an application with the factor 2, and no group.
func scaledWorld(t *testing.T) *world {
	t.Helper()
	w := newWorld(t)
	w.enter(scale.Draining)
	w.finish()
	return w
}

// offsets returns the stored offsets of t.
func (w *world) offsets() map[int32]int64 {
	all := map[int32]int64{}
	w.Leader.Image().OffsetsOf("t", image.TopicID{15: 1}, func(_ string, partition int32, offset int64) { all[partition] = offset })
	return all
}
