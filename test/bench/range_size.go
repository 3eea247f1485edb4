package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The shape of the frontiers that are measured.
const (
	sizeSteps      = 256
	sizePartitions = 64
)

// rangeSize measures what a frontier with as many steps as it may have takes in the state machine's memory, and in a record
// of the log that brings all of it.
func rangeSize(_ context.Context, e *env) error {
	m := group.New(group.DefaultConfig())
	index := uint64(1)
	apply := func(r image.Record) error {
		index++
		if out := m.ApplyAt(index, r); out.Code != image.None || out.Partitions != nil {
			return fmt.Errorf("a record was refused: %+v", out)
		}
		return nil
	}
	begin := &image.RangeUpdate{
		Group: "g", Sequence: 1, Generation: 1, ProtocolType: "consumer", Begin: true, Applied: []string{"m"},
		Members: []image.RangeMember{{
			Member: image.MemberImage{MemberID: "m"}, Topics: []string{"orders"}, Generation: 1,
			Workers: []image.WorkerImage{{Number: 1, ID: "w", Weight: 1}},
		}},
	}
	for p := range int32(sizePartitions) {
		begin.Changes = append(begin.Changes,
			image.RangeChange{Kind: image.ChangeOpen, Topic: "orders", Partition: p, Position: keyrange.Position{LeaderEpoch: -1}},
			image.RangeChange{Kind: image.ChangeGrant, Topic: "orders", Partition: p, Range: keyrange.Whole(), Worker: 1})
	}
	if err := apply(begin); err != nil {
		return err
	}
	before := liveHeap()
	lease, dice, inLog := keyrange.Lease(index), rand.New(rand.NewPCG(1, 1)), 0
	for p := range int32(sizePartitions) {
		// A member that has them all commits them all: the most that a frontier can take in one record.
		r := frontierCommit(p, lease, dice)
		b := image.AppendRecord(nil, r)
		inLog = max(inLog, len(b))
		if err := apply(r); err != nil {
			return err
		}
	}
	inMemory := float64(liveHeap()-before) / sizePartitions
	steps, stored := frontierShape(m)
	if steps != sizeSteps {
		return fmt.Errorf("the frontiers have %d steps and not %d", steps, sizeSteps)
	}
	e.table.add(row{what: fmt.Sprintf("frontier of %d steps, bytes in memory", sizeSteps), ours: fmt.Sprintf("%.0f", inMemory), target: "<= 4096", holds: verdictIf(inMemory <= 4096)})
	e.table.add(row{what: "  bytes of the record that commits all of it", ours: fmt.Sprint(inLog), target: "<= 3072", holds: verdictIf(inLog <= 3072)})
	e.table.add(row{what: "  bytes in snapshots", ours: fmt.Sprint(stored), target: "<= 3072", holds: verdictIf(stored <= 3072)})
	return nil
}

// frontierCommit moves the parts of a partition to offsets around a billion that differ by up to twenty thousand.
func frontierCommit(partition int32, lease keyrange.Lease, dice *rand.Rand) *image.RangeCommit {
	c := image.RangePartition{Partition: partition, Form: image.CommitFine, End: math.MaxInt64}
	width := uint64(1<<32) / sizeSteps
	for i := range uint64(sizeSteps) {
		c.Entries = append(c.Entries, keyrange.CommitRange{
			Range: keyrange.Range{Lo: uint32(i * width), Hi: uint32((i+1)*width - 1)}, Lease: lease,
			Position: keyrange.Position{Offset: 1_000_000_000 + int64(i%2)*10_000 + dice.Int64N(10_000), LeaderEpoch: 7},
		})
	}
	return &image.RangeCommit{
		Group: "g", Precondition: image.Precondition{Generation: 1, MemberID: "m"}, MaxSteps: sizeSteps,
		Topics: []image.RangeTopic{{Name: "orders", Partitions: []image.RangePartition{c}}},
	}
}

func liveHeap() uint64 {
	runtime.GC()
	runtime.GC() // what has a finalizer goes with the second
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}

// frontierShape returns the fewest steps and the most bytes of the frontiers that the state machine holds.
func frontierShape(m *group.Machine) (steps, bytes int) {
	steps = math.MaxInt
	m.TakeDirty(func(_ image.Key, r image.Record) {
		image, ok := r.(*image.GroupImage)
		if !ok || image.Shared == nil {
			return
		}
		for _, p := range image.Shared.Partitions {
			steps = min(steps, p.Frontier.Len())
			bytes = max(bytes, len(p.Frontier.Append(nil)))
		}
	})
	return steps, bytes
}
