package producers

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// A daemon of v0.2.0 would exit at the first record of lanes, and knows no lane numbers.
func TestLanesWaitForTheLastDaemon(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds an earlier release")
	}
	ctx := t.Context()
	released, err := lab.BeforeLanes.Build(ctx, t.TempDir())
	require.NoError(t, err)
	daemons := lab.StartForTest(t, lab.Options{Bin: testbed.Binary(), Stopped: true, Args: []string{lab.NoInitialDelay}})
	old, current := daemons.Nodes[2], daemons.Nodes[2].Bin
	old.Bin = released
	for _, n := range daemons.Others(old) {
		n.SetArgs(slices.Concat(n.Args, []string{"--lanes-groups=" + groupName, "--group.lanes.scope=client-id"}))
	}
	createTopic(t, daemons.Kafka, 1)
	require.NoError(t, daemons.Start(ctx))
	require.NoError(t, daemons.Transfer(ctx, daemons.Nodes[0]))
	enable := func() (string, error) {
		out, err := exec.CommandContext(ctx, current, "lanes", "enable", "another", "--bootstrap", daemons.Nodes[0].Bootstrap).CombinedOutput()
		return string(out), err
	}
	producer, admin := newClient(t, daemons.Kafka, "producer"), kadm.NewClient(newClient(t, daemons.Bootstrap(), "admin"))
	produce := func() int64 {
		var records []*kgo.Record
		for n := range keys {
			key, value := recordOf("producer", n)
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)})
		}
		require.NoError(t, producer.ProduceSync(ctx, records...).FirstErr())
		return records[keys-1].Offset + 1
	}

	g := newGroup(t, daemons, daemons.Bootstrap())
	g.resize(3, late)
	for range 5 { // a group with lanes is split after its first commit
		end := produce()
		lab.Await(t, func(a *lab.Attempt) {
			described, err := admin.DescribeGroups(ctx, groupName)
			require.NoError(a, err)
			require.Equal(a, "Stable", described[groupName].State)
			require.Len(a, described[groupName].Members, 3)
			offsets, err := admin.FetchOffsets(ctx, groupName)
			require.NoError(a, err)
			require.Equal(a, end, offsets[topic][0].At)
		})
	}
	require.Zero(t, g.lanes(t).Split)
	require.Equal(t, []int{1, 1, 1}, shownBy(t, daemons, late, anyLibrary))
	out, err := enable()
	require.Error(t, err, out)
	require.Contains(t, out, "node 3")
	require.NoError(t, daemons.CatchUp(ctx, old))

	// It comes back without the two settings, in which daemons may differ.
	require.NoError(t, old.Stop())
	old.Bin = current
	require.NoError(t, old.Start(ctx))
	g.resize(3, late)
	lab.Await(t, func(a *lab.Attempt) {
		produce()
		require.Equal(a, 1, g.lanes(a).Split)
		require.Equal(a, 3, g.working())
	})
	shown := shownBy(t, daemons, late, anyLibrary)
	require.Greater(t, shown[0], 100)
	require.Equal(t, slices.Repeat(shown[:1], 3), shown)
	out, err = enable()
	require.NoError(t, err, out)
}
