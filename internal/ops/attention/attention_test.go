package attention

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

func TestProblemsComeByUrgency(t *testing.T) {
	stalls := []stall.Stall{{Topic: "t", Partition: 1, Offset: 7, For: 61500 * time.Millisecond}, {Topic: "t", For: time.Minute, Uncommitted: true}}
	warning := lane.Finding{Kind: lane.Warning, Text: "harmless"}
	var l List
	for _, g := range []Group{
		{Name: "healthy", Findings: []lane.Finding{warning}},
		{Name: "scaling", Paused: true, Stalls: stalls},
		{Name: "a", Stalls: stalls[1:], MirrorStopped: "in use", Findings: []lane.Finding{warning, {Kind: lane.FellBack, Text: "unfetched"}}},
		{Name: "b c", Empty: true, Stalls: stalls, ParkedKeys: 2},
		{Name: "d", Stalls: stalls, TasksWithheld: "grown"},
	} {
		l.Add(&g)
	}
	l.Sort()
	require.Equal(t, []Item{
		{"d", TasksWithheld, "grown", "coordinatord groups describe --group d"},
		{"b c", Stalled, "t/1 has stood at offset 7 for 1m1s (and 1 more); no member is left", "coordinatord groups describe --group 'b c'"},
		{"b c", Parked, "the records of 2 keys wait for keys retry or keys skip", "coordinatord keys list --group 'b c'"},
		{"a", MirrorStopped, "in use", "coordinatord groups describe --group a"},
		{"a", LanesWithheld, "unfetched", "coordinatord lanes check --group a"},
		{"a", NoCommit, "t/0 has had records for 1m0s, and no first commit", "coordinatord groups describe --group a"},
	}, l.Items)
	require.Equal(t, List{Items: l.Items[:2], Omitted: 4}, l.First(2))
}

func TestAShellReadsTheNameBack(t *testing.T) {
	for _, name := range []string{"", "plain", "a b", "it's", `$HOME "x" \`, "*", "~", "{a,b}", "注文", "a\n1'", "\x1b[0m", "\xff", "a\u202eb"} {
		word := ShellWord(name)
		require.NotRegexp(t, `\pC`, word)
		out, err := exec.Command("bash", "-c", "printf '[%s]' "+word+" end").Output()
		require.NoError(t, err)
		require.Equal(t, "["+name+"][end]", string(out))
	}
}

func TestABlockedReturnNeedsAttention(t *testing.T) {
	var l List
	l.Add(&Group{Name: "g", Empty: true, Findings: []lane.Finding{{Kind: lane.Warning, Cause: lane.CauseReturnBlocked, Text: "uneven"}}})
	require.Equal(t, []Item{{"g", Waiting, "uneven", "coordinatord groups describe --group g"}}, l.Items)
}

func TestAnUnguardedGroupNeedsAttention(t *testing.T) {
	var l List
	l.Add(&Group{Name: "a", Unguarded: "no session"})
	l.Add(&Group{Name: "b", Unguarded: "no session", BothSides: "stop one side"})
	l.Sort()
	require.Equal(t, []Item{
		{"b", BothSides, "stop one side", "coordinatord groups describe --group b"},
		{"a", Unguarded, "no session", "coordinatord groups describe --group a"},
	}, l.Items)
}
