package testbed

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A Description is the file to which an application writes the description of its topology at its start; see Streams.java.
type Description string

// NewDescription returns a file that does not exist yet.
func NewDescription(t *testing.T) Description {
	return Description(filepath.Join(t.TempDir(), "topology.txt"))
}

// Setting returns the application's setting.
func (d Description) Setting() string { return "description.file=" + string(d) }

// Flag returns the flag of streams scale.
func (d Description) Flag() string { return "--topology=" + string(d) }

// PerKey returns the flag that vouches for all processors.
func (d Description) PerKey(t *testing.T) string {
	text, err := os.ReadFile(string(d))
	require.NoError(t, err)
	var names []string
	for _, match := range regexp.MustCompile(`Processor: (\S+)`).FindAllStringSubmatch(string(text), -1) {
		names = append(names, match[1])
	}
	return "--per-key=" + strings.Join(names, ",")
}
