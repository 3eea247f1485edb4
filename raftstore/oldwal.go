package raftstore

// This file reads the log store wal, which hashicorp/raft-wal v0.4 wrote. That library repairs the files that it opens, and ends the log
// at the first frame that it cannot read. This reader changes nothing, and verifies every checksum.
//
// The bbolt file wal-meta.db lists the segments, and says which of their entries count: a truncation changes only that list. A segment
// is a file of zeros that is filled from its start. Numbers are little-endian, and frames are padded to a multiple of 8 bytes:
//
//	segment  head 32 | append…
//	append   entry frame… | index frame, if the segment is full | commit frame
//	frame    kind 4 | length of the body 4 | body
//
// A commit frame has no body. In place of the length it has the CRC-32C of all bytes since the previous commit frame, or since the start
// of the file. The index frame is not needed here, so it does not matter whether a crash has left a segment half sealed.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	walMetaFile = "wal-meta.db"
	walName     = "%020d-%016x.wal" // BaseIndex, ID

	walHead      = 32
	walFrameHead = 8
	walSector    = 512 // the unit that a disk writes whole or not at all

	walEntry  = 1
	walIndex  = 2
	walCommit = 3
)

// walMeta is the JSON in wal-meta.db.
type walMeta struct {
	NextSegmentID uint64
	Segments      []walSegment
}

type walSegment struct {
	ID        uint64
	BaseIndex uint64    // of the first entry in the file
	MinIndex  uint64    // of the first entry that counts
	MaxIndex  uint64    // of the last entry that counts; set when the segment is sealed
	SealTime  time.Time // zero for the last segment, which takes the appends
}

// walSpan is where the body of an entry frame lies.
type walSpan struct {
	file           *os.File
	offset, length uint32
}

// openWAL verifies the segments, one in memory at a time, and remembers where their entries are.
func (l *oldLog) openWAL() error {
	segments, err := l.walSegments()
	if err != nil {
		return err
	}
	var spans []walSpan
	var data []byte
	for i, s := range segments {
		if i > 0 && (segments[i-1].SealTime.IsZero() || s.MinIndex != segments[i-1].MaxIndex+1) || s.BaseIndex == 0 || s.MinIndex < s.BaseIndex {
			return fmt.Errorf("the segments in %s do not follow each other", walMetaFile)
		}
		name := fmt.Sprintf(walName, s.BaseIndex, s.ID)
		var file *os.File
		file, data, err = l.readWALFile(name, data)
		if err != nil {
			return err
		}
		found, err := s.entries(data)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		for _, at := range found {
			spans = append(spans, walSpan{file, at.offset, at.length})
		}
	}
	if len(spans) == 0 {
		return nil
	}
	first := segments[0].MinIndex
	l.first, l.last = first, first+uint64(len(spans))-1
	l.read = func(index uint64, entry *raft.Log) error {
		at := spans[index-first]
		b := make([]byte, at.length)
		if _, err := at.file.ReadAt(b, int64(at.offset)); err != nil {
			return err
		}
		return decodeWALEntry(index, b, entry)
	}
	return nil
}

// walSegments reads the list of segments. A segment is listed before its file is created, so a file that is newer than the list shows
// that the list is lost, or that bbolt has fallen back on an older one.
func (l *oldLog) walSegments() ([]walSegment, error) {
	var meta walMeta
	if path := filepath.Join(l.path, walMetaFile); exists(path) {
		b, err := l.bucket(path, "wal-meta")
		if err != nil {
			return nil, fmt.Errorf("%s: %w", walMetaFile, err)
		}
		if v := b.Get([]byte("m")); v != nil {
			if err := json.Unmarshal(v, &meta); err != nil {
				return nil, fmt.Errorf("%s: %w", walMetaFile, err)
			}
		}
	}
	found, err := os.ReadDir(l.path)
	if err != nil {
		return nil, err
	}
	for _, f := range found {
		var base, id uint64
		if _, err := fmt.Sscanf(f.Name(), walName, &base, &id); err == nil && id >= meta.NextSegmentID {
			return nil, fmt.Errorf("%s is missing, or older than %s", walMetaFile, f.Name())
		}
	}
	return meta.Segments, nil
}

// readWALFile returns a segment's bytes, in buf if that is large enough. A missing file has none: a crash may come before its creation.
func (l *oldLog) readWALFile(name string, buf []byte) (*os.File, []byte, error) {
	file, err := os.Open(filepath.Join(l.path, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, buf[:0], nil
	}
	if err != nil {
		return nil, nil, err
	}
	l.files = append(l.files, file)
	info, err := file.Stat()
	if err != nil {
		return nil, nil, err
	}
	if info.Size() > 1<<30 { // a segment has 64 MiB, and the rest of its last append
		return nil, nil, fmt.Errorf("%s has %d bytes", name, info.Size())
	}
	if size := int(info.Size()); cap(buf) < size {
		buf = make([]byte, size+size/8) // the next segment may be a little larger
	}
	buf = buf[:info.Size()]
	_, err = file.ReadAt(buf, 0)
	return file, buf, err
}

// entries returns the entries that count, from a segment's bytes.
func (s *walSegment) entries(data []byte) ([]walSpan, error) {
	var spans []walSpan
	at := 0
	for {
		more, end, ok := walAppend(data, at)
		if !ok {
			break
		}
		spans, at = append(spans, more...), end
	}
	skip, keep := s.MinIndex-s.BaseIndex, uint64(len(spans))
	switch {
	case !s.SealTime.IsZero():
		keep = s.MaxIndex + 1 - s.BaseIndex
	case !walTorn(data, at):
		return nil, fmt.Errorf("the checksum of the append at byte %d does not match", at)
	case skip > 0: // a truncation that leaves nothing of a segment removes it
		keep = max(keep, skip+1)
	}
	if keep > uint64(len(spans)) || skip > keep {
		return nil, fmt.Errorf("it should reach entry %d, but is missing or damaged from byte %d", s.BaseIndex+keep-1, at)
	}
	return spans[skip:keep], nil
}

// walAppend reads the append that begins at an offset, and returns its entries and its end. ok is false unless it is whole.
func walAppend(data []byte, from int) (spans []walSpan, end int, ok bool) {
	for at := max(from, walHead); at+walFrameHead <= len(data); {
		kind, n := binary.LittleEndian.Uint32(data[at:]), binary.LittleEndian.Uint32(data[at+4:])
		body := at + walFrameHead
		switch {
		case kind == walCommit:
			return spans, body, at > from && n == crc32.Checksum(data[from:at], castagnoli)
		case kind != walEntry && kind != walIndex, int64(n) > int64(len(data)-body):
			return nil, 0, false
		case kind == walEntry:
			spans = append(spans, walSpan{offset: uint32(body), length: n})
		}
		at = body + (int(n)+7)&^7
	}
	return nil, 0, false
}

// walTorn reports whether the bytes after the last whole append can be dropped: they are zeros, or an append that a crash has cut short,
// and that was therefore never acknowledged. Everything else is damage.
func walTorn(data []byte, from int) bool {
	if blank(data[from:]) {
		return true
	}
	end := min(len(data), (len(bytes.TrimRight(data, "\x00"))+7)&^7)
	// An append was synced before the next one was written, so only the last can be torn.
	for at := from + walFrameHead; at < end; at += walFrameHead {
		if _, _, ok := walAppend(data, at); ok {
			return false
		}
	}
	// A torn append lacks its commit frame, or a sector before it. The frame is known by its kind or, if that is damaged, its checksum.
	commit := end - walFrameHead
	if commit <= from || binary.LittleEndian.Uint32(data[commit:]) != walCommit &&
		binary.LittleEndian.Uint32(data[commit+4:]) != crc32.Checksum(data[from:commit], castagnoli) {
		return true
	}
	for at := from; at < end; at += walSector - at%walSector {
		if blank(data[at:min(end, at+walSector-at%walSector)]) {
			return true
		}
	}
	return false
}

func blank(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

// decodeWALEntry reads the body of an entry frame: index, term and type as varints, data and extensions after their lengths, and the time
// of the append. The entry keeps parts of b.
func decodeWALEntry(index uint64, b []byte, entry *raft.Log) error {
	ok := true
	number := func() uint64 {
		v, n := binary.Uvarint(b)
		ok, b = ok && n > 0, b[max(n, 0):]
		return v
	}
	field := func() (v []byte) {
		n := number()
		if n > uint64(len(b)) {
			ok = false
			return nil
		}
		v, b = slices.Clip(b[:n]), b[n:]
		return v
	}
	*entry = raft.Log{Index: number(), Term: number(), Type: raft.LogType(number()), Data: field(), Extensions: field()}
	if !ok || entry.Index != index || entry.AppendedAt.UnmarshalBinary(b) != nil {
		return fmt.Errorf("%w: index %d cannot be decoded", errEntryDamaged, index)
	}
	return nil
}
