// Package assignment decides which worker should hold which key range of which partition. It is pure: the same input gives the same
// output on every node, with no goroutine, channel, clock, randomness, I/O or map order. It uses only integers, as floating point may
// be rounded differently on another machine.
package assignment

import "github.com/coordinatord/coordinatord/keyrange"

// Worker is a candidate owner of ranges.
type Worker struct {
	Worker keyrange.Worker // not 0, unique
	Name   string          // the worker-id; breaks ties between workers
	Weight uint32          // capacity relative to others, at least 1
	Whole  bool            // a plain member: holds whole partitions only
	Topics []int           // ascending indexes of Input.Topics that it subscribes to
}

// Piece is a range and its owner; worker 0 means unassigned.
type Piece struct {
	Range  keyrange.Range
	Worker keyrange.Worker
}

// Partition is a partition to be assigned.
type Partition struct {
	Topic     int   // index of Input.Topics
	Partition int32 // its number in the topic
	Load      uint64
	// Loads, if not nil, are the loads of 64 equal ranges of slots; Load is their sum. If Loads is nil the load is assumed to be
	// spread evenly. The unit is arbitrary, but the same for all partitions of an input.
	Loads []uint64
	// Now is the current assignment, including draining ranges: ascending pieces that cover each slot once. Nil: unassigned. A worker
	// that is not in the input holds nothing. Draining ranges may be passed as unassigned instead: the target then completes the moves
	// in progress, whereas otherwise it cancels them as soon as every worker is near its share.
	Now []Piece
	// Shared forbids assigning the whole partition to a plain member that does not hold it already.
	Shared bool
}

// Input is everything that an assignment depends on.
type Input struct {
	Topics     []string
	Workers    []Worker    // in the order in which they joined
	Partitions []Partition // by topic and number
	MaxOwners  int         // the most workers of one partition, at least 1; group.keyrange.max.owners.per.partition
	// Take lets plain members hold all partitions, so that range workers may end up with none (the policy take).
	Take bool
}

// Output is the target assignment: for each partition of the input, in its order, ascending pieces that cover each slot once. Adjacent
// pieces have different workers. Worker 0 marks slots that no worker subscribes to or can take.
type Output struct {
	Partitions [][]Piece
}

// Func is an assignor.
type Func func(in *Input) Output
