package guardmember

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

func TestDescriptionsThatWaitShareTheNextRequest(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer cluster.Close()
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{Seeds: cluster.ListenAddrs(), Ports: kafka.Ports{Host: "127.0.0.1", First: 1, Last: 1}}, zap.NewNop())
	require.NoError(t, err)
	directory.Start(t.Context())
	defer directory.Close()
	arrived, release := make(chan struct{}), make(chan struct{})
	cluster.ControlKey(int16(kmsg.DescribeGroups), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.DropControl()
		close(arrived)
		<-release
		return nil, nil, false
	})

	connections := directory.NewConnections()
	defer connections.Close()
	d, key := newDescriber(directory, connections), queueKey{kmsg.DescribeGroups, cluster.ListenAddrs()[0]}
	sent := d.enqueue(key, "0")
	<-arrived
	next := d.enqueue(key, "0")
	for i := range maxDescribed + 1 {
		d.enqueue(key, fmt.Sprint(i))
	}
	close(release)
	require.NotSame(t, sent, next, "the response to an earlier request may be outdated")
	resp, err := next.Wait(t.Context())
	require.NoError(t, err)
	require.Len(t, resp.(*kmsg.DescribeGroupsResponse).Groups, maxDescribed)
}
