package e2e

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// A leader that has just started answers operators before its gateway trusts its replica.
func TestANewLeaderDoesNotReportItsCopyOfKafkasGroup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 1, "--raft-heartbeat-timeout", "500ms", "--mirror-offsets", "--mirror-interval", "20ms")
	kafka := sideAt(t, c.kafka.ListenAddrs()[0]).fill()
	c.start(1)
	d := c.node(1)
	sideAt(t, d.Bootstrap).commit("g", "t", 5)
	kafka.await("g", 5)
	member, record := kafka.join("g")
	defer member.Close()
	require.Equal(t, kerr.NotCoordinator.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "g", "").ErrorCode, "its home is Kafka")
	require.NoError(t, member.CommitRecords(testContext(t), record))

	for range 3 { // the moment may be too short to meet
		d.Kill()
		d.launch()
		var (
			list  struct{ Groups []httpapi.GroupSummary }
			group httpapi.Group
		)
		require.NoError(t, json.Unmarshal(d.firstAnswer("/v1/groups"), &list))
		require.NoError(t, json.Unmarshal(d.firstAnswer(httpapi.GroupPath("g")), &group))
		status, body := d.get(httpapi.GroupPath("g") + "/keys")

		require.Len(t, list.Groups, 1)
		assert.Equal(t, httpapi.HomeKafka, list.Groups[0].Home)
		assert.Equal(t, httpapi.HomeKafka, group.Home)
		assert.Equal(t, http.StatusNotFound, status, body)
	}
}

// firstAnswer returns the first body that a starting daemon serves at a path.
func (d *node) firstAnswer(path string) (body []byte) {
	d.t.Helper()
	lab.Until(d.t, func() bool {
		status, got, err := d.Get(d.t.Context(), path)
		body = got
		return err == nil && status == http.StatusOK
	}, path)
	return body
}
