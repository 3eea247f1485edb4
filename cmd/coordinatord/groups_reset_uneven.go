package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
)

// Say that one lane of a partition is stuck at offset 100, and the others have reached 900. Tools show 100, so an operator resets to 101 to
// pass the bad record. That takes the other lanes back by 799 offsets, which nobody has asked for, and so it needs --force. A reset to 50
// repeats even more, but it asks for every record from 50 on, and so it is carried out.

// intent is what the target of a reset says about the records that the operator wants again.
type intent uint8

const (
	fromStart   intent = iota // all of them
	fromTarget                // those from the target on, if all keys have passed it
	fromCurrent               // at most those below the offset that tools show
)

func (f *resetFlags) intent(cmd *cobra.Command) intent {
	switch {
	case f.toEarliest:
		return fromStart
	case cmd.Flags().Changed("shift-by"):
		return fromCurrent
	}
	return fromTarget
}

// readKeys returns the parked keys and the uneven partitions of a group. It fails only if the reset could need --force, and lacks it.
func (f *resetFlags) readKeys(ctx context.Context, client *laneClient, group string) (laneconfig.Keys, error) {
	if !f.execute || f.force || f.toEarliest || f.toLatest {
		return client.keysForNote(ctx, group), nil
	}
	keys, err := client.parkedKeys(ctx, group)
	if err != nil {
		err = fmt.Errorf("cannot count the records that a reset of group %s repeats, so it needs --force: %w", printable(group), err)
	}
	return keys, err
}

// unevenReset sums what a reset does in the partitions whose keys are at different offsets.
type unevenReset struct {
	unasked int64 // bounds the records that come again, in the partitions in which the reset is no replay
	skipped int64 // bounds the records that slower keys skip there
}

// noteRepeats marks the moves that take keys of an uneven partition back.
func noteRepeats(moves []move, keys *laneconfig.Keys, in intent) (sum unevenReset) {
	for i := range moves {
		m := &moves[i]
		p, uneven := unevenAt(keys, m.Topic, m.Partition, m.Current)
		if !uneven || m.New >= p.Highest {
			continue
		}
		m.Repeats = p.Highest - m.New
		m.addNote("repeats up to " + plural(int(m.Repeats), "record"))
		if replays := in == fromStart || in == fromTarget && m.New < p.Lowest && !followsParked(keys.Keys, m); !replays {
			sum.unasked += m.Repeats
			sum.skipped += max(0, m.New-max(p.Lowest, m.LogStart))
		}
	}
	return sum
}

// unevenAt returns the offsets between which the keys of a partition are, and false if they are all at one.
func unevenAt(keys *laneconfig.Keys, topic string, partition int32, current *int64) (laneconfig.UnevenPartition, bool) {
	if i := slices.IndexFunc(keys.Uneven, func(p laneconfig.UnevenPartition) bool { return p.Topic == topic && p.Partition == partition }); i >= 0 {
		return keys.Uneven[i], true
	}
	if keys.Uneven == nil && keys.Spread > 0 && current != nil { // during an upgrade, a daemon may tell only the sum
		return laneconfig.UnevenPartition{Lowest: *current, Highest: *current + keys.Spread}, true
	}
	return laneconfig.UnevenPartition{}, false
}

// followsParked reports whether a move goes just behind the record of a parked key. It is then meant to pass that record, though it lies
// below all other keys.
func followsParked(keys []laneconfig.ParkedKey, m *move) bool {
	return slices.ContainsFunc(keys, func(k laneconfig.ParkedKey) bool {
		return k.Topic == m.Topic && k.Partition == m.Partition && m.New > 0 && slices.Contains([]int64{k.Committed, k.Offset, k.BadOffset}, m.New-1)
	})
}

func (r unevenReset) repeatsText(group string) string {
	return fmt.Sprintf("%s. To pass one bad record instead, use keys park and then keys skip, each with --group %s --partition N --offset OFFSET",
		repeatsText(r.unasked), attention.ShellWord(group))
}

// notes explains a reset that is no replay. lacksForce says that it would be refused.
func (r unevenReset) notes(group string, lacksForce bool) (notes []string) {
	if r.unasked == 0 {
		return nil
	}
	notes = append(notes, r.repeatsText(group))
	if r.skipped > 0 {
		notes = append(notes, fmt.Sprintf("CURRENT is the lowest offset of all keys, and slower keys skip up to %s. "+
			"A retried key that still has its own lane keeps its records", plural(int(r.skipped), "record")))
	}
	if lacksForce {
		notes = append(notes, "--execute needs --force")
	}
	return notes
}
