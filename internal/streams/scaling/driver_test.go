package scaling

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// world is a real image, with a group and a cluster that the test sets.
type world struct {
	*Driver
	mu            sync.Mutex
	image         *image.State
	group         scale.Group
	offsets       []scale.Offset
	starts        scale.Starts
	down          error
	follows, gone bool
	outdated      bool // a daemon is of v0.5.0
	acknowledged  uint64
	internal      []string
	windowed      []string
}

func (w *world) with(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) Apps() (apps scale.Apps, _ <-chan struct{}) {
	w.with(func() { apps = w.image.Apps() })
	return apps, nil
}

func (w *world) ScaleStatus(_ context.Context, q scale.Query) (s scale.Status, _ error) {
	w.with(func() {
		s = scale.Status{App: w.image.App(q.Name), Group: w.group, Offsets: w.offsets}
		s.Unlisted = slices.DeleteFunc(slices.Clone(s.Unlisted), func(in scale.Input) bool { return s.App.Input(in.Topic) != nil })
		s.Changed = slices.DeleteFunc(slices.Clone(s.Changed), func(now scale.Input) bool {
			in := s.App.Input(now.Topic)
			return in == nil || in.ID == now.ID && in.Partitions == now.Partitions && !in.Levelling()
		})
	})
	return s, nil
}

func (w *world) Replicate(_ context.Context, records []image.Record) (errs []error) {
	w.with(func() {
		if w.image.Apply(records[0]).Stale {
			errs = []error{scale.ErrStale}
		}
	})
	return errs
}

func (w *world) Acknowledge(_ context.Context, _ string, sequence uint64) (err error) {
	w.with(func() {
		w.acknowledged = sequence
		if sequence > 0 {
			w.starts = scale.Starts{}
		}
		err = w.down
	})
	return err
}

func (w *world) Starts(context.Context, scale.Query) (starts scale.Starts, _ error) {
	w.with(func() { starts = w.starts })
	return starts, nil
}

func (w *world) Leads() (leads bool) {
	w.with(func() { leads = !w.follows })
	return leads
}

func (w *world) StoresReleases() (stores bool) {
	w.with(func() { stores = !w.outdated })
	return stores
}

func (*world) CheckScale(context.Context, *scale.App) error  { return nil }
func (*world) Claim(context.Context, string, bool) error     { return nil }
func (*world) CheckAccess(context.Context, *scale.App) error { return nil }

func (w *world) Windowed(context.Context, []string) (topics []string) {
	w.with(func() { topics = w.windowed })
	return topics
}

func (w *world) TopicGone(context.Context, [16]byte) (gone bool, _ error) {
	w.with(func() { gone = w.gone })
	return gone, nil
}

func (w *world) InternalTopics(context.Context, *scale.Status) (topics []string, _ error) {
	w.with(func() { topics = w.internal })
	return topics, nil
}

func (w *world) app() *scale.App {
	apps, _ := w.Apps()
	return apps.Named("billing")
}

func (w *world) enter(phases ...scale.Phase) error {
	for _, phase := range phases {
		c := &scale.Change{
			Name: "billing", Phase: phase, Target: 2, Inputs: []scale.Input{{Topic: "orders", ID: [16]byte{1}, Partitions: 1}},
			Changelogs: []scale.Changelog{{Topic: "sums", ID: [16]byte{2}, Partitions: 1, Ends: []int64{1}}},
		}
		if old := w.app(); old != nil {
			c.Sequence = old.Sequence
		}
		if err := w.Change(context.Background(), c, "operator"); err != nil {
			return err
		}
	}
	return nil
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{image: image.New(nil)}
		w.Driver = &Driver{Loop: w, Cluster: w, Logger: zap.NewNop()}
		go w.Run(t.Context())
		test(t, w)
	})
}

var errDown = errors.New("node 3 is down")

func TestTheCutoverWaitsForTheGroupAndEveryDaemon(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.with(func() { w.down = errDown })
		require.ErrorIs(t, w.enter(scale.Copying), scale.ErrRefused)
		require.Nil(t, w.app())

		w.with(func() { w.down = nil })
		require.NoError(t, w.enter(scale.Draining))
		draining := w.app().Sequence
		w.with(func() { w.group.Undrained = "a member has a task" })
		require.ErrorIs(t, w.enter(scale.Cut), scale.ErrWaiting)
		w.with(func() { w.group, w.down = scale.Group{}, errDown })
		require.ErrorIs(t, w.enter(scale.Cut), scale.ErrWaiting)
		w.with(func() { w.down = nil })
		require.NoError(t, w.enter(scale.Cut))
		require.Equal(t, draining, w.acknowledged)

		w.with(func() { w.down = errDown })
		require.NoError(t, w.enter(scale.Copied, scale.Shown, scale.Open), "after the cutover no daemon may hold the application up")
	})
}

func TestALeaseEndsWithoutItsCommand(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.enter(scale.Draining))
		for range 5 {
			time.Sleep(scale.Lease / 2)
			require.NoError(t, w.Change(t.Context(), &scale.Change{Name: "billing", Renew: true}, ""))
		}
		w.with(func() { w.follows = true })
		time.Sleep(2 * scale.Lease)
		w.with(func() { w.follows = false })
		time.Sleep(scale.Lease / 2)
		require.Equal(t, scale.Draining, w.app().Phase, "a new leader grants a whole lease")
		time.Sleep(scale.Lease)
		require.Equal(t, scale.Open, w.app().Phase)
		require.False(t, w.app().Scaled())
	})
}

func TestHalfMovedStateIsNeverReopened(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.enter(scale.Draining))
		for _, phase := range []scale.Phase{scale.Cut, scale.Copied} {
			require.NoError(t, w.enter(phase))
			require.False(t, w.Abandoned("billing"))
			time.Sleep(time.Hour)
			require.Equal(t, phase, w.app().Phase)
			require.True(t, w.Abandoned("billing"))
			require.ErrorContains(t, w.enter(scale.None), "half moved")
		}
		require.NoError(t, w.enter(scale.Shown))
		time.Sleep(2 * scale.Lease)
		require.Equal(t, scale.Open, w.app().Phase)
		require.True(t, w.app().Scaled())
	})
}

func TestAResetApplicationIsForgottenOnceItHasStopped(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.enter(scale.Draining, scale.Cut))
		w.with(func() { w.group.Members, w.gone = 1, true })
		require.ErrorContains(t, w.enter(scale.None), "stop all")
		w.with(func() { w.group.Members = 0 })
		require.NoError(t, w.enter(scale.None))
		require.Nil(t, w.app())
	})
}

func TestEveryDaemonPausesAScaledApplicationBeforeItsRemoval(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.enter(scale.Draining, scale.Cut, scale.Copied, scale.Shown, scale.Open))
		open := w.app().Sequence
		require.NoError(t, w.enter(scale.None))
		require.Greater(t, w.acknowledged, open)
		require.Nil(t, w.app())
	})
}

func TestANewInputGetsThePresentFactor(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		require.NoError(t, w.enter(scale.Draining, scale.Cut, scale.Copied, scale.Shown, scale.Open))
		abandoned := scale.Change{App: *w.app()}
		abandoned.Target = 4
		require.NoError(t, w.Change(t.Context(), &abandoned, ""))
		w.with(func() { w.group.Unlisted = []scale.Input{{Topic: "audits", ID: [16]byte{3}, Partitions: 1}} })
		time.Sleep(upkeepInterval)
		synctest.Wait()
		require.NotNil(t, w.app().Input("audits"))
		require.Equal(t, scale.Open, w.app().Phase)
		require.EqualValues(t, 2, w.app().Factor)
	})
}

func TestAnUndoCanOnlyBeFinished(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		undo := func(phase scale.Phase) error {
			c := &scale.Change{App: *w.app().Clone(), Undo: true}
			c.Phase = phase
			return w.Change(t.Context(), c, "")
		}
		require.NoError(t, w.enter(scale.Draining, scale.Cut, scale.Copied, scale.Shown, scale.Open))
		require.ErrorIs(t, undo(scale.Undoing), scale.ErrRefused)
		w.with(func() { w.group.Members = 1 })
		require.ErrorContains(t, undo(scale.Draining), "stop all its instances")
		w.with(func() { w.group.Members = 0 })
		require.NoError(t, undo(scale.Draining))
		paused := w.app().Sequence
		require.NoError(t, undo(scale.Undoing))
		w.with(func() { require.Equal(t, paused, w.acknowledged) })
		time.Sleep(2 * scale.Lease)
		require.Equal(t, []any{scale.Undoing, int32(1)}, []any{w.app().Phase, w.app().Factor})
		require.ErrorIs(t, undo(scale.Open), scale.ErrRefused)
		require.NoError(t, undo(scale.None))
		require.Nil(t, w.app())
	})
}
