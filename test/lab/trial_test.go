package lab

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/coordinatord/coordinatord/test/load"
)

func TestFaultsByName(t *testing.T) {
	for _, f := range catalogue {
		found, err := Faults("^" + f.Name + "$")
		require.NoError(t, err)
		require.Len(t, found, 1, f.Name)
	}
	_, err := Faults("meteor")
	require.ErrorContains(t, err, LeaderKilled.Name)
}

func TestAFaultThatWouldDoNothingIsRefused(t *testing.T) {
	faults, err := Faults("cut off|slow")
	require.NoError(t, err)
	for _, f := range faults {
		_, err := Trial{Cluster: &Cluster{}}.Inject(t.Context(), f)
		require.ErrorContains(t, err, "not built for this fault")
	}
}

func TestLoadsNoticeLostCommits(t *testing.T) {
	t.Parallel()
	c := StartForTest(t, Options{Mode: Single, StandIn: []kfake.Opt{kfake.SeedTopics(2, "t")}, Args: []string{NoInitialDelay}})
	steady := StartSteady(t.Context(), 2, load.SteadyConfig{Group: "g", Topic: "t", Partitions: 2, Addrs: c.Addrs()})
	burst := NewBurst(c.Addrs(), "t", 2)
	for _, l := range []Load{steady, burst} {
		_, err := l.Served(t.Context())
		require.NoError(t, err)
	}
	Until(t, func() bool { return burst.Commits() > 0 })
	wipe := Fault{run: func(ctx context.Context, in *incident) error {
		in.Kill()
		return errors.Join(os.RemoveAll(in.leader.Dir), in.Start(ctx))
	}}
	for _, l := range []Load{steady, burst} {
		_, err := Trial{Cluster: c, Load: l}.Inject(t.Context(), wipe)
		require.ErrorIs(t, err, load.ErrBroken, "%T", l)
	}
	require.ErrorIs(t, steady.Stop(), load.ErrBroken)
	require.NoError(t, burst.Stop())
}
