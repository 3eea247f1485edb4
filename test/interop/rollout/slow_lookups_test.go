package rollout

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Each late response to a lookup fails librdkafka's waiting commit, which starts the next lookup. The broker stays slow to the end.
func TestCommitsAfterAFailoverAtASlowBroker(t *testing.T) {
	const groupsOfAHome, further = 3, 3
	if !selected("slow-lookups", false) {
		return
	}
	client := pods.Driver(t, pods.Librdkafka, "")
	b, proxy := startFedBehindProxy(t, testbed.Topic{})
	defer proxy.SetDelay(0)
	commits := map[string]*atomic.Int64{}
	for i := range 2 * groupsOfAHome {
		group, count := fmt.Sprint([]string{"kafka-", "daemon-"}[i%2], i), new(atomic.Int64)
		commits[group] = count
		cmd := client.Command(b.Daemons.Bootstrap(), b.Topic, group, member.DefaultID, "")
		// The handler is slower than the feed, so that a record is always waiting for its commit.
		cmd.Env = append(cmd.Env, "INTEROP_SETTINGS=max.poll.records=1,session.timeout.ms=45000", "INTEROP_HANDLER_MS=400")
		cmd.Stdout = testbed.Lines(func(text []byte) {
			if bytes.Contains(text, []byte(`"committed"`)) {
				count.Add(1)
			}
		})
		testbed.StartProcess(t, group, cmd)
	}
	awaitCommits := func() {
		for _, count := range commits {
			count.Store(0)
		}
		b.Await("all groups commit", func(c *assert.CollectT) {
			for group, count := range commits {
				assert.GreaterOrEqual(c, count.Load(), int64(further), group)
			}
		})
	}
	awaitCommits()
	proxy.SetDelay(slowBrokerDelay)
	for _, n := range b.Daemons.Nodes { // one of them has the broker's clients
		n.Kill()
		awaitCommits()
		require.NoError(t, b.Daemons.Start(t.Context(), n))
	}
}
