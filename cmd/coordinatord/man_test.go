package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestManPages(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "man1")
	require.Equal(t, exitUsage, runCommand(t, []string{"SOURCE_DATE_EPOCH=today"}, "man", dir).code)
	require.NoDirExists(t, dir)

	require.Equal(t, exitOK, runCommand(t, []string{"SOURCE_DATE_EPOCH=86400"}, "man", dir).code)
	for name, want := range map[string]string{
		"coordinatord.1":                 `.BR coordinatord\-serve (1)`,
		"coordinatord-serve.1":           `(default 9193\-9224)`,
		"coordinatord-groups-describe.1": ".TH COORDINATORD-GROUPS-DESCRIBE 1 1970-01-02 ",
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, string(page), want)
	}
}

func TestManTextStaysText(t *testing.T) {
	t.Parallel()
	require.Equal(t, `\&.dir \[u2026]`+"\n.PP\n.nf\n"+`  a \-\-b \(aqc\en\(aq`+"\n.fi", manParagraphs(".dir …\n\n  a --b 'c\\n'\n"))
}
