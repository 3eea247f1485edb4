package nodes

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// CopyKey is the key of the image in the materialised copy.
var CopyKey = []byte{3}

// IsRecord reports whether a record is an image of the nodes, in any format.
func IsRecord(record []byte) bool { return len(record) > 1 && record[1] == codec.KindNodes }

// The flag bits of a node.
const (
	nodeDraining = 1 << iota
	nodeGone
	nodeReturning
)

// Append appends the byte form of an image of the nodes to dst; the same bytes are its record and its value in the
// materialised copy.
func Append(dst []byte, im *Image) []byte {
	dst = binary.AppendUvarint(append(dst, codec.Format, codec.KindNodes), im.Sequence)
	dst = binary.AppendUvarint(dst, uint64(len(im.Nodes)))
	for i := range im.Nodes {
		dst = appendNode(dst, &im.Nodes[i])
	}
	dst = binary.AppendUvarint(dst, uint64(len(im.Placement)))
	before := int32(-1)
	for _, p := range im.Placement {
		dst = codec.AppendVarint(dst, int64(p.Broker)-int64(before)-1)
		dst = binary.AppendUvarint(dst, p.Node)
		dst = binary.AppendUvarint(dst, uint64(len(p.Trail)))
		for _, n := range p.Trail {
			dst = binary.AppendUvarint(dst, n)
		}
		before = p.Broker
	}
	return dst
}

func appendNode(dst []byte, n *Node) []byte {
	dst = binary.AppendUvarint(dst, n.ID)
	var flags byte
	if n.Draining {
		flags |= nodeDraining
	}
	if n.Gone {
		flags |= nodeGone
	}
	if n.Returning {
		flags |= nodeReturning
	}
	dst = binary.BigEndian.AppendUint64(append(dst, flags), n.Run)
	dst = codec.AppendString(dst, n.Release)
	dst = codec.AppendString(dst, n.Host)
	for _, port := range []uint16{n.Bootstrap, n.FirstPort, n.LastPort} {
		dst = binary.AppendUvarint(dst, uint64(port))
	}
	dst = codec.AppendVarint(dst, int64(n.FirstBroker))
	dst = binary.AppendUvarint(dst, uint64(len(n.Settings)))
	for _, s := range n.Settings {
		dst = codec.AppendString(codec.AppendString(dst, s.Key), s.Value)
	}
	return dst
}

// Decode is the inverse of [Append]. An error wraps [codec.ErrFormat], or is about damaged bytes.
func Decode(b []byte) (*Image, error) {
	r := codec.Reader{Src: b}
	if f := r.Byte(); r.Err == nil && f != codec.Format {
		return nil, fmt.Errorf("%w: format %d, known is %d", codec.ErrFormat, f, codec.Format)
	}
	if kind := r.Byte(); r.Err == nil && kind != codec.KindNodes {
		return nil, fmt.Errorf("cannot decode the node registry: unexpected record kind %d", kind)
	}
	im := &Image{Sequence: r.Uvarint()}
	if n := r.Count(17); n > 0 {
		im.Nodes = make([]Node, n)
	}
	for i := range im.Nodes {
		readNode(&r, &im.Nodes[i])
		if i > 0 && im.Nodes[i].ID <= im.Nodes[i-1].ID {
			r.Fail(codec.ErrRange)
		}
	}
	if n := r.Count(3); n > 0 {
		im.Placement = make([]BrokerNode, n)
	}
	before := int64(-1)
	for i := range im.Placement {
		step := r.Varint()
		if step < 0 || step > math.MaxInt32-before-1 {
			r.Fail(codec.ErrRange)
			break
		}
		before += step + 1
		p := &im.Placement[i]
		p.Broker, p.Node = int32(before), r.Uvarint()
		if n := r.Count(1); n > 0 {
			p.Trail = make([]uint64, n)
		}
		for j := range p.Trail {
			p.Trail[j] = r.Uvarint()
		}
	}
	if r.Err == nil && len(r.Src) > 0 {
		r.Err = codec.ErrTrailing
	}
	if r.Err != nil {
		return nil, fmt.Errorf("cannot decode the node registry (%d bytes): %w", len(b), r.Err)
	}
	return im, nil
}

func readNode(r *codec.Reader, n *Node) {
	n.ID = r.Uvarint()
	flags := r.Byte()
	if flags > nodeDraining|nodeGone|nodeReturning {
		r.Fail(codec.ErrRange)
	}
	n.Draining, n.Gone, n.Returning = flags&nodeDraining != 0, flags&nodeGone != 0, flags&nodeReturning != 0
	n.Run = r.Uint64()
	n.Release, n.Host = r.Name(), r.Name()
	for _, port := range []*uint16{&n.Bootstrap, &n.FirstPort, &n.LastPort} {
		v := r.Uvarint()
		if v > math.MaxUint16 {
			r.Fail(codec.ErrRange)
		}
		*port = uint16(v)
	}
	n.FirstBroker = r.Int32()
	if c := r.Count(2); c > 0 {
		n.Settings = make([]Setting, c)
	}
	for i := range n.Settings {
		n.Settings[i] = Setting{Key: r.Name(), Value: r.Name()}
		if i > 0 && n.Settings[i].Key <= n.Settings[i-1].Key {
			r.Fail(codec.ErrRange)
		}
	}
}
