package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAGroupIsAnArgumentOrAFlag(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	produce(t, d.Bootstrap, "orders", 0, 1)
	consumeGroup(t, d.Bootstrap, "billing", "orders", 1)
	for _, command := range []string{
		"lanes enable", "lanes check", "lanes disable", "groups describe", "groups reset-offsets --all-topics --to-earliest",
		"whois --topic orders --key k", "groups export --to " + upstreamOf(d),
	} {
		for _, form := range []string{" billing", " --group billing"} {
			r := d.run(strings.Fields(command + form)...)
			require.Equal(t, exitOK, r.code, "%s: %s", command+form, r.stderr)
		}
	}
	for _, command := range []string{"lanes enable", "whois --topic orders --key k"} {
		require.Equal(t, exitUsage, d.run(strings.Fields(command+" billing --group other")...).code, command)
	}
}
