package protocol

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
)

// kindNodes is the record of what the daemons of a cluster know of one another. It is no record of groups: who applies the log
// keeps it apart from them.
const kindNodes = 11

// NodesKey is the key under which the materialised copy has it.
var NodesKey = []byte{3}

// IsNodes tells whether a record is one of the nodes, in whatever format, and not of groups.
func IsNodes(record []byte) bool { return len(record) > 1 && record[1] == kindNodes }

// The flag bits of a node.
const (
	nodeDraining = 1 << iota
	nodeGone
	nodeReturning
)

// AppendNodes appends the byte form of an image of the nodes to dst; the same bytes are its record and its value in the
// materialised copy.
func AppendNodes(dst []byte, im *nodes.Image) []byte {
	dst = binary.AppendUvarint(append(dst, recordFormat, kindNodes), im.Sequence)
	dst = binary.AppendUvarint(dst, uint64(len(im.Nodes)))
	for i := range im.Nodes {
		dst = appendNode(dst, &im.Nodes[i])
	}
	dst = binary.AppendUvarint(dst, uint64(len(im.Placement)))
	before := int32(-1)
	for _, p := range im.Placement {
		dst = appendVarint(dst, int64(p.Broker)-int64(before)-1)
		dst = binary.AppendUvarint(dst, p.Node)
		dst = binary.AppendUvarint(dst, uint64(len(p.Trail)))
		for _, n := range p.Trail {
			dst = binary.AppendUvarint(dst, n)
		}
		before = p.Broker
	}
	return dst
}

func appendNode(dst []byte, n *nodes.Node) []byte {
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
	dst = appendString(dst, n.Release)
	dst = appendString(dst, n.Host)
	for _, port := range []uint16{n.Bootstrap, n.FirstPort, n.LastPort} {
		dst = binary.AppendUvarint(dst, uint64(port))
	}
	dst = appendVarint(dst, int64(n.FirstBroker))
	dst = binary.AppendUvarint(dst, uint64(len(n.Settings)))
	for _, s := range n.Settings {
		dst = appendString(appendString(dst, s.Key), s.Value)
	}
	return dst
}

// DecodeNodes is the inverse of [AppendNodes], with the errors of [DecodeRecord].
func DecodeNodes(b []byte) (*nodes.Image, error) {
	r := reader{src: b}
	if f := r.byte(); r.err == nil && f != recordFormat {
		return nil, fmt.Errorf("%w: format %d, known is %d", ErrRecordFormat, f, recordFormat)
	}
	if kind := r.byte(); r.err == nil && kind != kindNodes {
		return nil, fmt.Errorf("protocol: a record of kind %d is none of the nodes", kind)
	}
	im := &nodes.Image{Sequence: r.uvarint()}
	if n := r.count(17); n > 0 {
		im.Nodes = make([]nodes.Node, n)
	}
	for i := range im.Nodes {
		readNode(&r, &im.Nodes[i])
		if i > 0 && im.Nodes[i].ID <= im.Nodes[i-1].ID {
			r.fail(errRange)
		}
	}
	if n := r.count(3); n > 0 {
		im.Placement = make([]nodes.Place, n)
	}
	before := int64(-1)
	for i := range im.Placement {
		step := r.varint()
		if step < 0 || step > math.MaxInt32-before-1 {
			r.fail(errRange)
			break
		}
		before += step + 1
		p := &im.Placement[i]
		p.Broker, p.Node = int32(before), r.uvarint()
		if n := r.count(1); n > 0 {
			p.Trail = make([]uint64, n)
		}
		for j := range p.Trail {
			p.Trail[j] = r.uvarint()
		}
	}
	if r.err == nil && len(r.src) > 0 {
		r.err = errTrailing
	}
	if r.err != nil {
		return nil, fmt.Errorf("protocol: a record of the nodes of %d bytes: %w", len(b), r.err)
	}
	return im, nil
}

func readNode(r *reader, n *nodes.Node) {
	n.ID = r.uvarint()
	flags := r.byte()
	if flags > nodeDraining|nodeGone|nodeReturning {
		r.fail(errRange)
	}
	n.Draining, n.Gone, n.Returning = flags&nodeDraining != 0, flags&nodeGone != 0, flags&nodeReturning != 0
	n.Run = r.uint64()
	n.Release, n.Host = r.name(), r.name()
	for _, port := range []*uint16{&n.Bootstrap, &n.FirstPort, &n.LastPort} {
		v := r.uvarint()
		if v > math.MaxUint16 {
			r.fail(errRange)
		}
		*port = uint16(v)
	}
	n.FirstBroker = r.int32()
	if c := r.count(2); c > 0 {
		n.Settings = make([]nodes.Setting, c)
	}
	for i := range n.Settings {
		n.Settings[i] = nodes.Setting{Key: r.name(), Value: r.name()}
		if i > 0 && n.Settings[i].Key <= n.Settings[i-1].Key {
			r.fail(errRange)
		}
	}
}
