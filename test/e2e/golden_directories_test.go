package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/golden"
)

func goldenDirectory(t *testing.T, name string) string {
	t.Helper()
	return golden.Unpack(t, "../../testdata/directories/"+name+".zip")
}

// These directories hold their offset in the log only. Each daemon keeps the --raft-log-store with which its directory was written.
func TestGoldenDirectoriesOpenAndConvert(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"bbolt-v0.1.0", "wal-v0.1.0", "bbolt", "wal", "segments", "segments-v0.3.0", "wal-v0.5.0"} {
		t.Run(name, func(t *testing.T) {
			dir := goldenDirectory(t, name)
			store, _, _ := strings.Cut(name, "-")
			require.Contains(t, runCommand(t, nil, "cluster", "recover", "--data-dir", dir).stdout, "nothing was changed")
			require.Regexp(t, `(?m)^orders +0 +42 `, runCommand(t, nil, "inspect", "--data-dir", dir, "--group", "billing").stdout)
			var got inspection
			require.NoError(t, json.Unmarshal([]byte(runCommand(t, nil, "inspect", "--data-dir", dir, "--output", "json").stdout), &got))
			require.Equal(t, store, got.LogStore)

			args := []string{"dev", "--data-dir", dir, "--offsets.retention.minutes", "50000000", "--raft-log-store", store}
			d := start(t, append(args, freePorts(t, 1).args()...)...)
			require.NoError(t, commitOffset(t, adminClient(t, d.Bootstrap), "billing", "orders", 1, 7))
			d.Kill()

			r := runCommand(t, nil, "inspect", "--data-dir", dir, "--group", "billing")
			require.Regexp(t, `(?m)^orders +0 +42 .*\norders +1 +7 `, r.stdout)
			require.Contains(t, r.stdout, "format 2, log in segments")
		})
	}
}
