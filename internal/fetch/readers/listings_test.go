package readers

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestListOffsetsShowsTheResetPolicy(t *testing.T) {
	var r Registry
	now := time.Unix(1000, 0)
	fromStart := func(first int64) bool {
		tr := r.trace(&TraceQuery{ClientID: ClientOf("c", ""), Topic: "t", Within: time.Minute}, now)
		return tr.Listed.FromStart(first)
	}
	r.NoteListOffsets("c", "t", false, now.Add(-time.Hour))
	r.NoteListOffsets("c", "other", false, now)
	r.NoteListOffsets("other", "t", false, now)
	require.True(t, fromStart(0))
	require.False(t, fromStart(7))
	r.NoteListOffsets("c", "t", true, now)
	require.True(t, fromStart(7))
	r.NoteListOffsets("c", "t", false, now)
	for i := range 3 * maxListings {
		require.False(t, fromStart(0), "it may have reset to the end of an empty log")
		r.NoteListOffsets(strconv.Itoa(i), "t", true, now)
	}
	require.LessOrEqual(t, len(r.listings.young)+len(r.listings.old), 2*maxListings)
}
