package mark

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Daemons exchange runs and claims in this encoding, inside their JSON messages, and a stopped daemon leaves its runs in a file. A report
// follows nearly every response, so it has to be cheap, and a client id need not be UTF-8.
//
// A list is its elements, one after another. Each begins with its reader: a byte of the kinds below and its fields, then the partition and
// the two bounds of the range. Numbers are varints.

// The kinds of reader.
const (
	newReader     = iota // the client, the topic and the topic id follow; the order is the zero rule
	sameReader           // these and the order are those of the element before
	orderedReader        // as newReader, and the order follows; only groups of cluster version 2 have one
)

func appendReader(dst []byte, r, before *Reader) []byte {
	switch p := &r.Place; {
	case before != nil && r.Client == before.Client && p.Topic == before.Place.Topic && p.ID == before.Place.ID && p.Order == before.Place.Order:
		dst = append(dst, sameReader)
	case p.Order == order.Rule{}:
		dst = appendNames(append(dst, newReader), r)
	default:
		dst = codec.AppendString(appendNames(append(dst, orderedReader), r), p.Order.String())
	}
	l := &r.Place.Lane
	return binary.AppendUvarint(binary.AppendUvarint(codec.AppendVarint(dst, int64(l.Partition)), uint64(l.Range.Lo)), uint64(l.Range.Hi))
}

func appendNames(dst []byte, r *Reader) []byte {
	dst = codec.AppendString(codec.AppendString(dst, r.Client.ID), r.Client.Host)
	return append(codec.AppendString(dst, r.Place.Topic), r.Place.ID[:]...)
}

// readReader replaces the reader of the element before.
func readReader(in *codec.Reader, r *Reader) {
	kind := in.Byte()
	if kind != sameReader {
		r.Client = lane.Client{ID: string(in.Raw()), Host: string(in.Raw())}
		r.Place = Place{Topic: string(in.Raw()), ID: in.ID()}
	}
	if kind > orderedReader || kind == orderedReader && r.Place.Order.UnmarshalText(in.Raw()) != nil {
		in.Fail(codec.ErrRange)
	}
	partition := in.Int32()
	lo, hi := in.Uvarint(), in.Uvarint()
	if r.Place.Topic == "" || lo > hi || hi > math.MaxUint32 {
		in.Fail(codec.ErrRange)
	}
	r.Place.Lane = lane.Lane{Partition: partition, Range: keyrange.Range{Lo: uint32(lo), Hi: uint32(hi)}}
}

// AppendRuns appends a list of runs: after its reader, each has its kind, From and To.
func AppendRuns(dst []byte, runs []Run) []byte {
	var before *Reader
	for i := range runs {
		r := &runs[i]
		dst = codec.AppendVarint(codec.AppendVarint(append(appendReader(dst, &r.Reader, before), byte(r.Kind)), r.From), r.To)
		before = &r.Reader
	}
	return dst
}

// ReadRuns decodes the result of [AppendRuns].
func ReadRuns(src []byte) (runs []Run, err error) {
	in := codec.Reader{Src: src}
	for r := (Run{}); len(in.Src) > 0; {
		readReader(&in, &r.Reader)
		r.Kind = Kind(in.Byte())
		r.From, r.To = in.Varint(), in.Varint()
		if r.Kind > Empty || r.From > r.To {
			in.Fail(codec.ErrRange)
		}
		runs = append(runs, r)
	}
	if in.Err != nil {
		return nil, in.Err
	}
	return runs, nil
}

// AppendClaims appends a list of claims: after its reader, each has its offset, RefusedFor and AdmittedAgo, in nanoseconds.
func AppendClaims(dst []byte, claims []Claim) []byte {
	var before *Reader
	for i := range claims {
		c := &claims[i]
		dst = codec.AppendVarint(appendReader(dst, &c.Reader, before), c.Offset)
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(c.RefusedFor)), int64(c.AdmittedAgo))
		before = &c.Reader
	}
	return dst
}

// ReadClaims decodes the result of [AppendClaims].
func ReadClaims(src []byte) (claims []Claim, err error) {
	in := codec.Reader{Src: src}
	for c := (Claim{}); len(in.Src) > 0; {
		readReader(&in, &c.Reader)
		c.Offset = in.Varint()
		c.RefusedFor, c.AdmittedAgo = time.Duration(in.Varint()), time.Duration(in.Varint())
		claims = append(claims, c)
	}
	if in.Err != nil {
		return nil, in.Err
	}
	return claims, nil
}
