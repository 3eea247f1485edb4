package split

import (
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// divide notes which records of a batch belong to which share. After an error it is as if the batch had not been there.
func (s *Splitter) divide(b batch) error {
	if b.count() == 0 {
		return nil
	}
	parts, runs := len(s.parts), len(s.runs)
	records, with := []byte(b[headerSize:]), b.codec()
	stored, again := len(records), false
	if with != codecNone {
		start := len(s.plain)
		plain, err := s.codecs.decompress(s.plain, records, with)
		if err != nil {
			return fmt.Errorf("its records, compressed with %v: %w", with, err)
		}
		s.plain = plain
		records = plain[start:]
		again = len(records) >= wellCompressed*stored
	}
	records, err := s.sort(b, records)
	for i := range s.parts[parts:] {
		p := &s.parts[parts+i]
		s.part[p.sub] = 0
		again = again || p.size > max(stored, largePart)
	}
	if err == nil && again {
		err = s.pack(records, parts, runs, with)
	}
	if err != nil {
		s.parts, s.runs = s.parts[:parts], s.runs[:runs]
		return err
	}
	s.size += len(records)
	s.batches = append(s.batches, source{records: records, parts: len(s.parts), runs: len(s.runs)})
	return nil
}

// sort makes the parts and the runs of a batch, and returns the records that they stand for.
func (s *Splitter) sort(b batch, records []byte) (kept []byte, err error) {
	base, most, own := b.base(), int64(b.lastDelta()), len(s.runs)
	kept = records
	for range b.count() {
		r, err := next(records)
		if err != nil {
			return nil, err
		}
		if r.delta < 0 || r.delta > most {
			return nil, errors.New("a record lies outside of its offsets")
		}
		offset := base + r.delta
		if records = records[r.size:]; offset < s.start && len(s.runs) == own {
			kept = records
			continue
		}
		sub := fetch.Rule{Partitions: s.partitions, Factor: s.factor}.Bucket(r.key, offset)
		if s.part[sub] == 0 {
			s.parts = append(s.parts, part{of: b, sub: sub, first: offset, last: offset})
			s.part[sub] = int32(len(s.parts))
		}
		i := s.part[sub] - 1
		p := &s.parts[i]
		p.count++
		p.gap = max(p.gap, int32(offset-p.last-1))
		p.first, p.last = min(p.first, offset), max(p.last, offset)
		p.size += r.size
		if n := len(s.runs); n > own && s.runs[n-1].part == i {
			s.runs[n-1].size += int32(r.size)
		} else {
			s.runs = append(s.runs, run{part: i, size: int32(r.size)})
		}
	}
	if len(records) > 0 {
		return nil, errors.New("there is more behind its last record")
	}
	return kept, nil
}

// pack compresses each part of the last batch, unless that makes it larger. Its runs are not needed any more.
func (s *Splitter) pack(records []byte, parts, runs int, with codec) error {
	apart, at := make([]byte, len(records)), 0
	for i := range s.parts[parts:] {
		p := &s.parts[parts+i]
		p.at, at = at, at+p.size
	}
	s.scatter(apart, records, s.runs[runs:])
	s.runs = s.runs[:runs]
	for i := range s.parts[parts:] {
		p := &s.parts[parts+i]
		plain, start := apart[p.at-p.size:p.at], len(s.packed)
		packed, err := s.codecs.compress(s.packed, plain, with)
		if err != nil {
			return err
		}
		s.packed = packed
		if p.packed, p.codec = packed[start:], with; len(p.packed) >= p.size {
			p.packed, p.codec = plain, codecNone
		}
		p.size = len(p.packed)
	}
	return nil
}

// scatter copies each run of records to where its part is.
func (s *Splitter) scatter(to, records []byte, runs []run) {
	for _, r := range runs {
		p := &s.parts[r.part]
		p.at += copy(to[p.at:], records[:r.size])
		records = records[r.size:]
	}
}

// write makes the shares of the portion at hand.
func (s *Splitter) write(place func(size int) []byte) []Share {
	shares := make([]Share, s.factor)
	if len(s.parts) == 0 {
		return shares
	}
	sizes, counts, total := make([]int, s.factor), make([]int, s.factor), 0
	for i := range s.parts {
		p := &s.parts[i]
		sizes[p.sub] += headerSize + p.size
		counts[p.sub]++
		total += headerSize + p.size
	}
	memory, batches := place(total), make([]Batch, len(s.parts))
	at := 0
	for sub, size := range sizes {
		shares[sub].Bytes = memory[at : at : at+size]
		shares[sub].Batches, batches = batches[:0:counts[sub]], batches[counts[sub]:]
		sizes[sub], at = at, at+size // from here on: where the next part goes
	}
	parts, runs := 0, 0
	for _, b := range s.batches {
		own := s.parts[parts:b.parts]
		for i := range own {
			p, share := &own[i], &shares[own[i].sub]
			p.at = sizes[p.sub] + copy(memory[sizes[p.sub]:], p.of[:headerSize])
			sizes[p.sub] = p.at + p.size
			share.Bytes = share.Bytes[:len(share.Bytes)+headerSize+p.size]
			share.Batches = append(share.Batches, Batch{End: int32(len(share.Bytes)), Gap: p.gap, First: p.first, Last: p.last})
			copy(memory[p.at:], p.packed)
		}
		s.scatter(memory, b.records, s.runs[runs:b.runs])
		for i := range own {
			end := sizes[own[i].sub]
			batch(memory[end-own[i].size-headerSize:end]).seal(own[i].codec, own[i].count)
		}
		parts, runs = b.parts, b.runs
	}
	return shares
}
