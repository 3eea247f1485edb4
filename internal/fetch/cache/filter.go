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
	p.addSelection(s, selection)
	return selection.Whole
}

func (p *Part) addSelection(s *segment, selection split.Selection) {
	if selection.Size > 0 {
		p.selected = append(p.selected, selection)
		p.add(s, selection.Size, selection.Last+1)
	}
}

// encodeSelections turns the selections of all parts into batches. It holds no lock, as that takes time.
func (f *Fetch) encodeSelections() {
	c := f.cache
	for i := range f.Parts {
		p := &f.Parts[i]
		if len(p.selected) == 0 {
			continue
		}
		e := c.encoders.Get().(*split.Encoder)
		e.Reset(c.encoding(f.Uncompressed))
		estimate := 0
		for j, selection := range p.selected {
			e.Add(p.pinned[j].index, selection, p.Ranges, p.pinned[j].memory.pieces)
			estimate += selection.Size
		}
		out := e.Finish()
		marker := p.Records
		p.unpin()
		p.encoded = c.store(out.Pieces, out.Size(), 0)
		p.Records = append(p.encoded.appendRange(nil, 0, out.Size()), marker...)
		p.Size, f.size = p.Size+out.Size()-estimate, f.size+out.Size()-estimate
		e.Reset(split.Encoding{})
		c.encoders.Put(e)
	}
}
