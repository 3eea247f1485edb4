package board

import (
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// output is what the handler of one record has produced. It is buffered until a commit passes that record, so a commit may still
// say less than was done: the rest of the output waits for the next one, or is dropped with its range.
type output struct {
	slot    uint32
	offset  int64
	records []*kgo.Record
}

// volume is an amount of output.
type volume struct {
	records int
	bytes   int64
}

func (v volume) plus(records []*kgo.Record) volume {
	v.records += len(records)
	for _, r := range records {
		v.bytes += size(r)
	}
	return v
}

// fills tells whether v reaches the limits of so many workers.
func (v volume) fills(l *Limits, workers int) bool {
	return v.records/workers >= l.Records || v.bytes/int64(workers) >= l.Bytes
}

// Batch is the content of one transaction: commits, and the output of exactly the records that these commits pass.
type Batch struct {
	Commits []Commit
	Output  []*kgo.Record // in the order in which the handlers of each input partition ended
	// Advances is false if the commits only release ranges or report loads, which needs no transaction.
	Advances bool
}

// buffer keeps the output of a task that is done.
func (b *Board) buffer(p *Partition, t *Task) {
	if len(t.Output) > 0 {
		p.outputs = append(p.outputs, output{t.Slot, t.Record.Offset, t.Output})
		b.fresh = b.fresh.plus(t.Output)
	}
}

// BatchFull tells whether so much was produced since the last [Board.Batch] that no record starts before the next one.
func (b *Board) BatchFull() bool {
	return b.fresh.records > 0 && b.fresh.fills(&b.limits, len(b.workers))
}

// Batch is [Board.Commits] for a member whose handlers produce. The output leaves the board. So unless the transaction commits and the
// coordinator confirms every position, the caller has to call [Board.LoseAll] before the next batch or assignment.
func (b *Board) Batch(now time.Duration, o CommitOptions) Batch {
	o.exact = true
	batch := Batch{Commits: b.Commits(now, o)}
	for _, c := range batch.Commits {
		p := b.parts[c.Part]
		waiting := p.outputs[:0]
		for _, out := range p.outputs {
			if c.passes(out.slot, out.offset) {
				batch.Output = append(batch.Output, out.records...)
			} else {
				waiting = append(waiting, out)
			}
		}
		clear(p.outputs[len(waiting):])
		p.outputs = waiting
		batch.Advances = batch.Advances || len(batch.Output) > 0 || slices.ContainsFunc(c.Ranges, p.advances)
	}
	b.fresh = volume{}
	b.throttle()
	return batch
}

func (c *Commit) passes(slot uint32, offset int64) bool {
	i := sort.Search(len(c.Ranges), func(i int) bool { return c.Ranges[i].Range.Hi >= slot })
	return i < len(c.Ranges) && c.Ranges[i].Range.Has(slot) && offset < c.Ranges[i].Position.Offset
}

func (p *Partition) advances(r keyrange.CommitRange) bool {
	low, _ := p.acked.Low(r.Range)
	return r.Position.Offset > low.Offset
}

// throttle bounds the output that commits cannot pass, because more keys are slow than there are steps. The ranges concerned are read
// only up to the median of their buffered output: that stops its growth, and still admits the records for which it waits.
func (b *Board) throttle() {
	volumes, offsets := map[*Worker]volume{}, map[*span][]int64{}
	for _, p := range b.parts {
		for _, out := range p.outputs {
			sp := p.spanAt(out.slot)
			volumes[sp.w], offsets[sp] = volumes[sp.w].plus(out.records), append(offsets[sp], out.offset)
		}
	}
	for _, p := range b.parts {
		for _, sp := range p.spans {
			sp.ceiling = 0
			if at := offsets[sp]; len(at) > 0 && volumes[sp.w].fills(&b.limits, 1) {
				slices.Sort(at)
				low, _ := p.acked.Low(sp.r) // Retention may have moved it past the output.
				sp.ceiling = max(at[len(at)/2], low.Offset) + 1
			}
		}
	}
}

// discard drops the output of the range's records from an offset on.
func (p *Partition) discard(r keyrange.Range, from int64) {
	p.outputs = slices.DeleteFunc(p.outputs, func(out output) bool { return r.Has(out.slot) && out.offset >= from })
}

// notBelowAcked raises steps to what is committed. A commit with RESET would otherwise lower slots whose output is written.
func (p *Partition) notBelowAcked(steps []step) []step {
	var out []step
	for _, st := range steps {
		for r, pos := range p.acked.In(st.r) {
			if pos.Less(st.pos) {
				pos = st.pos
			}
			out = append(out, step{st.sp, r, pos})
		}
	}
	return out
}
