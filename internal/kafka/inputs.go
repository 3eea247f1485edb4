package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/coordinatord/coordinatord/internal/view"
)

// Reasons for which an input of a scaled application is stopped. It waits until the leader has changed the record.
var (
	errInputMissing   = errors.New("the topic is not known to exist")
	errInputRecreated = errors.New("the topic was deleted and created anew")
	errInputGrown     = errors.New("the topic has gained partitions")
)

const inputLookupTimeout = time.Second

// InputState returns nil if a scaled application can read the view of an input, according to the cached metadata. It waits only for
// a topic that is not cached.
func (d *Directory) InputState(ctx context.Context, v *view.View) error {
	t, ok := d.topics.named(v.Topic)
	if !ok {
		ctx, cancel := context.WithTimeout(ctx, inputLookupTimeout)
		defer cancel()
		_ = d.topics.fetch(ctx, []string{v.Topic}, nil) // after an error the topic stays unknown
		t, ok = d.topics.named(v.Topic)
	}
	switch {
	case !ok:
		return errInputMissing
	case t.id != v.TopicID:
		return errInputRecreated
	case t.partitions > v.Partitions:
		return errInputGrown
	}
	return nil
}
