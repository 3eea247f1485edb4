package coordinator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// viewWorld is a world in which orders is a view. All cursors have the same records; the twin test has real ones.
type viewWorld struct {
	*world
	advancer *Advancer

	start, high int64
	records     []int64

	mixed, compacted, truncated, hanging bool
}

func newViewWorld(t *testing.T) *viewWorld {
	views := new(view.Image).With(view.View{Name: orders.Name, ID: orders.ID, Topic: "t", Partitions: 1, Factor: orders.Partitions})
	w := &viewWorld{high: 500}
	w.advancer = &Advancer{
		Views:          func() *view.Image { return views },
		Ready:          func() bool { return !w.mixed },
		ReadsCommitted: func(string, string) bool { return false },
		MayCompact:     func(fetch.Log) bool { return w.compacted },
		LeaderEpoch:    func(fetch.Log) int32 { return 0 },
		Now:            time.Now,
		LookUp:         w.lookUp,
	}
	w.world = newWorld(t, func(cfg *Config) { cfg.Advancer = w.advancer }).lead()
	w.advancer.Read = w.loop.ReadImage
	w.advancer.Propose = w.loop.Advance
	return w
}

func (w *viewWorld) lookUp(ctx context.Context, queries []cursor.Query) (results []cursor.Result) {
	for _, q := range queries {
		r := cursor.Result{Bounds: watch.Bounds{Start: w.start, High: w.high}}
		for _, c := range q.Cursors {
			r.Next = append(r.Next, w.next(c))
		}
		for range q.Evidence {
			r.Verdicts = append(r.Verdicts, watch.Verdict{Truncated: w.truncated})
		}
		if w.hanging {
			<-ctx.Done()
			r = cursor.Result{Code: 6}
		}
		results = append(results, r)
	}
	return results
}

func (w *viewWorld) rounds(n int) {
	for range n {
		queries, take := w.advancer.Round()
		for i, r := range w.lookUp(w.t.Context(), queries) {
			take([]int{i}, []cursor.Result{r})
		}
		synctest.Wait()
	}
}

// offsetFor returns the offset of partition 0 that a client gets; members have the id "client", and "tool" lists all topics.
func (w *viewWorld) offsetFor(clientID string) int {
	g, to := kmsg.OffsetFetchRequestGroup{Group: "g"}, make(reply, 1)
	if clientID != "tool" {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: orders.Name, Partitions: []int32{0}}}
	}
	msg := &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{g}}
	w.loop.Serve(Call{Msg: msg, ClientID: clientID, Host: "/127.0.0.1", Broker: -1, To: to})
	code, offset := fetched(w.t, to)
	require.Zero(w.t, code)
	synctest.Wait()
	return int(offset)
}

func TestAdvancedOffsetsInOffsetFetch(t *testing.T) {
	committed := func(t *testing.T) *viewWorld {
		w := newViewWorld(t)
		require.Zero(t, commitCode(t, w.commit("g", "", -1, 200)))
		w.rounds(1)
		require.Equal(t, 200, w.offsetFor("tool"), "a consumer that has just committed may go on by itself")
		return w
	}
	subtest(t, "a daemon does not know the record", func(t *testing.T) {
		w := committed(t)
		w.mixed = true
		w.rounds(3)
		require.Equal(t, 200, w.offsetFor("tool"))
	})
	subtest(t, "a consumer that assigns itself has no lag in other partitions", func(t *testing.T) {
		queries, _ := committed(t).advancer.Round()
		require.Len(t, queries, 1)
	})
	subtest(t, "Kafka does not respond", func(t *testing.T) {
		w := committed(t)
		w.rounds(1)
		w.hanging = true
		require.Equal(t, 200, w.offsetFor("tool"))
		w.hanging = false
		require.Equal(t, 500, w.offsetFor("tool"))
	})
	subtest(t, "a truncation is seen only once", func(t *testing.T) {
		w := committed(t)
		w.rounds(1)
		for _, w.truncated = range []bool{true, false} {
			require.Equal(t, 200, w.offsetFor("tool"))
		}
	})
	subtest(t, "a client may add 1", func(t *testing.T) {
		w := committed(t)
		w.rounds(1)
		id, generation := w.member("g")
		offsets := func() []int { return []int{w.offsetFor("client"), w.offsetFor("monitor"), w.offsetFor("tool")} }
		require.Equal(t, []int{499, 500, 500}, offsets())
		w.high = 600
		require.Equal(t, []int{499, 499, 500}, offsets())

		w.clock.advance(time.Second)
		require.Zero(t, commitCode(t, w.commit("g", id, generation, 550)))
		w.rounds(2)
		require.Equal(t, []int{600, 600, 600}, offsets(), "the member has committed an offset without a record")
		w.compacted = true
		require.Equal(t, []int{599, 600, 600}, offsets())
	})
}

func TestTheTasksOfAScaledApplicationAdvanceLikeAView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newViewWorld(t)
		w.advancer.Views = func() *view.Image { return new(view.Image) }
		w.advancer.Apps = func() scale.Apps {
			apps, _ := w.loop.Apps()
			return apps
		}
		app := &scale.App{
			Name: "g", Sequence: 1, Phase: scale.Open, Factor: 3, Target: 3,
			Inputs: []scale.Input{{Topic: orders.Name, ID: orders.ID, Partitions: orders.Partitions}},
		}
		require.NoError(t, w.loop.Replicate(t.Context(), []image.Record{&image.ScaledApp{App: app}})[0])
		require.Zero(t, commitCode(t, w.commit("g", "", -1, 200)))
		require.Zero(t, commitCode(t, w.commit("plain", "", -1, 200)))
		w.rounds(2)
		queries, _ := w.advancer.Round()
		require.Len(t, queries, 3)
		require.Equal(t, []int{500, 500}, []int{w.offsetFor("monitor"), w.offsetFor("tool")})
		w.truncated = true
		require.Equal(t, 200, w.offsetFor("monitor"))
	})
}

func TestMoveOfAViewOffset(t *testing.T) {
	at := func(offset int64, epoch int32) keyrange.Position {
		return keyrange.Position{Offset: offset, LeaderEpoch: epoch}
	}
	advanced := viewOffset{stored: at(500, 2), advance: &image.Advance{Origin: at(200, -1), Evidence: at(500, 3)}}
	sure, uncertain, truncated := watch.Verdict{}, watch.Verdict{Uncertain: true}, watch.Verdict{Truncated: true}
	for name, c := range map[string]struct {
		viewOffset
		next     int64
		verdicts []watch.Verdict
		want     keyrange.Position
	}{
		"a first offset at the end":              {viewOffset{stored: noOffset}, 500, nil, at(500, 4)},
		"none before it":                         {viewOffset{stored: noOffset}, 499, nil, noOffset},
		"a commit of a former epoch":             {viewOffset{stored: at(90, 3)}, 120, []watch.Verdict{sure}, at(120, 4)},
		"a truncated commit keeps its epoch":     {viewOffset{stored: at(90, 3)}, 120, []watch.Verdict{truncated}, at(120, 3)},
		"an epoch that never was is not judged":  {viewOffset{stored: at(90, 77)}, 120, nil, at(120, 4)},
		"the former leader wrote nothing":        {advanced, 500, []watch.Verdict{uncertain, sure}, at(500, 2)},
		"the new leader never had these batches": {advanced, 500, []watch.Verdict{uncertain, uncertain}, at(200, -1)},
	} {
		require.Len(t, c.query(fetch.Log{}, 4, time.Time{}).Evidence, len(c.verdicts), name)
		next := cursor.Next{Offset: c.next, BatchEpoch: 4}
		got := c.stored
		if m, ok := c.move(&cursor.Result{Bounds: watch.Bounds{Epoch: 4, High: 500}, Next: []cursor.Next{next}, Verdicts: c.verdicts}); ok {
			got = at(m.To, m.LeaderEpoch)
		}
		require.Equal(t, c.want, got, name)
	}
}
