package registry

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/replicated"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Log is the part of raftstore.Store that the registry needs.
type Log interface {
	Propose(ref raftstore.Ref, cmd []byte) error
	Members() []raftstore.Member
}

// Config configures a [Registry].
type Config struct {
	NodeID uint64

	// Publish is called with every new image, in the order of the log; it must not block.
	Publish func(im *view.Image)
	// Pass forwards a change to [Registry.Decide] on the leader. nil: this daemon runs alone.
	Pass func(ctx context.Context, c Change) error
	// Unread proposes a change of a view, unless groups with members read it; then the error wraps [view.ErrRead].
	Unread func(v *view.View, propose func() error) error
	// Has requests the sequence number of another daemon's newest image.
	Has func(ctx context.Context, m raftstore.Member) (uint64, error)
	// Fatal ends the process; see raftstore.Config.
	Fatal  func(err error)
	Logger *zap.Logger
}

// Registry is one node's replica of the views.
type Registry struct {
	cfg   Config
	image *replicated.Value[view.Image]
	log   Log
}

var kind = replicated.Kind[view.Image]{
	Name: "the views", Key: view.CopyKey, Is: view.IsRecord, Append: view.Append, Decode: view.Decode,
	Follows: (*view.Image).Follows, PassOn: view.ConcernsGroups,
}

// New returns a registry without views.
func New(cfg Config) *Registry {
	return &Registry{cfg: cfg, image: replicated.New(kind, func(_, im *view.Image) { cfg.Publish(im) }, cfg.Fatal)}
}

// Handler returns a log handler that applies the records of views, and passes all others to rest.
func (r *Registry) Handler(rest raftstore.Handler) raftstore.Handler { return r.image.Handler(rest) }

// Start gives the registry its log, once that is open. Nothing can be changed before.
func (r *Registry) Start(log Log) {
	r.log = log
	r.image.Start(log)
}

// Image returns the newest committed image that this node has. It is never nil, and must not be changed.
func (r *Registry) Image() *view.Image { return r.image.Now() }

// Create makes a view, gives it an id, and returns once every reachable daemon has it.
func (r *Registry) Create(ctx context.Context, v view.View) error {
	v.ID = newID()
	return r.pass(ctx, Change{Create: &v})
}

// Delete removes a view, and returns once every reachable daemon has applied the deletion.
func (r *Registry) Delete(ctx context.Context, name string) error {
	c := Change{Delete: name}
	if v := r.Image().Named(name); v != nil {
		c.ID = v.ID
	}
	return r.pass(ctx, c)
}

func (r *Registry) pass(ctx context.Context, c Change) error {
	if r.cfg.Pass == nil {
		return r.Decide(ctx, c)
	}
	return r.cfg.Pass(ctx, c)
}

// newID returns a random id as Kafka gives them to topics: a UUID whose text does not begin with a dash, which tools would mistake for an
// option.
func newID() (id [16]byte) {
	for {
		_, _ = rand.Read(id[:])
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
		if id[0]>>2 != 62 {
			return id
		}
	}
}

// Change is a request to the leader: one of Create, Amend, Update and Delete.
type Change struct {
	Create *view.View `json:"create,omitempty"`
	Amend  *Amendment `json:"amend,omitempty"`
	Update *view.View `json:"update,omitempty"` // with its new id
	Starts []int64    `json:"starts,omitempty"` // with Update: the log start offsets of the topic's partitions
	Delete string     `json:"delete,omitempty"` // a name
	ID     [16]byte   `json:"id"`               // the id of the view to change or delete; zero: delete any view of that name
}

// Decide makes a change on the leader. It is idempotent, so a change with an unknown outcome can be repeated.
func (r *Registry) Decide(ctx context.Context, c Change) error {
	within := func(propose func() error) error { return propose() }
	if c.Update != nil {
		within = func(propose func() error) error {
			return r.cfg.Unread(&view.View{Name: c.Update.Name, ID: c.ID}, propose)
		}
	}
	var grown *view.View
	err := r.image.ChangeWithin(ctx, func(im *view.Image) (*view.Image, error) {
		grown = nil
		next, err := r.next(im, &c)
		if err != nil || next == im {
			return next, err
		}
		if next.Grown != nil {
			grown = next.Named(next.Grown.Name)
		}
		return next, nil
	}, within)
	if errors.Is(err, raftstore.ErrNotLeader) {
		return view.ErrNoLeader
	}
	if err != nil {
		return err
	}
	if grown != nil {
		r.cfg.Logger.Warn("a view has grown with its topic: "+view.GrowthCost, zap.String("view", grown.Name), zap.String("topic", grown.Topic),
			zap.Int32("partitions", grown.Size()), zap.String("layout", grown.Layout()))
	}
	r.awaitReplicas(ctx)
	return nil
}

// next returns the image after a change, or im if there is nothing to do.
func (r *Registry) next(im *view.Image, c *Change) (*view.Image, error) {
	switch {
	case c.Create != nil:
		return r.create(im, c.Create)
	case c.Amend != nil:
		return amend(im, c.ID, c.Amend)
	case c.Update != nil:
		return update(im, c)
	}
	switch v := im.Named(c.Delete); {
	case v != nil && (c.ID == v.ID || c.ID == [16]byte{}):
		return im.Without(c.Delete), nil
	case c.ID != [16]byte{}:
		return im, nil // already deleted
	}
	return nil, fmt.Errorf("%w: %s", view.ErrUnknown, c.Delete)
}

func (r *Registry) create(im *view.Image, v *view.View) (*view.Image, error) {
	if existing := im.Named(v.Name); existing != nil && existing.ID == v.ID {
		return im, nil
	}
	if err := im.Admits(v); err != nil {
		return nil, err
	}
	return im.With(*v), nil
}
