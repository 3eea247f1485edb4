package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/raftstore"
)

// cluster is a log that three registries apply; entries reach node 1, which leads, at once, and the others when they are delivered.
type cluster struct {
	nodes   []*Registry
	applied []raftstore.Handler
	held    [][]raftstore.Batch // by node
	index   uint64
	silent  map[uint64]bool // nodes that do not answer
	seen    []uint64        // published by node 1
	reader  error           // of whoever reads the view that is updated
}

func (c *cluster) Propose(ref raftstore.Ref, cmd []byte) error {
	c.index++
	for i := range c.nodes {
		b := raftstore.Batch{Index: c.index, Commands: [][]byte{slices.Clone(cmd)}}
		if i == 0 {
			b.Refs = []raftstore.Ref{ref}
			c.applied[0].Apply(b)
			continue
		}
		c.held[i] = append(c.held[i], b)
	}
	return nil
}

func (c *cluster) deliver(i int) {
	for _, b := range c.held[i] {
		c.applied[i].Apply(b)
	}
	c.held[i] = nil
}

func (c *cluster) Members() (out []raftstore.Member) {
	for i := range c.nodes {
		id := uint64(i + 1)
		out = append(out, raftstore.Member{ID: id, Alive: !c.silent[id]})
	}
	return out
}

// owner is the owner of the groups, who has none.
type owner struct{}

func (owner) Apply(raftstore.Batch)                                   {}
func (owner) Failed([]raftstore.Ref, error, bool)                     {}
func (owner) Collect() (uint64, []raftstore.Change)                   { return 0, nil }
func (owner) Lead(uint64)                                             {}
func (owner) Resign(uint64)                                           {}
func (owner) Load(uint64, func() ([]byte, []byte, bool, error)) error { return nil }

func newCluster() *cluster {
	c := &cluster{held: make([][]raftstore.Batch, 3), silent: map[uint64]bool{}}
	for i := range 3 {
		r := New(Config{
			NodeID: uint64(i + 1), Logger: zap.NewNop(),
			Publish: func(im *view.Image) {
				if i == 0 {
					c.seen = append(c.seen, im.Sequence)
				}
			},
			Pass: func(ctx context.Context, change Change) error { return c.nodes[0].Decide(ctx, change) },
			Unread: func(_ *view.View, propose func() error) error {
				if c.reader != nil {
					return c.reader
				}
				return propose()
			},
			Has: func(_ context.Context, m raftstore.Member) (uint64, error) {
				if c.silent[m.ID] {
					return 0, errors.New("no answer")
				}
				return c.nodes[m.ID-1].Image().Sequence, nil
			},
		})
		c.nodes = append(c.nodes, r)
		c.applied = append(c.applied, r.Handler(owner{}))
		r.Start(c)
	}
	c.applied[0].Lead(1)
	return c
}

func orders(name string) view.View {
	return view.View{Name: name, Topic: "orders", TopicID: [16]byte{1}, Partitions: 3, Factor: 8}
}

func TestAChangeReturnsWhenEveryDaemonKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		done := make(chan error, 1)
		start := func(f func() error) {
			go func() { done <- f() }()
			synctest.Wait()
		}
		pending := func() {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			select {
			case err := <-done:
				t.Fatal("it is done before all know", err)
			default:
			}
		}
		// The third one asks the first one, and the second one is the last to know.
		start(func() error { return c.nodes[2].Create(t.Context(), orders("orders.x8")) })
		pending()
		c.deliver(2)
		pending()
		c.deliver(1)
		require.NoError(t, <-done)
		for _, r := range c.nodes {
			v := r.Image().Named("orders.x8")
			require.Equal(t, int32(24), v.Size())
			require.NotZero(t, v.ID)
		}

		// One that does not answer is not waited for; one that answers and stays behind only for a while.
		c.silent[2] = true
		start(func() error { return c.nodes[0].Delete(t.Context(), "orders.x8") })
		c.deliver(2)
		require.NoError(t, <-done)
		c.silent[2] = false
		began := time.Now()
		start(func() error { return c.nodes[0].Create(t.Context(), orders("orders.x9")) })
		require.NoError(t, <-done)
		require.Equal(t, replicaTimeout, time.Since(began))
		require.Equal(t, []uint64{1, 2, 3}, c.seen)
	})
}

// Views grow by themselves, so an update often finds its work done on one daemon, and not yet on another.
func TestAnUpdateWithoutEffectReturnsWhenEveryDaemonKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		c.silent[2], c.silent[3] = true, true
		r := c.nodes[0]
		require.NoError(t, r.Create(t.Context(), orders("v")))
		require.NoError(t, r.Grow(t.Context(), r.Image().Named("v"), make([]int64, 4)))
		c.silent[2] = false

		done := make(chan error, 1)
		go func() { done <- r.Update(t.Context(), *r.Image().Named("v"), make([]int64, 4)) }()
		synctest.Wait()
		require.Empty(t, done, "node 2 lacks the growth")
		c.deliver(1)
		require.NoError(t, <-done)
		require.Equal(t, uint64(2), r.Image().Sequence)
	})
}

func TestChangesThatCannotBe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		c.silent[2], c.silent[3] = true, true
		r := c.nodes[0]
		require.NoError(t, r.Create(t.Context(), orders("orders.x8")))
		ofView := orders("v")
		ofView.Topic = "orders.x8"
		large := orders("v")
		large.Factor = 100_000
		for _, tt := range []struct {
			v    view.View
			is   error
			says string
		}{
			{orders("orders.x8"), view.ErrExists, "a view of this name exists already: orders.x8 shows orders"},
			{ofView, view.ErrInvalid, "invalid view: orders.x8 is a view itself"},
			{large, view.ErrInvalid, "invalid view: 3 partitions times 100000 are 300000, and a view has at most 10000"},
		} {
			err := r.Create(t.Context(), tt.v)
			require.ErrorIs(t, err, tt.is)
			require.EqualError(t, err, tt.says)
		}
		require.EqualError(t, r.Delete(t.Context(), "orders"), "there is no view of this name: orders")
		require.NoError(t, r.Delete(t.Context(), "orders.x8"))
		require.Equal(t, uint64(2), r.Image().Sequence)

		for i := range view.MaxViews {
			require.NoError(t, r.Create(t.Context(), orders(fmt.Sprint("v", i))))
		}
		require.ErrorIs(t, r.Create(t.Context(), orders("v")), view.ErrInvalid)

		c.applied[0].Resign(0)
		require.ErrorIs(t, r.Create(t.Context(), orders("w")), view.ErrNoLeader)
	})
}

// An update binds a view to what its topic is now; groups take their offsets along only if it is the same topic.
func TestUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		c.silent[2], c.silent[3] = true, true
		r := c.nodes[0]
		require.NoError(t, r.Create(t.Context(), orders("v")))
		first := r.Image().Named("v").ID
		require.NoError(t, r.Update(t.Context(), orders("v"), nil), "the topic is as it was")
		require.Equal(t, first, r.Image().Named("v").ID)

		grown := orders("v")
		grown.Partitions = 4
		c.reader = fmt.Errorf("%w: g", view.ErrRead)
		require.ErrorIs(t, r.Update(t.Context(), grown, []int64{0, 0, 0, 5}), view.ErrRead)
		require.Equal(t, uint64(1), r.Image().Sequence)
		c.reader = nil
		require.ErrorContains(t, r.Update(t.Context(), grown, []int64{0}), "the log start offsets of the 4 partitions of orders are missing")
		require.NoError(t, r.Update(t.Context(), grown, []int64{0, 0, 0, 5}))
		second := *r.Image().Named("v")
		require.NotEqual(t, first, second.ID)
		require.Equal(t, int32(32), second.Size())
		require.Equal(t, &view.Update{Name: "v", ID: first, Partitions: 3, Starts: []int64{0, 0, 0, 5}}, r.Image().Update)

		late := grown
		late.ID, late.Partitions = [16]byte{9}, 5
		require.ErrorContains(t, r.Decide(t.Context(), Change{Update: &late, ID: first, Starts: make([]int64, 5)}), "changed concurrently")
		require.NoError(t, r.Decide(t.Context(), Change{Update: &second, ID: first}), "it has been made")

		anew := orders("v")
		anew.TopicID = [16]byte{2}
		require.NoError(t, r.Update(t.Context(), anew, []int64{0, 0, 0}))
		require.Equal(t, &view.Update{Name: "v", ID: second.ID, Partitions: 4}, r.Image().Update)
		large := anew
		large.Partitions = 9999
		require.ErrorIs(t, r.Update(t.Context(), large, make([]int64, 9999)), view.ErrInvalid)
		require.ErrorIs(t, r.Update(t.Context(), orders("w"), nil), view.ErrUnknown)
		require.NoError(t, r.Create(t.Context(), orders("w")))
		require.Nil(t, r.Image().Update, "that was another change")
	})
}

// A change whose outcome was not known comes again, and has been made once.
func TestChangesMayComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		c.silent[2], c.silent[3] = true, true
		r := c.nodes[0]
		v := orders("orders.x8")
		v.ID = [16]byte{9}
		for range 2 {
			require.NoError(t, r.Decide(t.Context(), Change{Create: &v}))
		}
		require.Equal(t, uint64(1), r.Image().Sequence)
		for range 2 {
			require.NoError(t, r.Decide(t.Context(), Change{Delete: v.Name, ID: v.ID}))
		}
		other := v
		other.ID = [16]byte{8}
		require.NoError(t, r.Decide(t.Context(), Change{Create: &other}))
		require.NoError(t, r.Decide(t.Context(), Change{Delete: v.Name, ID: v.ID}))
		require.NotNil(t, r.Image().Named(v.Name), "that is another one")
	})
}

func TestIDs(t *testing.T) {
	seen := map[[16]byte]bool{}
	for range 1000 {
		id := newID()
		require.NotEqual(t, byte(62), id[0]>>2)
		require.Equal(t, byte(4), id[6]>>4)
		seen[id] = true
	}
	require.Len(t, seen, 1000)
}

// A view that grows, or gets a setting, keeps its id and its readers.
func TestGrowthAndSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster()
		c.silent[2], c.silent[3] = true, true
		c.reader = view.ErrRead
		r := c.nodes[0]
		require.NoError(t, r.Create(t.Context(), orders("v")))
		first := r.Image().Named("v")
		for range 3 { // each daemon asks
			require.NoError(t, r.Grow(t.Context(), first, []int64{0, 0, 0, 5, 6}))
		}
		require.NoError(t, r.Grow(t.Context(), first, make([]int64, 4)), "a daemon whose broker lags")
		require.Equal(t, uint64(2), r.Image().Sequence)
		require.Equal(t, &view.Grown{Name: "v", Starts: []int64{5, 6}}, r.Image().Grown)
		require.NoError(t, r.Grow(t.Context(), first, []int64{0, 0, 0, 5, 6, 7}), "a daemon that has missed a growth")
		require.Equal(t, []int64{7}, r.Image().Grown.Starts)
		require.ErrorIs(t, r.Grow(t.Context(), first, make([]int64, view.MaxPartitions)), view.ErrFull)

		set := *first
		set.Listed = true
		require.NoError(t, r.Update(t.Context(), set, make([]int64, 3)))
		now := r.Image().Named("v")
		require.Nil(t, r.Image().Grown)
		require.True(t, now.Listed)
		require.Equal(t, first.ID, now.ID)
		require.Equal(t, "3x8,5x8,6x8", now.Layout())

		c.reader = nil
		renumbered := orders("v")
		renumbered.Partitions = 5
		require.ErrorContains(t, r.Update(t.Context(), renumbered, make([]int64, 5)), "changed concurrently", "it has grown since")
		renumbered.Partitions = 6
		require.NoError(t, r.Update(t.Context(), renumbered, make([]int64, 6)))
		require.Equal(t, now.Growths, r.Image().Update.Growths)
		require.ErrorContains(t, r.Grow(t.Context(), first, make([]int64, 7)), "changed concurrently")
	})
}
