package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/test/lab"
)

func TestLanesCheckReportsAClientThatConsumesAndProduces(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	member := laneMember(t, d, "shop")
	key := 0
	awaitReport := func(want string) {
		lab.Await(t, func(a *lab.Attempt) {
			key++
			require.NoError(a, member.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, key)}).FirstErr())
			require.Regexp(a, want, d.run("lanes", "check", "g").stdout)
		})
	}
	awaitReport(`both\s+consumes\s+and\s+produces`)
	require.NoError(t, member.CommitRecords(testContext(t), member.PollFetches(testContext(t)).Records()...))
	require.Equal(t, exitOK, d.run("lanes", "enable", "g").code)
	laneMember(t, d, "shop")
	awaitReport(`is\s+shown\s+the\s+lanes`)
}
