package image

import (
	"encoding/binary"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	// The flag bits of an input.
	inputRepartition = 1
	inputHistory     = 2
	inputRetired     = 4
	inputOrdered     = 8 // from cluster version 2 on

	appSparesDefaults = 0x80 // a flag bit beside the phase
	appAcceptsLate    = 0x40 // likewise
	appRefused        = 0x20 // likewise; a changelog follows the note
	appParted         = 0x10 // likewise; each input and changelog ends with its own factor
	minScaledTopic    = 19   // bytes of an input or a changelog
)

func appendScaledApp(dst []byte, r *ScaledApp) []byte {
	phase := byte(r.Phase)
	if r.SparesDefaults {
		phase |= appSparesDefaults
	}
	if r.AcceptsLate {
		phase |= appAcceptsLate
	}
	if r.Refused != "" {
		phase |= appRefused
	}
	if r.Parted {
		phase |= appParted
	}
	dst = codec.AppendString(append(dst, phase), r.Name)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Previous), r.Sequence)
	dst = codec.AppendVarint(dst, r.Since)
	dst = codec.AppendVarint(codec.AppendVarint(dst, int64(r.Factor)), int64(r.Target))
	dst = codec.AppendString(appendStrings(dst, r.ClientIDs), r.Note)
	if r.Refused != "" {
		dst = codec.AppendString(dst, r.Refused)
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Inputs)))
	for _, in := range r.Inputs {
		var flags byte
		if in.Repartition {
			flags = inputRepartition
		}
		if in.Retired {
			flags |= inputRetired
		}
		if in.Ordered {
			flags |= inputOrdered
		}
		if in.HasHistory() {
			flags |= inputHistory
		}
		dst = append(codec.AppendString(dst, in.Topic), in.ID[:]...)
		dst = append(codec.AppendVarint(dst, int64(in.Partitions)), flags)
		if in.HasHistory() {
			dst = appendLevels(codec.AppendVarint(codec.AppendVarint(dst, int64(in.Base)), int64(in.Growths)), in.Levels)
		}
		if r.Parted {
			dst = codec.AppendVarint(dst, int64(in.Kept))
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Changelogs)))
	for _, c := range r.Changelogs {
		dst = append(codec.AppendString(dst, c.Topic), c.ID[:]...)
		dst = appendLogEnds(codec.AppendVarint(dst, int64(c.Partitions)), c.Ends)
		if r.Parted {
			dst = codec.AppendVarint(codec.AppendVarint(dst, int64(c.Base)), int64(c.Kept))
			dst = codec.AppendVarint(dst, int64(c.Grown))
		}
	}
	return dst
}

func appendLevels(dst []byte, levels []scale.Level) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(levels)))
	for _, l := range levels {
		dst = codec.AppendVarint(codec.AppendVarint(dst, int64(l.Partition)), int64(l.FormerCount))
		dst = codec.AppendVarint(dst, l.End)
	}
	return dst
}

func readLevels(r *reader) (levels []scale.Level) {
	for range r.Count(3) {
		levels = append(levels, scale.Level{Partition: r.Int32(), FormerCount: r.Int32(), End: r.Varint()})
	}
	return levels
}

func appendLogEnds(dst []byte, ends []int64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ends)))
	for _, end := range ends {
		dst = codec.AppendVarint(dst, end)
	}
	return dst
}

func readLogEnds(r *reader) (ends []int64) {
	for range r.Count(1) {
		ends = append(ends, r.Varint())
	}
	return ends
}

func readScaledApp(r *reader) *ScaledApp {
	phase := r.Byte()
	a := &scale.App{Phase: scale.Phase(phase &^ (appSparesDefaults | appAcceptsLate | appRefused | appParted)), Name: r.Name()}
	a.SparesDefaults = phase&appSparesDefaults != 0
	a.AcceptsLate = phase&appAcceptsLate != 0
	a.Parted = phase&appParted != 0
	previous := r.Uvarint()
	a.Sequence = r.Uvarint()
	a.Since = r.Varint()
	a.Factor = r.Int32()
	a.Target = r.Int32()
	a.ClientIDs = r.strings()
	a.Note = string(r.Raw())
	if phase&appRefused != 0 {
		a.Refused = string(r.Raw())
	}
	for range r.Count(minScaledTopic) {
		in := scale.Input{Topic: r.Name(), ID: r.ID(), Partitions: r.Int32()}
		flags := r.Byte()
		if flags&inputHistory != 0 {
			in.Base = r.Int32()
			in.Growths = r.Int32()
			in.Levels = readLevels(r)
		}
		if a.Parted {
			in.Kept = r.Int32()
		}
		if flags&^(inputRepartition|inputHistory|inputRetired|inputOrdered) != 0 || in.HasHistory() != (flags&inputHistory != 0) {
			r.Fail(codec.ErrRange)
		}
		in.Repartition = flags&inputRepartition != 0
		in.Retired = flags&inputRetired != 0
		in.Ordered = flags&inputOrdered != 0
		a.Inputs = append(a.Inputs, in)
	}
	for range r.Count(minScaledTopic) {
		c := scale.Changelog{Topic: r.Name(), ID: r.ID(), Partitions: r.Int32(), Ends: readLogEnds(r)}
		if a.Parted {
			c.Base = r.Int32()
			c.Kept = r.Int32()
			c.Grown = r.Int32()
		}
		a.Changelogs = append(a.Changelogs, c)
	}
	if a.Validate() != nil || phase&appRefused != 0 && a.Refused == "" {
		r.Fail(codec.ErrRange)
	}
	return &ScaledApp{Previous: previous, App: a}
}

func appendReleases(dst []byte, r scale.Releases) []byte {
	dst = appendTraits(appendTraits(dst, r.Checked), r.Unchecked)
	return codec.AppendVarint(codec.AppendString(appendFlag(dst, r.Described), r.RefusedBy), int64(r.RefusedIn))
}

func appendTraits(dst []byte, traits scale.Traits) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(traits)))
	for _, t := range traits {
		dst = appendStrings(codec.AppendString(append(dst, byte(t.Kind)), t.Name), t.Topics)
	}
	return dst
}

func readTraits(r *reader) (traits scale.Traits) {
	for range r.Count(3) {
		traits = append(traits, scale.Trait{Kind: scale.TraitKind(r.Byte()), Name: string(r.Raw()), Topics: r.strings()})
	}
	return traits
}

func readCheckedApp(r *reader) *ScaledApp {
	a := readScaledApp(r)
	a.Releases = scale.Releases{Checked: readTraits(r), Unchecked: readTraits(r), Described: r.flag(), RefusedBy: string(r.Raw()), RefusedIn: r.Int32()}
	if a.Releases.IsZero() || a.Validate() != nil {
		r.Fail(codec.ErrRange)
	}
	return a
}
