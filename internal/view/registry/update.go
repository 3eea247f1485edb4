package registry

import (
	"context"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/view"
)

// Amendment changes a view that keeps its id and its numbers, also while it is read.
type Amendment struct {
	Name string `json:"name"`
	// Starts has an entry for each partition of the topic: the log start of those that the view does not show yet.
	Starts []int64 `json:"starts"`
	Listed *bool   `json:"listed,omitempty"` // nil: unchanged
}

// Update changes a view to v, and returns once every reachable daemon has the change. starts has the log start of each partition of the
// topic.
//
// If v has the view's id, the view takes v's settings and grows as by [Registry.Grow]. If v has no id, the view gets a new one: it is
// renumbered, or, with starts nil, bound to a recreated topic.
func (r *Registry) Update(ctx context.Context, v view.View, starts []int64) error {
	before := r.Image().Named(v.Name)
	if before == nil {
		return fmt.Errorf("%w: %s", view.ErrUnknown, v.Name)
	}
	if v.ID == ([16]byte{}) {
		v.ID = newID()
		return r.pass(ctx, Change{Update: &v, Starts: starts, ID: before.ID})
	}
	a := &Amendment{Name: v.Name, Starts: starts}
	if v.Listed != before.Listed {
		a.Listed = &v.Listed
	}
	// An amendment without effect goes to the leader too, which waits for daemons that lack an earlier growth.
	return r.pass(ctx, Change{Amend: a, ID: v.ID})
}

// Grow makes a view show len(starts) partitions of its topic, unless it already does; see [Amendment.Starts]. All daemons may call it
// concurrently.
func (r *Registry) Grow(ctx context.Context, v *view.View, starts []int64) error {
	return r.pass(ctx, Change{Amend: &Amendment{Name: v.Name, Starts: starts}, ID: v.ID})
}

func amend(im *view.Image, id [16]byte, a *Amendment) (*view.Image, error) {
	before := im.Named(a.Name)
	switch {
	case before == nil:
		return nil, fmt.Errorf("%w: %s", view.ErrUnknown, a.Name)
	case before.ID != id:
		return nil, changedError(a.Name)
	}
	v, err := before.Grow(int32(len(a.Starts)))
	if err != nil {
		return nil, err
	}
	if a.Listed != nil {
		v.Listed = *a.Listed
	}
	grown := v.Size() > before.Size()
	if !grown && v.Listed == before.Listed {
		return im, nil
	}
	next := im.With(v)
	if grown {
		next.Grown = &view.Grown{Name: v.Name, Starts: a.Starts[before.RealPartitions():]}
	}
	return next, nil
}

// update gives a view a new id and the numbers of a new view. Groups keep their offsets if the topic has grown, but not if it was
// recreated.
func update(im *view.Image, c *Change) (*view.Image, error) {
	v, before := c.Update, im.Named(c.Update.Name)
	switch {
	case before == nil:
		return nil, fmt.Errorf("%w: %s", view.ErrUnknown, v.Name)
	case before.ID == v.ID, before.TopicID == v.TopicID && before.Partitions == v.Partitions:
		return im, nil // the update was already made, or has no effect
	case before.ID != c.ID:
		return nil, changedError(v.Name)
	}
	if err := v.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", view.ErrInvalid, err)
	}
	next := im.With(*v)
	next.Update = &view.Update{Name: v.Name, ID: before.ID, Partitions: before.Partitions}
	// Without topic ids, only a lower partition count shows that the topic was recreated.
	if before.TopicID != v.TopicID || v.TopicID == [16]byte{} && v.Partitions < before.RealPartitions() {
		return next, nil
	}
	switch {
	case v.Partitions < before.RealPartitions():
		return nil, changedError(v.Name)
	case len(c.Starts) != int(v.Partitions):
		return nil, fmt.Errorf("%w: the log start offsets of the %d partitions of %s are missing", view.ErrInvalid, v.Partitions, v.Topic)
	}
	next.Update.Starts, next.Update.Growths = c.Starts, before.Growths
	return next, nil
}

func changedError(name string) error {
	return fmt.Errorf("%w: %s was changed concurrently", view.ErrInvalid, name)
}
