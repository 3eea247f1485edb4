package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDevSaysWhatToTypeNext(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "flights:1")
	produce(t, d.logged(`produce: .*kcat -b (\S+) -P -t flights`), "flights", 0, 1)
	consumeGroup(t, d.Bootstrap, d.logged(`consume: .* -G (\S+) flights`), "flights", 1)
	r := runCommand(t, nil, strings.Fields(d.logged(`(?s:serving.*)look: +\S+ (.*)\n`))...)
	require.Contains(t, r.stdout, "flights", r.stderr)
	r = runCommand(t, nil, strings.Fields(d.logged(`  lanes: +\S+ (.*) #`))...)
	require.Contains(t, r.stdout, "Lanes are on", r.stderr)
	require.Equal(t, d.HTTP, d.logged(`browse: +http://(.*)/`))
	require.Equal(t, "BOOTSTRAP="+d.Bootstrap+"\n", d.stdout())
}
