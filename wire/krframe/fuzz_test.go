package krframe

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// fuzzFrame checks for any bytes that they are refused with ErrFrame, or read as something that is written and read again
// as the same: in the same bytes, unless there were tagged fields that are skipped, which make the frame longer.
func fuzzFrame(f *testing.F, c codec) {
	for _, v := range vectors(f, c.file) {
		f.Add(v.bytes(f))
	}
	for _, v := range vectors(f, "invalid.json") {
		if v.Kind == c.kind {
			f.Add(v.bytes(f))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := c.parse(b)
		if err != nil {
			require.ErrorIs(t, err, ErrFrame)
			return
		}
		kind, err := KindOf(b)
		require.NoError(t, err)
		require.Equal(t, c.kind, kind)
		written := c.append(nil, got)
		again, err := c.parse(written)
		require.NoError(t, err)
		require.Equal(t, got, again)
		if !bytes.Equal(b, written) {
			require.Greater(t, len(b), len(written))
		}
	})
}

func FuzzSubscription(f *testing.F)    { fuzzFrame(f, codecOf(KindSubscription)) }
func FuzzAssignment(f *testing.F)      { fuzzFrame(f, codecOf(KindAssignment)) }
func FuzzCommit(f *testing.F)          { fuzzFrame(f, codecOf(KindCommit)) }
func FuzzCommitResult(f *testing.F)    { fuzzFrame(f, codecOf(KindCommitResult)) }
func FuzzProgressRequest(f *testing.F) { fuzzFrame(f, codecOf(KindProgressRequest)) }
func FuzzProgress(f *testing.F)        { fuzzFrame(f, codecOf(KindProgress)) }
func FuzzFilter(f *testing.F)          { fuzzFrame(f, codecOf(KindFilter)) }

// FuzzMetadata checks that any text that is read as a frame is written again as it was, but for tagged fields.
func FuzzMetadata(f *testing.F) {
	for _, v := range vectors(f, "metadata.json") {
		f.Add(v.Text)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, isFrame, err := ParseMetadata(s)
		if !isFrame || err != nil {
			require.Nil(t, got)
			require.Equal(t, isFrame, err != nil)
			return
		}
		written := string(AppendMetadata(nil, got))
		if s != written {
			require.Greater(t, len(s), len(written))
		}
		again, _, err := ParseMetadata(written)
		require.NoError(t, err)
		require.Equal(t, got, again)
	})
}
