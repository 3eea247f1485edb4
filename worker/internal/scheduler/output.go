package scheduler

import (
	"slices"
	"sort"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// output holds the records that the handler of one record produced. It is buffered until a commit passes that record, so a commit may
// lag behind processing: the remaining output waits for the next commit, or is dropped with its range.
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

// fills reports whether v reaches the combined limits of the given number of workers.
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
func (sc *Scheduler) buffer(p *Partition, t *Task) {
	if len(t.Output) > 0 {
		p.outputs = append(p.outputs, output{t.Slot, t.Record.Offset, t.Output})
		sc.fresh = sc.fresh.plus(t.Output)
	}
}

// BatchFull reports whether the output since the last [Scheduler.Batch] has reached the limits. No record starts until the next batch.
func (sc *Scheduler) BatchFull() bool {
	return sc.fresh.records > 0 && sc.fresh.fills(&sc.limits, len(sc.workers))
}

// Batch is [Scheduler.Commits] for a member whose handlers produce. The output leaves the scheduler. So unless the transaction commits and the
// coordinator confirms every position, the caller has to call [Scheduler.LoseAll] before the next batch or assignment.
func (sc *Scheduler) Batch(now time.Duration, o CommitOptions) Batch {
	o.exact = true
	batch := Batch{Commits: sc.Commits(now, o)}
	for _, c := range batch.Commits {
		p := sc.parts[c.Part]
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
	sc.fresh = volume{}
	sc.throttle()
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
func (sc *Scheduler) throttle() {
	volumes, offsets := map[*Worker]volume{}, map[*heldRange][]int64{}
	for _, p := range sc.parts {
		for _, out := range p.outputs {
			hr := p.heldAt(out.slot)
			volumes[hr.worker], offsets[hr] = volumes[hr.worker].plus(out.records), append(offsets[hr], out.offset)
		}
	}
	for _, p := range sc.parts {
		for _, hr := range p.held {
			hr.ceiling = 0
			if at := offsets[hr]; len(at) > 0 && volumes[hr.worker].fills(&sc.limits, 1) {
				slices.Sort(at)
				low, _ := p.acked.Low(hr.slots) // Retention may have moved it past the output.
				hr.ceiling = max(at[len(at)/2], low.Offset) + 1
			}
		}
	}
}

// discard drops the output of the range's records from an offset on.
func (p *Partition) discard(r keyrange.Range, from int64) {
	p.outputs = slices.DeleteFunc(p.outputs, func(out output) bool { return r.Has(out.slot) && out.offset >= from })
}

// notBelowAcked raises steps to the acknowledged positions. A commit with RESET would otherwise lower slots whose output is written.
func (p *Partition) notBelowAcked(steps []step) []step {
	var out []step
	for _, st := range steps {
		for r, pos := range p.acked.In(st.r) {
			if pos.Less(st.pos) {
				pos = st.pos
			}
			out = append(out, step{st.held, r, pos})
		}
	}
	return out
}
