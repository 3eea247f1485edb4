package split

import (
	"encoding/binary"
	"errors"
)

// record is the fields of a record up to its key.
type record struct {
	size      int   // bytes, its own length included
	body      int   // index at which the length of the key begins
	afterKey  int   // index at which the length of the value begins
	delta     int64 // of its offset from the batch's
	timeDelta int64
	key       []byte // nil: null
}

var errRecord = errors.New("a record in it is broken")

// next reads the first of the records: length, attributes, timestamp, offset and key. The value and the headers are not decoded.
func next(records []byte) (r record, err error) {
	length, at := varint(records, 0)
	if at < 0 || length < 0 || length > int64(len(records)-at) {
		return r, errRecord
	}
	r.size = at + int(length)
	records = records[:r.size]
	at++ // attributes: none is in use
	r.timeDelta, at = varint(records, at)
	if at < 0 {
		return r, errRecord
	}
	r.delta, at = varint(records, at)
	if at < 0 {
		return r, errRecord
	}
	r.body = at
	size, at := varint(records, at)
	if at < 0 || size > int64(len(records)-at) {
		return r, errRecord
	}
	if size >= 0 {
		r.key = records[at : at+int(size)]
	}
	r.afterKey = at + len(r.key)
	return r, nil
}

// lastHeader returns the value of the last header with a name, given the bytes of a record after its key. It returns nil if there is no
// such header, or its value is null. Broken headers count as missing; it is for the consumer to refuse them.
func lastHeader(afterKey []byte, name string) (value []byte) {
	_, at := field(afterKey, 0)
	if at < 0 {
		return nil
	}
	count, at := varint(afterKey, at)
	for ; count > 0 && at >= 0; count-- {
		var key, v []byte
		if key, at = field(afterKey, at); at < 0 {
			break
		}
		if v, at = field(afterKey, at); at >= 0 && string(key) == name {
			value = v
		}
	}
	return value
}

// field reads the length at an index of b and as many bytes. It returns the index after them, or -1 if b is too short.
func field(b []byte, at int) ([]byte, int) {
	size, at := varint(b, at)
	switch {
	case at < 0 || size > int64(len(b)-at):
		return nil, -1
	case size < 0:
		return nil, at
	}
	return b[at : at+int(size)], at + int(size)
}

// varint reads the number at an index of b and returns the index after it, or -1 if there is none. Most numbers of a record have one
// byte or two.
func varint(b []byte, at int) (int64, int) {
	if at+1 < len(b) {
		low, high := uint64(b[at]), uint64(b[at+1])
		if low < 0x80 {
			return int64(low>>1) ^ -int64(low&1), at + 1
		}
		if high < 0x80 {
			u := low&0x7f | high<<7
			return int64(u>>1) ^ -int64(u&1), at + 2
		}
	}
	if at > len(b) {
		return 0, -1
	}
	v, n := binary.Varint(b[at:])
	if n <= 0 {
		return 0, -1
	}
	return v, at + n
}
