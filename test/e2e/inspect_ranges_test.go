package e2e

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// inspect shows of a range group who holds what, as the daemon had it when it was killed.
func TestInspectRangeGroup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := start(t, append([]string{
		"dev", "--data-dir", dir, "--topics", "t:1", "--group.keyrange.rebalance.pause.ms", "100",
		"--raft-write-behind", "1h", // the log shows only what the copy of the state does not have yet
	}, freePorts(t, 1).args()...)...)
	produce(t, d.Bootstrap, "t", 0, 100)
	a := joinRange(t, d, "g", "t", "one", "two")
	b := joinRange(t, d, "g", "t", "three")
	a.told() // it has a range to give back, and does not
	b.quiet()
	d.Kill()

	r := runCommand(t, nil, "inspect", "--data-dir", dir, "--group", "g")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "group g: Stable")
	require.Contains(t, r.stdout, "shared by key ranges: epoch ")
	require.Regexp(t, `(?m)^three +3 +`, r.stdout)
	require.Regexp(t, `(?m)^t +0 +[0-9a-f]{8}-[0-9a-f]{8} +(one|two) +[0-9]+ +owned +- +-$`, r.stdout)
	require.Regexp(t, `(?m)^t +0 +[0-9a-f]{8}-[0-9a-f]{8} +(one|two) +[0-9]+ +draining +20`, r.stdout)

	r = runCommand(t, nil, "inspect", "--data-dir", dir, "--output", "json")
	require.Equal(t, exitOK, r.code, r.stderr)
	var got inspection
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &got))
	s := got.Groups[0].Shared
	require.True(t, s.Active)
	require.Len(t, s.Workers, 3)
	require.Equal(t, got.Groups[0].Members[0].MemberID, s.Workers[0].MemberID)
	require.Len(t, s.Partitions, 1)
	require.Equal(t, []inspectStep{{LeaderEpoch: s.Partitions[0].Steps[0].LeaderEpoch}}, s.Partitions[0].Steps)
	next, leases := uint64(0), 0
	for _, r := range s.Partitions[0].Ranges {
		require.Equal(t, next, uint64(r.Lo))
		next = uint64(r.Hi) + 1
		if r.Lease > 0 {
			require.LessOrEqual(t, r.Lease, s.Epoch)
			leases++
		}
	}
	require.Equal(t, uint64(1)<<32, next)
	require.NotZero(t, leases)

	r = runCommand(t, nil, "inspect", "--data-dir", dir, "--entries")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Regexp(t, `SharedUpdate group="g" sequence=[0-9]+ generation=[0-9]+ members=1 removed=0 applied=0 begin`, r.stdout)
	// Where the partition begins may be known before the first grant or come with it.
	require.Regexp(t, `SharedUpdate group="g" .* open=1\b`, r.stdout)
	require.Regexp(t, `SharedUpdate group="g" .* grant=`, r.stdout)
}
