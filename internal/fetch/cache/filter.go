package cache

import (
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// maxSelectedBytes bounds the records that one response selects by key range. Unlike the batches of a bucket, they take memory of their
// own until the response is written.
const maxSelectedBytes = 4 << 20

// selectFrom adds the records of a part's key ranges in an indexed segment to its result, and reports whether none is left.
func (p *Part) selectFrom(s *segment, limit limits) (whole bool) {
	selection := s.index.Select(p.Ranges, p.reached.offset, limit.bytes, limit.first)
	p.addSelection(s, selection, selection.Size)
	return selection.Whole
}

// addSelection adds records whose batches are expected to have at most size bytes.
func (p *Part) addSelection(s *segment, selection split.Selection, size int) {
	if selection.Size > 0 {
		p.selected = append(p.selected, selection)
		p.expected += size
		p.add(s, size, selection.Last+1)
	}
}

// encodeSelections turns the selections of all parts into batches, and reports whether they keep the limits as far as was expected. It
// holds no lock, as that takes time.
func (f *Fetch) encodeSelections() (fit bool) {
	c, before := f.cache, f.size
	fit = true
	for i := range f.Parts {
		p := &f.Parts[i]
		if len(p.selected) == 0 {
			continue
		}
		e := c.encoders.Get().(*split.Encoder)
		e.Reset(c.encoding(f.Uncompressed))
		plain := 0
		for j, selection := range p.selected {
			e.Add(p.pinned[j].indexOf(p), selection, p.Ranges, p.pinned[j].memory.pieces)
			plain += selection.Size
		}
		out := e.Finish()
		marker := p.Records
		p.unpin()
		p.encoded = c.store(out.Pieces, out.Size(), 0)
		p.Records = append(p.encoded.appendRange(nil, 0, out.Size()), marker...)
		excess := out.Size() - p.expected
		p.Size += excess
		f.size += excess
		fit = fit && (excess <= 0 || p.Size <= int(p.MaxBytes))
		if p.Lane != nil && f.Uncompressed == 0 && (p.full || excess > 0) {
			p.log.noteShrinking(p, float64(plain)/float64(out.Size()))
		}
		e.Reset(split.Encoding{})
		c.encoders.Put(e)
	}
	return fit && f.size <= max(before, f.MaxBytes)
}

// noteShrinking notes the factor by which the records of a lane have shrunk. Kafka's limits count compressed bytes; by uncompressed ones,
// a consumer would need several times the round trips. The lock is not held.
func (l *logCache) noteShrinking(p *Part, factor float64) {
	const (
		margin = 0.85 // a result that is too large is encoded twice
		most   = 4    // bounds the segments that one result pins
	)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lane(p.laneID()).shrinks = min(factor*margin, most)
}
