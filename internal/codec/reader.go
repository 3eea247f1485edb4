package codec

import (
	"encoding/binary"
	"errors"
	"math"
)

// The errors of a damaged record.
var (
	ErrShort    = errors.New("the bytes end too early")
	ErrRange    = errors.New("a number is out of range")
	ErrTrailing = errors.New("bytes are left over")
)

// Reader decodes a record. The first error is sticky and later reads return zero, so the caller checks Err once at the end. It never trusts
// a length: allocations are bounded by the remaining bytes.
type Reader struct {
	Src   []byte // the unread bytes
	Err   error
	Names *Interner // nil: names are copied
}

// Fail ends the reading with an error, unless there is one already.
func (r *Reader) Fail(err error) {
	if r.Err == nil {
		r.Err = err
	}
	r.Src = nil
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Src) == 0 {
		r.Fail(ErrShort)
		return 0
	}
	b := r.Src[0]
	r.Src = r.Src[1:]
	return b
}

// Uvarint reads an unsigned varint.
func (r *Reader) Uvarint() uint64 {
	if len(r.Src) > 0 && r.Src[0] < 0x80 {
		v := uint64(r.Src[0])
		r.Src = r.Src[1:]
		return v
	}
	v, n := binary.Uvarint(r.Src)
	if n <= 0 {
		r.Fail(ErrShort)
		return 0
	}
	r.Src = r.Src[n:]
	return v
}

// Varint reads a zigzag varint.
func (r *Reader) Varint() int64 {
	u := r.Uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// Int32 reads a zigzag varint that has to fit 32 bits.
func (r *Reader) Int32() int32 {
	v := r.Varint()
	if v < math.MinInt32 || v > math.MaxInt32 {
		r.Fail(ErrRange)
		return 0
	}
	return int32(v)
}

// Count reads the number of elements of a list, each of at least size bytes.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.Src)/size) {
		r.Fail(ErrShort)
		return 0
	}
	return int(n)
}

// Raw returns a length-prefixed slice of the source, without copying.
func (r *Reader) Raw() []byte {
	n := r.Count(1)
	b := r.Src[:n]
	r.Src = r.Src[n:]
	return b
}

// Bytes returns a copy; nil when there are none.
func (r *Reader) Bytes() []byte {
	b := r.Raw()
	if len(b) == 0 {
		return nil
	}
	return append([]byte(nil), b...)
}

// Name reads a string and interns it.
func (r *Reader) Name() string { return r.Names.intern(r.Raw()) }

// NamePtr reads a nullable string: its length plus one, or zero for null.
func (r *Reader) NamePtr() *string {
	n := r.Uvarint()
	if n == 0 {
		return nil
	}
	if n-1 > uint64(len(r.Src)) {
		r.Fail(ErrShort)
		return nil
	}
	s := r.Names.intern(r.Src[:n-1])
	r.Src = r.Src[n-1:]
	return &s
}

// Uint64 reads eight bytes, big-endian.
func (r *Reader) Uint64() uint64 {
	if len(r.Src) < 8 {
		r.Fail(ErrShort)
		return 0
	}
	v := binary.BigEndian.Uint64(r.Src)
	r.Src = r.Src[8:]
	return v
}

// ID reads the 16 bytes of an id.
func (r *Reader) ID() (id [16]byte) {
	if len(r.Src) < len(id) {
		r.Fail(ErrShort)
		return id
	}
	copy(id[:], r.Src)
	r.Src = r.Src[len(id):]
	return id
}

// AppendVarint appends a zigzag varint.
func AppendVarint(dst []byte, v int64) []byte { return binary.AppendVarint(dst, v) }

// AppendString appends a string with its length.
func AppendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

// AppendBytes appends bytes with their length.
func AppendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// AppendStringPtr appends a nullable string.
func AppendStringPtr(dst []byte, s *string) []byte {
	if s == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(*s))+1)
	return append(dst, *s...)
}
