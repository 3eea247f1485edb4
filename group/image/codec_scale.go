package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	inputRepartition = 1  // the flag bit of an input
	minScaledTopic   = 19 // bytes of an input or a changelog
)

func appendScaledApp(dst []byte, r *ScaledApp) []byte {
	dst = codec.AppendString(append(dst, byte(r.Phase)), r.Name)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Previous), r.Sequence)
	dst = codec.AppendVarint(dst, r.Since)
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(r.Factor)), int64(r.Target))
	dst = codec.AppendString(appendStrings(dst, r.ClientIDs), r.Note)
	dst = binary.AppendUvarint(dst, uint64(len(r.Inputs)))
	for _, in := range r.Inputs {
		var flags byte
		if in.Repartition {
			flags = inputRepartition
		}
		dst = append(codec.AppendString(dst, in.Topic), in.ID[:]...)
		dst = append(codec.AppendVarint(dst, int64(in.Partitions)), flags)
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Changelogs)))
	for _, c := range r.Changelogs {
		dst = append(codec.AppendString(dst, c.Topic), c.ID[:]...)
		dst = binary.AppendUvarint(codec.AppendVarint(dst, int64(c.Partitions)), uint64(len(c.Ends)))
		for _, end := range c.Ends {
			dst = codec.AppendVarint(dst, end)
		}
	}
	return dst
}

func readScaledApp(r *reader) *ScaledApp {
	a := &scale.App{Phase: scale.Phase(r.Byte()), Name: r.Name()}
	previous := r.Uvarint()
	a.Sequence = r.Uvarint()
	a.Since = r.Varint()
	a.Factor = r.Int32()
	a.Target = r.Int32()
	a.ClientIDs = r.strings()
	a.Note = string(r.Raw())
	for range r.Count(minScaledTopic) {
		in := scale.Input{Topic: r.Name(), ID: r.ID(), Partitions: r.Int32()}
		flags := r.Byte()
		if flags&^inputRepartition != 0 {
			r.Fail(codec.ErrRange)
		}
		in.Repartition = flags != 0
		a.Inputs = append(a.Inputs, in)
	}
	for range r.Count(minScaledTopic) {
		c := scale.Changelog{Topic: r.Name(), ID: r.ID(), Partitions: r.Int32()}
		for range r.Count(1) {
			c.Ends = append(c.Ends, r.Varint())
		}
		a.Changelogs = append(a.Changelogs, c)
	}
	if a.Validate() != nil {
		r.Fail(codec.ErrRange)
	}
	return &ScaledApp{Previous: previous, App: a}
}
