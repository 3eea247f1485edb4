package coordinator

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// modelLanes is a cluster whose daemons apply each table at once. The log of partition p ends at 100+p, in leader epoch 3.
type modelLanes struct{}

func (modelLanes) Survey(context.Context, *event.Survey) {}

func (modelLanes) LogEnd(p event.GroupPartition) keyrange.Position {
	return keyrange.Position{Offset: 100 + int64(p.Partition), LeaderEpoch: 3}
}

func TestAnIdleLeaderRevealsThePartitionsOfAGrownTopic(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t, func(c *Config) { c.Lanes = modelLanes{} })
		w.loop.do(func(time.Time) {
			w.loop.core.m.Image().Apply(&image.TopicUpsert{Name: orders.Name, ID: orders.ID, Partitions: 1})
			w.loop.core.m.Image().Apply(&image.LaneTable{Table: &lane.Table{Topic: orders.Name, ID: orders.ID, Sequence: 1, Partitions: 1, First: 100}})
		})
		w.lead()
		synctest.Wait()
		loopGroups{w.loop}.TopicSeen(Topic{Name: orders.Name, ID: orders.ID, Partitions: 101})
		for range 5 {
			synctest.Wait()
			w.clock.advance(time.Second)
		}
		synctest.Wait()
		tables, _ := w.loop.LaneTables()
		require.EqualValues(t, 101, tables.ByID(orders.ID).Real(101))
	})
}

// The test for emptiness and the reset are written by hand, and a new field is easily forgotten.
func TestEachFieldOfTheOutputIsFlushedAndReset(t *testing.T) {
	c := NewCore(groupConfig())
	var check func(name string, v reflect.Value)
	check = func(name string, v reflect.Value) {
		if v.Kind() == reflect.Struct {
			for field, value := range v.Fields() {
				check(field.Name, value)
			}
			return
		}
		if v.Kind() == reflect.Bool {
			v.SetBool(true)
		} else {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		require.False(t, c.out.empty(), name)
		c.Reset()
		require.True(t, c.out.empty(), name)
	}
	check("", reflect.ValueOf(&c.out).Elem())
}

func TestTheCommitOfALaneGetsTheLogEnd(t *testing.T) {
	c := NewCore(groupConfig())
	c.laneSource = modelLanes{}
	txn := &event.TxnCommit{
		Topics: []image.OffsetTopic{{Partitions: []image.OffsetPartition{{Partition: 1}}}, {Partitions: []image.OffsetPartition{{Partition: 2}}}},
	}
	for _, ev := range []event.Event{txn, &txn.Commit} {
		txn.Ranges = []event.PartitionRanges{{}, {Lane: true}}
		c.addLogEnds(ev)
		require.Equal(t, []event.PartitionRanges{{}, {Lane: true, LogEnd: keyrange.Position{Offset: 102, LeaderEpoch: 3}}}, txn.Ranges)
	}
}
