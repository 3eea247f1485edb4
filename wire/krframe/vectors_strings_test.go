package krframe

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// field64 matches a JSON field that has 64 bits in a frame.
var field64 = regexp.MustCompile(`("(?:applied|epoch|lease|offset|reset_millis|until)": )(-?\d+)`)

// JavaScript rounds large JSON numbers, so each vector file with 64-bit fields has a copy in which they are strings.
func TestVectorsWith64BitNumbersAsStrings(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(vectorDir, "*.json"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			original, err := os.ReadFile(file)
			require.NoError(t, err)
			want := field64.ReplaceAll(original, []byte(`$1"$2"`))
			requireNumbersFit32Bits(t, want)

			copyPath := filepath.Join(vectorDir, "strings", filepath.Base(file))
			if bytes.Equal(original, want) {
				require.NoFileExists(t, copyPath)
				return
			}
			got, err := os.ReadFile(copyPath)
			require.NoError(t, err)
			require.JSONEq(t, string(want), string(got))
		})
	}
}

func requireNumbersFit32Bits(t *testing.T, text []byte) {
	t.Helper()
	for dec := json.NewDecoder(bytes.NewReader(text)); ; {
		token, err := dec.Token()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		if n, ok := token.(float64); ok {
			require.LessOrEqual(t, math.Abs(n), float64(math.MaxUint32))
		}
	}
}
