package worker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorTextsAreCutBetweenCharacters(t *testing.T) {
	const text = "zu groß für alles"
	for most, want := range map[int]string{0: "", 6: "zu gro", 7: "zu gro", 8: "zu groß", 100: text} {
		require.Equal(t, want, truncate(text, most))
	}
}
