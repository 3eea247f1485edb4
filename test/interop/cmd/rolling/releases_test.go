package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mixed is three daemons beside a stand-in for Kafka, which began with an earlier release.
type mixed struct {
	*lab.Cluster
	t       *testing.T
	current string // the binary of this tree
	offset  int64  // the last commit
}

func startMixed(t *testing.T, bin, current string) *mixed {
	m := &mixed{t: t, current: current}
	m.Cluster = lab.StartForTest(t, lab.Options{Bin: bin, StandIn: []kfake.Opt{kfake.SeedTopics(1, "orders")}})
	m.commitsThrough(m.Nodes...)
	return m
}

// commitsThrough requires that each node has the last commit, and takes another.
func (m *mixed) commitsThrough(nodes ...*lab.Node) {
	m.t.Helper()
	for _, n := range nodes {
		client, err := kgo.NewClient(kgo.SeedBrokers(n.Bootstrap))
		require.NoError(m.t, err)
		admin := kadm.NewClient(client)
		lab.Await(m.t, func(a *lab.Attempt) {
			offsets, err := admin.FetchOffsets(m.t.Context(), "billing")
			if m.offset > 0 {
				require.NoError(a, err)
				require.Equal(a, m.offset, offsets["orders"][0].At)
			}
		})
		m.offset++
		next := kadm.Offsets{}
		next.AddOffset("orders", 0, m.offset, -1)
		lab.Await(m.t, func(a *lab.Attempt) { require.NoError(a, admin.CommitAllOffsets(m.t.Context(), "billing", next)) })
		client.Close()
	}
}

// prints runs a command of this tree until its output matches.
func (m *mixed) prints(pattern string, args ...string) {
	m.t.Helper()
	lab.Await(m.t, func(a *lab.Attempt) {
		out, _ := exec.CommandContext(m.t.Context(), m.current, args...).CombinedOutput()
		require.Regexp(a, pattern, string(out))
	})
}

// remembersNoMerge reports whether lanes that are switched off keep --no-merge. That takes a record of this release.
func (m *mixed) remembersNoMerge(t require.TestingT, group string) bool {
	var out []byte
	for _, args := range [][]string{{"enable", group, "--no-merge"}, {"disable", group}, {"enable", group, "--output", "json"}} {
		var err error
		out, err = exec.CommandContext(m.t.Context(), m.current, slices.Concat([]string{"lanes"}, args, []string{"--bootstrap", m.Nodes[0].Bootstrap})...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	return regexp.MustCompile(`"mode": *"no-merge"`).Match(out)
}

func (m *mixed) restart(n *lab.Node, bin string) {
	m.t.Helper()
	require.NoError(m.t, n.Stop())
	n.Bin = bin
	require.NoError(m.t, n.Start(m.t.Context()))
}

func build(t *testing.T, release lab.Release) (released, current string) {
	if testing.Short() {
		t.Skip("it builds an earlier release")
	}
	released, err := release.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	current, err = lab.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	return released, current
}

func TestReleasesBeforeTheLastAreRefused(t *testing.T) {
	const steps = "roll all daemons to v0.5.0 first, or stop all older daemons"
	for name, release := range map[string]lab.Release{"v0.4.0": lab.WithHomes, "v0.2.0": lab.BeforeLanes} {
		t.Run(name, func(t *testing.T) {
			old, current := build(t, release)
			ctx, m := t.Context(), startMixed(t, old, current)
			first, late := m.Nodes[0], m.Nodes[2]

			t.Log("one daemon of a running cluster is upgraded, and put back")
			m.prints("node 2 runs release .*"+steps, append([]string{"check"}, first.Args[1:]...)...)
			require.NoError(t, first.Stop())
			first.Bin = current
			require.ErrorContains(t, first.Start(ctx), steps)
			m.commitsThrough(m.Others(first)...)
			m.restart(first, old)
			m.commitsThrough(first)

			t.Log("it is upgraded while the others are down, and put back")
			require.NoError(t, m.Stop())
			first.Bin = current
			require.NoError(t, first.Start(ctx))
			require.NoError(t, m.Start(ctx, m.Others(first)...))
			m.prints("leader none known(?s:.*)refused: node 2 runs release .*"+steps, "status", "--http", first.HTTP)
			m.restart(first, old)
			m.commitsThrough(m.Nodes...)

			t.Log("all are stopped, and two start with this release")
			require.NoError(t, m.Stop())
			for _, n := range m.Others(late) {
				n.Bin = current
			}
			require.NoError(t, m.Start(ctx, m.Others(late)...))
			m.commitsThrough(m.Others(late)...)
			require.False(t, m.remembersNoMerge(t, "early"))

			t.Log("the third returns with its old release")
			from := len(late.Log.String())
			require.NoError(t, late.Launch())
			require.NoError(t, late.Log.Await(ctx, from, "node 3 runs release", steps))
			m.restart(first, current)
			m.commitsThrough(m.Others(late)...)
			leader, err := m.Leader(ctx)
			require.NoError(t, err)
			require.NoError(t, leader.Log.Await(ctx, 0, "node 3 runs release", steps))
			m.prints("refused: node 3 runs release .*"+steps, "cluster", "members", "--node", first.Raft)
			m.prints("refused: node 3 runs release .*"+steps, "status", "--http", leader.HTTP)

			t.Log("and then with this one")
			late.Kill()
			m.restart(late, current)
			m.commitsThrough(m.Nodes...)
			lab.Await(t, func(a *lab.Attempt) { require.True(a, m.remembersNoMerge(a, "late")) })
		})
	}
}

func TestARollFromTheLastReleaseAndBack(t *testing.T) {
	released, current := build(t, lab.LastRelease)
	m := startMixed(t, released, current)
	for _, bin := range []string{current, released} {
		for i, n := range m.Nodes {
			m.restart(n, bin)
			require.NoError(t, m.Transfer(t.Context(), n))
			m.commitsThrough(m.Nodes...)
			if bin == current && i < len(m.Nodes)-1 {
				require.False(t, m.remembersNoMerge(t, fmt.Sprint("group-", i)), "the last release would exit at that record")
			}
		}
	}
}
