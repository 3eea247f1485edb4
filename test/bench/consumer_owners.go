package main

import (
	"fmt"

	"github.com/coordinatord/coordinatord/test/load"
)

// ownership is what the members of a consumer group have been told. It is not safe for concurrent use.
type ownership struct {
	partitions int
	members    map[*load.Consumer]owned
	taken      map[int32]bool
}

type owned struct {
	epoch      int32
	partitions []int32
}

func newOwnership(partitions int) *ownership {
	return &ownership{partitions: partitions, members: map[*load.Consumer]owned{}, taken: map[int32]bool{}}
}

// update notes a member's epoch and partitions. A partition that another member still has is an error.
func (o *ownership) update(m *load.Consumer) error {
	o.remove(m)
	for _, p := range m.Partitions {
		if o.taken[p] {
			return fmt.Errorf("partition %d has two owners", p)
		}
		o.taken[p] = true
	}
	o.members[m] = owned{m.Epoch, m.Partitions}
	return nil
}

func (o *ownership) remove(m *load.Consumer) {
	for _, p := range o.members[m].partitions {
		delete(o.taken, p)
	}
	delete(o.members, m)
}

// stable tells whether all partitions are owned in even shares, and all members have one epoch. Equal epochs alone would not do: while
// the next assignment is delayed, a new member gets the old epoch and no partition.
func (o *ownership) stable() bool {
	if len(o.taken) != o.partitions {
		return false
	}
	least, epoch := o.partitions/len(o.members), int32(0)
	for _, m := range o.members {
		if n := len(m.partitions); n < least || n > least+1 || epoch != 0 && m.epoch != epoch {
			return false
		}
		epoch = m.epoch
	}
	return true
}
