package mover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const counts, hourly = "app-counts" + changelog, "app-hourly" + changelog

// scaled is a running application with two stores, and its daemons, which have the real rules of the record.
type scaled struct {
	*world
	partitions  int32
	declared    Move
	request     Request                     // the other flags
	state       map[string]map[string]keyed // the last record of each key, by changelog
	assigned    map[string]int32            // the sub-topologies of a classic group
	feeds       map[string][]string         // the topics before a store; see [scaled.description]
	undescribed bool                        // no description is made up
	outdated    bool                        // a daemon is of v0.4.0
	updates     int
	sent        *description.Description // by a member
	versions    []scale.Sighting
	clientIDs   []string
	// writesOrders says that the input has the producer of the changelogs.
	writesOrders bool

	mu      sync.Mutex
	apps    scale.Apps
	group   scale.Group
	offsets []scale.Offset // of the tasks in orders
	// otherOffsets are those of further inputs, by topic.
	otherOffsets map[string][]scale.Offset
}

func newScaled(t *testing.T, partitions int32) *scaled { return newWorld(t).running(partitions) }

func (w *world) running(partitions int32) *scaled {
	a := w.runningEmpty(partitions)
	a.process(80)
	return a
}

func (w *world) runningEmpty(partitions int32) *scaled {
	a := &scaled{world: w, partitions: partitions, feeds: map[string][]string{}, state: map[string]map[string]keyed{counts: {}, hourly: {}}}
	a.group = scale.Group{Members: 1, Inputs: []string{"orders"}}
	a.declared.AssumeEarliest = true // its tasks commit no offsets
	a.declared.AssumeNoStreamPartitioner = w.byCRC != 0
	a.client = a.connect()
	a.admin = kadm.NewClient(a.client)
	a.topic("orders", partitions, "delete")
	a.topic(counts, partitions, "compact", deleteRetentionConfig+"=0")
	a.topic(hourly, partitions, windows, "retention.ms=172800000")
	a.storeTopology(topology.Subtopology{Sources: []string{"orders"}, Changelogs: internalTopics("counts"+changelog, "hourly"+changelog)})
	return a
}

func (w *world) connect(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(append(w.client.Opts(), FreshMetadata()), opts...)...)
	require.NoError(w.t, err)
	w.t.Cleanup(client.Close)
	return client
}

func (a *scaled) record() *scale.App {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.apps.Named("app")
}

func (a *scaled) restore(backup *scale.App) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.apps = nil
	if backup != nil {
		a.apps = scale.Apps{backup}
	}
}

func (a *scaled) endLease() {
	if record := a.record(); record != nil && (record.Phase.Leased() || record.Phase == scale.Shown) {
		open := record.Clone()
		open.Phase = scale.Open
		open.Sequence++
		a.restore(open)
	}
}

func (a *scaled) tasks() int32 { return a.partitions * a.record().Marking("orders").Factor }

// process updates and deletes entries as the present tasks would, unless they are paused.
func (a *scaled) process(records int) {
	if a.record().Paused() {
		return
	}
	w := *a.world
	w.client = a.connect() // which knows the present partitions
	a.updates += records
	w.write("orders", a.partitions, written(a.updates, none)[a.updates-records:])
	if !a.writesOrders {
		w.client = a.connect()
	}
	for name, suffix := range map[string]func(int) []byte{counts: none, hourly: window} {
		entries := written(a.updates, suffix)[a.updates-records:]
		w.write(name, a.tasks(), entries)
		for _, e := range entries {
			a.state[name][string(e.record.Key)] = e
		}
	}
}

func (w *world) records(topic string, partitions int32) (all []*kgo.Record) {
	client := w.connect()
	logs, err := logread.CommittedExtents(w.t.Context(), client, topic, partitions)
	require.NoError(w.t, err)
	for p := range partitions {
		require.NoError(w.t, logread.EachRecord(w.t.Context(), client, topic, p, logs[p], scan.ReadCommitted, func(r *kgo.Record) error {
			all = append(all, r)
			return nil
		}))
	}
	return all
}

// requireState requires that each task of an application restores the entries of its keys, and no others.
func (a *scaled) requireState(id string, tasks int32) {
	a.t.Helper()
	for name, entries := range a.state {
		require.Equal(a.t, a.expected(entries, tasks), a.restored(id+name[len("app"):], tasks), name)
	}
}

func (w *world) expected(entries map[string]keyed, tasks int32) map[string]string {
	want := map[string]string{}
	for key, e := range entries {
		if e.record.Value != nil {
			want[fmt.Sprintf("%d %q", w.taskOf(e.key, tasks), key)] = show(&e.record)
		}
	}
	return want
}

func (w *world) restored(topic string, tasks int32) map[string]string {
	got := map[string]string{}
	for _, r := range w.records(topic, tasks) {
		at := fmt.Sprintf("%d %q", r.Partition, r.Key)
		got[at] = show(r)
		if r.Value == nil {
			delete(got, at)
		}
	}
	return got
}

// footprint has all that a refusal must leave alone.
func (a *scaled) footprint() []any {
	all := []any{a.record()}
	admin := kadm.NewClient(a.connect())
	for _, name := range a.topics() {
		ends, err := admin.ListEndOffsets(a.t.Context(), name)
		require.NoError(a.t, err)
		all = append(all, ends.Offsets().Sorted(), a.setting(name, deleteRetentionConfig), a.setting(name, "retention.ms"))
	}
	return all
}

func (a *scaled) refuses(factor int32, says string) {
	a.t.Helper()
	before := a.footprint()
	require.ErrorContains(a.t, a.command(nil).scale(factor), says)
	require.Equal(a.t, before, a.footprint())
}

func (a *scaled) scales(factor int32) Report {
	a.t.Helper()
	c := a.command(nil)
	require.NoError(a.t, c.scale(factor))
	require.Equal(a.t, scale.Open, a.record().Phase)
	require.Equal(a.t, factor, a.record().Factor)
	a.requireState("app", a.tasks())
	return c.report
}

// diesAt runs a command up to an event.
func (a *scaled) diesAt(event string, factor int32) {
	a.t.Helper()
	require.Error(a.t, a.command(map[string]func(*command){event: (*command).die}).scale(factor))
}

func (w *world) set(topic, key, value string) {
	_, err := w.admin.AlterTopicConfigs(w.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	require.NoError(w.t, err)
}

// A command is one run, which commits after each page. Its events are its phases, the moments before them, and its numbered pages.
type command struct {
	*scaled
	on     map[string]func(*command)
	pages  map[string]int
	ctx    context.Context
	cancel func()
	lose   error // replaces the response to the next change
	report Report

	renewed atomic.Bool
}

func (a *scaled) command(on map[string]func(*command)) *command {
	c := &command{scaled: a, on: maps.Clone(on), pages: map[string]int{}}
	c.ctx, c.cancel = context.WithCancel(a.t.Context())
	return c
}

func (c *command) application() Application {
	client := c.connect()
	reconnect := func(ctx context.Context) (Application, scale.Status, error) {
		status, err := c.Status(ctx, "app")
		return c.application(), status, err
	}
	return Application{"app", client, kadm.NewClient(client), c, reconnect, 1}
}

func (c *command) plan(factor int32) (*Scaling, error) {
	q := c.request
	q.Factor, q.Declared = factor, c.declared
	if q.Description == nil && !c.undescribed {
		q.Description = c.description()
		q.Vouched.PerKey = append(q.Vouched.PerKey, ownProcessors(q.Description)...)
	}
	q.WarmUpTimeout, q.Observer = time.Hour, c
	return c.application().Plan(c.ctx, q)
}

func (c *command) scale(factor int32) error {
	s, err := c.plan(factor)
	if err == nil {
		err = s.Run(c.ctx)
		c.report = s.Report()
	}
	require.Empty(c.t, slices.Collect(maps.Keys(c.on)), "events that did not happen; %v", err)
	return err
}

func (c *command) die() { c.cancel() }

func (c *command) event(name string) {
	if handle := c.on[name]; handle != nil {
		delete(c.on, name)
		handle(c)
	}
}

func (c *command) Phase(phase scale.Phase) { c.event(phase.String()) }

func (c *command) Progress(activity string, _, _ int64) {
	c.pages[activity]++
	c.event(fmt.Sprint(activity, " ", c.pages[activity]))
}

func (c *command) Status(context.Context, string) (scale.Status, error) {
	group := c.group
	group.Inputs = slices.Sorted(slices.Values(group.Inputs))
	return scale.Status{App: c.record(), Group: group, KnowsParts: !c.outdated, KnowsUndo: !c.outdated}, nil
}

func (c *command) Offsets(_ context.Context, _, input string) ([]scale.Offset, error) {
	if offsets, ok := c.otherOffsets[input]; ok {
		return offsets, nil
	}
	return c.offsets, nil
}

func (c *command) Versions(context.Context, string) ([]scale.Sighting, error) { return c.versions, nil }

func (c *command) Describe(context.Context, string) (groupinfo.Group, error) {
	return groupinfo.Group{Instances: c.group.Members, Topology: c.stored, Description: c.sent, ClientIDs: c.clientIDs}, nil
}

func (c *command) Change(_ context.Context, change *scale.Change) error {
	if change.Renew {
		c.renewed.Store(true)
		return nil
	}
	if !change.Check {
		c.event("before " + change.Phase.String())
	}
	if c.ctx.Err() != nil {
		return scale.Refusef("the command is dead")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	next, err := c.apps.Successor(&change.App, time.Now().UnixMilli())
	if err != nil || change.Check {
		return err
	}
	c.apps = c.apps.With(next)
	err, c.lose = c.lose, nil
	return err
}
