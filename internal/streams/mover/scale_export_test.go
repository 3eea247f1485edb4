package mover

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// stops commits, for each task, the offset behind its last record, and its number as the stream time.
func (a *scaled) stops() {
	a.group.Members = 0
	a.commit("app", "orders", 0, 0, "")
	a.offsets = make([]scale.Offset, a.tasks())
	for task := range a.tasks() { // some may have no record
		a.offsets[task].Partition = task
	}
	for _, r := range a.records("orders", a.partitions) {
		task := a.taskOf(string(r.Key), a.tasks())
		a.offsets[task] = scale.Offset{Partition: task, Offset: r.Offset + 1, Metadata: metadata(int64(task))}
	}
}

func (c *command) export(acceptMisplaced bool) error {
	e, err := c.application().PlanExport(c.ctx, c.connect(), acceptMisplaced)
	if err != nil {
		return err
	}
	return e.Run(c.ctx)
}

func (a *scaled) refusesExport(says string) {
	a.t.Helper()
	before := a.footprint()
	require.ErrorContains(a.t, a.command(nil).export(false), says)
	require.Equal(a.t, before, a.footprint())
}

func TestExport(t *testing.T) {
	a := newScaled(t, 1)
	a.refusesExport("it is not scaled")
	a.diesAt("warming", 2)
	a.refusesExport("--factor 2 first")
	a.scales(2)
	a.refusesExport("its group has members")
	a.stops()
	a.process(3)
	a.refusesExport("a record is unread")
	a.stops()

	require.ErrorContains(t, a.command(events{"before none": (*command).die}).export(false), "run the same command again")
	for task, at := range []int64{83, 0} {
		o := a.committed("app")["orders"][int32(task)]
		require.Equal(t, []any{at, metadata(int64(task))}, []any{o.At, o.Metadata})
	}
	a.commit("app", "orders", 1, 7, "") // it has started at Kafka
	require.NoError(t, a.command(nil).export(false))
	require.EqualValues(t, 7, a.committed("app")["orders"][1].At)
	require.Nil(t, a.record())
	require.NotContains(t, a.topics(), fence.Witness("app", 2))

	a.partitions = 2
	a.process(20)
	a.scales(2)
}

func TestExportWithRecordsFromBeforeTheGrowth(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.stops()
	a.write("orders", 1, written(10, none))
	_, err := a.admin.UpdatePartitions(t.Context(), 2, "orders")
	require.NoError(t, err)
	a.refusesExport("--accept-misplaced-records")
	require.NoError(t, a.command(nil).export(true))
	require.EqualValues(t, 80, a.committed("app")["orders"][0].At)
}

// movesBack moves the application to a new id with one task for each partition.
func (a *scaled) movesBack() {
	plan, err := a.planWayBack()
	require.NoError(a.t, err)
	require.NoError(a.t, plan.Copy(a.t.Context(), a.connect()))
	a.requireState("new", a.partitions)
}

func (a *scaled) planWayBack() (*Plan, error) {
	a.stops()
	m := moveOf(a.record().View("orders"), view.Whole("orders", a.partitions))
	m.Record, m.Inputs[0].Begins = a.record(), make([]kadm.Offset, a.partitions)
	var err error
	m.Committed, err = a.command(nil).application().TaskOffsets(a.t.Context(), m.Record)
	require.NoError(a.t, err)
	m.StoreKeys = a.declared.StoreKeys
	return m.plan(a.t.Context(), a.connect(), a.stored, false)
}

// The tombstones of the entries that have moved must not delete them again, and the copies of an abandoned attempt are outdated.
func TestAScaledApplicationMovesToANewID(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	a.scales(4)
	a.diesAt("warming", 8)
	a.endLease()
	a.process(20)
	a.movesBack()
	require.Equal(t, "0", a.setting("new-counts"+changelog, deleteRetentionConfig), "the retention before the scaling")
	offsets := a.committed("new")["orders"]
	require.EqualValues(t, 100, offsets[0].At+offsets[1].At)
}

func TestOnlyAResetApplicationIsForgotten(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.restore(nil)
	forget := func() error {
		_, err := a.command(nil).application().Forget(t.Context())
		return err
	}
	require.ErrorIs(t, forget(), errMembers)
	a.group.Members = 0
	require.ErrorContains(t, forget(), "its changelog app-counts-changelog is scaled")
	require.NoError(t, remove(t.Context(), a.admin, []string{counts, hourly}))
	require.NoError(t, forget())
	require.Equal(t, []string{"orders"}, a.topics())
}

func TestARemovedSourceIsNoObstacle(t *testing.T) {
	a := newScaled(t, 1)
	a.stored = nil
	a.scales(2)
	a.reads("sales", by(page))
	retire := func() {
		record := a.record().Clone()
		record.Inputs = append(record.Inputs, scale.Input{Topic: "sales", ID: [16]byte{1}, Partitions: 1, Retired: true})
		a.restore(record)
		a.stops()
	}
	retire()
	a.scales(4)
	retire()
	require.NoError(t, a.command(nil).export(false))
	require.Len(t, a.committed("app")["sales"], 1)
}
