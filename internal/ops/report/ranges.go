package report

import (
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// rangeGroupJSON translates the description of a range group for the HTTP API.
func rangeGroupJSON(d *event.RangeDescription, ends logEnds) *httpapi.RangeGroup {
	if d == nil {
		return nil
	}
	s := &httpapi.RangeGroup{
		Epoch:      uint64(d.Epoch),
		Workers:    make([]httpapi.Worker, len(d.Workers)),
		Partitions: make([]httpapi.RangePartition, len(d.Partitions)),
		Notes:      d.Notes,
	}
	for i, w := range d.Workers {
		s.Workers[i] = httpapi.Worker{Worker: w.Worker, MemberID: w.MemberID, Weight: w.Weight, Plain: w.Plain}
	}
	reads, partitions := 0, 0
	for i := range d.Partitions {
		p := &d.Partitions[i]
		if end, ok := ends[endOf(p.Topic, p.ID, p.Partition)]; ok {
			p.LogEnd = end // newer than the state machine's value
		}
		s.Partitions[i] = partitionJSON(p)
		if n := countReaders(s.Partitions[i].Workers); n > 0 {
			reads += n
			partitions++
		}
	}
	if partitions > 0 {
		s.ReadAmplification = math.Round(100*float64(reads)/float64(partitions)) / 100
	}
	return s
}

// countReaders counts the members that hold a range of a partition. Each reads the partition once, for all its workers.
func countReaders(workers []httpapi.WorkerOffset) int {
	members := make(map[string]struct{}, len(workers))
	for i := range workers {
		members[workers[i].MemberID] = struct{}{}
	}
	return len(members)
}

func partitionJSON(p *event.DescribedPartition) httpapi.RangePartition {
	out := httpapi.RangePartition{
		Topic: p.Topic, Partition: p.Partition, LowWatermark: p.Low.Offset, High: p.High.Offset, LowSince: instant(p.LowSince),
		LogStart: known(p.LogStart), LogEnd: known(p.LogEnd), Lag: offsetLag(p.LogEnd, p.Low.Offset),
		Frontier: make([]httpapi.Step, len(p.Steps)), Ranges: make([]httpapi.Range, len(p.Ranges)), Workers: []httpapi.WorkerOffset{},
	}
	for i, s := range p.Steps {
		out.Frontier[i] = httpapi.Step{Lo: s.Lo, Offset: s.Position.Offset, LeaderEpoch: s.Position.LeaderEpoch}
	}
	type worker struct{ member, id string }
	at := make(map[worker]int)
	for i := range p.Ranges {
		r := &p.Ranges[i]
		out.Ranges[i] = rangeJSON(p, r)
		if r.State == event.RangeFree {
			continue
		}
		offset := out.Ranges[i].Offset
		n, ok := at[worker{r.MemberID, r.Worker}]
		if !ok {
			n = len(out.Workers)
			at[worker{r.MemberID, r.Worker}] = n
			out.Workers = append(out.Workers, httpapi.WorkerOffset{Worker: r.Worker, MemberID: r.MemberID, Offset: offset})
		}
		w := &out.Workers[n]
		w.Offset = min(w.Offset, offset)
		w.Lag = offsetLag(p.LogEnd, w.Offset)
	}
	return out
}

func rangeJSON(p *event.DescribedPartition, r *event.DescribedRange) httpapi.Range {
	out := httpapi.Range{
		Lo: r.Range.Lo, Hi: r.Range.Hi, Worker: r.Worker, MemberID: r.MemberID, Plain: r.Plain, Lease: uint64(r.Lease),
		State: string(r.State), Since: instant(r.Since), Offset: p.Lowest(r.Range), Target: r.Target, Reason: r.Reason,
		Lane: r.Lane.Number, DelayMs: r.Lane.Delay.Milliseconds(),
	}
	if r.State == event.RangeDraining {
		out.Until = known(r.Until)
	}
	return out
}

// instant turns Unix milliseconds into a time; nil for 0, which stands for none.
func instant(ms int64) *time.Time {
	if ms <= 0 {
		return nil
	}
	t := time.UnixMilli(ms).UTC()
	return &t
}

// known returns nil for a negative number, which means unknown.
func known(n int64) *int64 {
	if n < 0 {
		return nil
	}
	return &n
}

func offsetLag(end, offset int64) *int64 {
	if end < 0 || offset < 0 {
		return nil
	}
	return known(max(0, end-offset))
}
