package gateway

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestDirectoryBootstrap(t *testing.T) {
	d, err := NewDirectory(DirectoryConfig{Seeds: []string{"seed1:1", "seed2:1"}, Ports: testPorts}, zap.NewNop())
	require.NoError(t, err)
	defer d.Close()
	take := func(n int) map[string]int {
		got := map[string]int{}
		for range n {
			addr, err := d.Bootstrap(t.Context())
			require.NoError(t, err)
			got[addr]++
		}
		return got
	}
	require.Equal(t, map[string]int{"seed1:1": 5, "seed2:1": 5}, take(10), "the seeds take turns")
	live := []broker{{id: 0, addr: "b0:1"}, {id: 1, addr: "b1:1"}, {id: 99, addr: "noport:1"}}
	d.table.Store(newTable(testPorts, "", 0, live, nil))
	require.Equal(t, map[string]int{"b0:1": 5, "b1:1": 5}, take(10), "then the live brokers")
	d.Failed("b0:1")
	require.Equal(t, map[string]int{"b1:1": 4}, take(4))
	d.Failed("b1:1")
	require.Equal(t, map[string]int{"seed1:1": 2, "seed2:1": 2}, take(4))
	d.Failed("seed1:1")
	d.Failed("seed2:1")
	d.mu.Lock()
	d.failed["seed1:1"] = d.failed["seed1:1"].Add(-failedFor / 2)
	d.mu.Unlock()
	require.Equal(t, map[string]int{"seed1:1": 4}, take(4), "all failed: the one that failed longest ago")
	d.mu.Lock()
	d.failed["b1:1"] = d.failed["b1:1"].Add(-failedFor)
	d.mu.Unlock()
	require.Equal(t, map[string]int{"b1:1": 4}, take(4), "failures are forgotten")
}

// TestDirectoryNoPort has a broker outside the range: one log line, no address.
func TestDirectoryNoPort(t *testing.T) {
	c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(8, "t"))
	core, logs := observer.New(zap.WarnLevel)
	cfg := DirectoryConfig{Seeds: c.ListenAddrs(), Ports: Ports{Host: "gateway.test", First: 9000, Last: 9000}}
	d, err := NewDirectory(cfg, zap.New(core))
	require.NoError(t, err)
	d.Start(t.Context())
	defer d.Close()
	_, err = d.Cluster(testContext(t))
	require.NoError(t, err)
	for range 3 {
		body := metadataBody(t, d.client, "t")
		got, err := d.Rewrite(keyMetadata, 12, body)
		require.NoError(t, err)
		resp := kmsg.NewPtrMetadataResponse()
		require.NoError(t, decode(resp, 12, got))
		require.Len(t, resp.Brokers, 1)
		require.Equal(t, int32(0), resp.Brokers[0].NodeID)
		for _, p := range resp.Topics[0].Partitions {
			if p.Leader == -1 {
				require.Equal(t, int16(5), p.ErrorCode)
			} else {
				require.Equal(t, int32(0), p.Leader)
				require.Zero(t, p.ErrorCode)
			}
		}
	}
	require.Equal(t, []int32{0}, d.Table().IDs())
	require.Equal(t, 1, logs.FilterMessageSnippet("clients cannot reach all of Kafka's brokers").Len())
}

// metadataBody is a broker's answer of version 12 about one topic.
func metadataBody(t *testing.T, to kmsg.Requestor, name string) []byte {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(testContext(t), to)
	require.NoError(t, err)
	resp.Version = 12
	return resp.AppendTo(nil)
}

func TestBootstrapEndsWithItsContext(t *testing.T) {
	d := idleDirectory(t, testPorts)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	addr, err := d.Bootstrap(ctx)
	require.ErrorIs(t, err, context.Canceled)
	require.Empty(t, addr)
}
