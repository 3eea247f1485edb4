package e2e

import (
	"math"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// Kafka takes any string of up to 32767 bytes as a group's name, also those that mean something in a URL.
func TestCommandsFindGroupsOfAnyName(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:1")
	client := kadm.NewClient(kafkaClient(t, d.Bootstrap))
	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	for i, name := range []string{".", "..", "/", "a/../b", "a/key", "key", "%2E?#", strings.Repeat("?", math.MaxInt16)} {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			require.NoError(t, client.CommitAllOffsets(testContext(t), name, offsets))
			for _, args := range [][]string{{"groups", "describe", name}, {"whois", "--group", name, "--topic", "t", "--key", "k"}} {
				r := runCommand(t, nil, append(args, "--http", d.HTTP, "--output", "json")...)
				require.Equal(t, exitOK, r.code, r.stderr)
				require.Contains(t, r.stdout, `"group": "`+name+`"`)
			}
		})
	}
	t.Run("too long", func(t *testing.T) {
		r := runCommand(t, nil, "groups", "describe", strings.Repeat("?", 1<<16), "--http", d.HTTP)
		require.Equal(t, exitUsage, r.code)
		require.Contains(t, r.stderr, "too long")
	})
	t.Run("missing", func(t *testing.T) {
		for _, args := range [][]string{{"groups", "describe", "none"}, {"whois", "--group", "none", "--topic", "t", "--key", "k"}} {
			require.Equal(t, result{exitFailed, "", "coordinatord: there is no group none\n"}, runCommand(t, nil, append(args, "--http", d.HTTP)...))
		}
	})
}
