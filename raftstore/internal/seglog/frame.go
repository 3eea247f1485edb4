package seglog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
)

const (
	// headSize is the size of a segment's head and of a frame's. Frames are padded to a multiple, so no head spans two sectors.
	headSize = 32
	// sector is the unit that a disk writes whole or not at all.
	sector = 512
	// padding ends every body, so that a frame's part of its last sector is never all zeros.
	padding = 0xff
)

// Kinds of frames.
const (
	kindChange = 1
	kindSeal   = 2 // the log goes on in the next segment
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Why there is no frame at an offset.
var (
	errUnwritten = errors.New("a sector of the frame is blank")
	errChecksum  = errors.New("the checksum does not match")
	errLength    = errors.New("a length is out of range")
)

// frame says: the log consists of the earlier records from first to base - 1, and then of these.
type frame struct {
	kind        byte
	first, base uint64
	records     [][]byte
}

func (f *frame) size() int {
	n := headSize
	for _, r := range f.records {
		n += 4 + len(r)
	}
	return (n/headSize + 1) * headSize
}

// headSum ties a frame to its segment and offset, so that neither a misdirected write nor a client's bytes pass for a frame.
func headSum(head []byte, salt uint32, offset int) uint32 {
	return crc32.Update(salt^uint32(offset), castagnoli, head[:headSize-4])
}

// encode returns the frame's bytes for an offset of a segment, in buf if that is large enough.
func (f *frame) encode(buf []byte, salt uint32, offset int) []byte {
	size := f.size()
	b := slices.Grow(buf[:0], size)[:headSize]
	for _, r := range f.records {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(r))), r...)
	}
	for len(b) < size {
		b = append(b, padding)
	}
	binary.BigEndian.PutUint32(b, uint32(f.kind)<<24)
	binary.BigEndian.PutUint32(b[4:], uint32(size))
	binary.BigEndian.PutUint64(b[8:], f.first)
	binary.BigEndian.PutUint64(b[16:], f.base)
	putSums(b, salt, offset)
	return b
}

func putSums(b []byte, salt uint32, offset int) {
	binary.BigEndian.PutUint32(b[24:], crc32.Checksum(b[headSize:], castagnoli))
	binary.BigEndian.PutUint32(b[28:], headSum(b, salt, offset))
}

// hasHead reports whether a frame begins at an offset of a segment's bytes.
func hasHead(data []byte, salt uint32, offset int) bool {
	b := data[offset:]
	return len(b) >= headSize && (b[0] == kindChange || b[0] == kindSeal) && binary.BigEndian.Uint32(b[28:]) == headSum(b, salt, offset)
}

// decodeFrame reads the frame at an offset of a segment's bytes. Its records are parts of data.
func decodeFrame(data []byte, salt uint32, offset int) (frame, error) {
	b := data[offset:]
	if !hasHead(data, salt, offset) {
		if blank(b[:min(len(b), sector-offset%sector)]) {
			return frame{}, errUnwritten
		}
		return frame{}, errChecksum
	}
	size := int(binary.BigEndian.Uint32(b[4:]))
	if size <= headSize || size > len(b) {
		return frame{}, errLength
	}
	body := b[headSize:size]
	if crc32.Checksum(body, castagnoli) != binary.BigEndian.Uint32(b[24:]) {
		for at := (offset/sector + 1) * sector; at < offset+size; at += sector {
			if blank(data[at:min(at+sector, offset+size)]) && blank(b[size:]) {
				return frame{}, errUnwritten
			}
		}
		return frame{}, errChecksum
	}
	f := frame{kind: b[0], first: binary.BigEndian.Uint64(b[8:]), base: binary.BigEndian.Uint64(b[16:])}
	for len(body) > 4 && body[0] != padding {
		end := 4 + int(binary.BigEndian.Uint32(body))
		if end > len(body) {
			return frame{}, errLength
		}
		f.records, body = append(f.records, body[4:end]), body[end:]
	}
	if f.size() != size || f.first > f.base {
		return frame{}, errLength
	}
	return f, nil
}

func blank(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }
