package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec"
)

func TestSectionsAscend(t *testing.T) {
	var previous uint64
	for _, s := range sections {
		require.Greater(t, s.tag, previous)
		previous = s.tag
	}
}

func TestSectionsWrapEveryKindOfImage(t *testing.T) {
	var got byte
	known := []section{{
		tag:     7,
		present: func(*GroupImage) bool { return true },
		append:  func(dst []byte, _ *GroupImage) []byte { return append(dst, 42) },
		read:    func(r *reader, _ *GroupImage) { got = r.Byte() },
	}}
	for name, rec := range samples() {
		g, ok := rec.(*GroupImage)
		if !ok {
			continue
		}
		got = 0
		r := reader{codec.Reader{Src: appendTaggedImage(nil, g, known)[2:]}}
		require.Equal(t, appendUntaggedImage(nil, g), AppendRecord(nil, readTaggedImage(&r, known)), name)
		require.NoError(t, r.Err, name)
		require.EqualValues(t, 42, got, name)

		for tail, want := range map[string]error{
			"\x00":                   codec.ErrRange,
			"\x01\x08\x01a":          ErrRecordFormat,
			"\x01\x07\x00":           codec.ErrShort,
			"\x01\x07\x02ab":         codec.ErrTrailing,
			"\x02\x07\x01a\x07\x01a": codec.ErrRange,
		} {
			r := reader{codec.Reader{Src: append(appendUntaggedImage(nil, g), tail...)}}
			readTaggedImage(&r, known)
			require.ErrorIs(t, r.Err, want, "%s with %q", name, tail)
		}
	}
}
