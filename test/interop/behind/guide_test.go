package behind

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	page     = "../../../docs/guides/behind.md"
	maxWords = 1500
)

var fenced = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// A guide is the page, with the addresses of the test's own Kafka and daemon in place of the printed ones.
type guide struct {
	t      *testing.T
	blocks []string // of commands and settings, in the page's order
	next   int
	dir    string
	env    []string
}

func openGuide(t *testing.T, kafka string) *guide {
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	require.LessOrEqual(t, len(strings.Fields(string(text))), maxWords)

	// The default ports may be taken. The environment moves them, so that the commands need no further flag.
	ports, err := realkafka.ReservePorts(10)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	p := ports.Numbers
	bootstrap := fmt.Sprint("127.0.0.1:", p[0])
	g := &guide{t: t, dir: t.TempDir()}
	require.NoError(t, os.Symlink(testbed.Binary(), filepath.Join(g.dir, "coordinatord")))
	g.env = []string{
		"PATH=" + g.dir, "COORDINATORD_LISTEN=" + bootstrap, "COORDINATORD_BOOTSTRAP=" + bootstrap,
		fmt.Sprint("COORDINATORD_HTTP=127.0.0.1:", p[1]), fmt.Sprintf("COORDINATORD_BROKER_PORTS=%d-%d", p[2], p[len(p)-1]),
	}
	addresses := strings.NewReplacer("kafka-1:9092", kafka, "daemon-1:9192", bootstrap, "daemon-1", "127.0.0.1")
	for _, m := range fenced.FindAllStringSubmatch(string(text), -1) {
		if m[1] != "text" {
			g.blocks = append(g.blocks, addresses.Replace(m[2]))
		}
	}
	return g
}

// take returns the page's next block, which must contain some words.
func (g *guide) take(words string) string {
	g.t.Helper()
	require.Less(g.t, g.next, len(g.blocks), "the page has no block left for %q", words)
	g.next++
	require.Contains(g.t, g.blocks[g.next-1], words)
	return g.blocks[g.next-1]
}

// setting returns the value of the next block, which sets bootstrap.servers.
func (g *guide) setting() string {
	const name = "bootstrap.servers="
	return strings.TrimSpace(strings.TrimPrefix(g.take(name), name))
}

func (g *guide) shell(ctx context.Context, block string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-ec", block)
	cmd.Dir, cmd.Env = g.dir, g.env
	return cmd
}

// try runs a block, and fails unless its output matches each pattern.
func (g *guide) try(block string, patterns []string) (string, error) {
	ctx, cancel := context.WithTimeout(g.t.Context(), 2*testbed.Patience)
	defer cancel()
	out, err := g.shell(ctx, block).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s%s: %w", block, out, err)
	}
	if i := slices.IndexFunc(patterns, func(p string) bool { return !regexp.MustCompile("(?m)" + p).Match(out) }); i >= 0 {
		return "", fmt.Errorf("%sdoes not print %s:\n%s", block, patterns[i], out)
	}
	g.t.Logf("$ %s%s", block, out)
	return string(out), nil
}

// run runs a block once.
func (g *guide) run(block string, patterns ...string) string {
	g.t.Helper()
	out, err := g.try(block, patterns)
	require.NoError(g.t, err)
	return out
}

// watch repeats a block, as a reader would, until its output matches each pattern.
func (g *guide) watch(block string, patterns ...string) {
	g.t.Helper()
	testbed.Until(g.t, 2*testbed.Patience, 5*testbed.Interval, "the output is as the page says", func() error {
		_, err := g.try(block, patterns)
		return err
	})
}
