package e2e

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

func TestAThousandEmptyGroupsCostKafkaLessThanARequestASecond(t *testing.T) {
	t.Parallel()
	const groups, secondsBetweenSweeps = 1000, 480
	cluster, d, kafka, daemon := bothSides(t)
	for i := range groups {
		daemon.commit(fmt.Sprint(i), "t", 1)
	}
	kafka.await(fmt.Sprint(groups-1), 1)
	require.Zero(t, d.terminate())
	var requests, compared atomic.Int64
	cluster.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		if describe, ok := req.(*kmsg.DescribeGroupsRequest); ok {
			compared.Add(int64(len(describe.Groups)))
		}
		return nil, nil, false
	})
	d.launch().serving()
	lab.Until(t, func() bool { return compared.Load() >= groups })
	t.Log("requests of the start and one sweep:", requests.Load())
	require.Less(t, requests.Load(), int64(secondsBetweenSweeps))
}
