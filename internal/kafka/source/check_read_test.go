package source

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestCheckRead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		log, began := fetch.Log{Topic: topic, TopicID: r.kafka.TopicInfo(topic).TopicID}, time.Now()
		require.Zero(t, r.source.CheckRead(t.Context(), log, 0))
		require.Less(t, time.Since(began), 100*time.Millisecond, "it does not wait for a record")

		r.intercept(func(_ int32, req *kmsg.FetchRequest) kmsg.Response {
			resp, p := req.ResponseKind().(*kmsg.FetchResponse), kmsg.NewFetchResponseTopicPartition()
			p.ErrorCode = kerr.TopicAuthorizationFailed.Code
			resp.Topics = []kmsg.FetchResponseTopic{{Topic: topic, TopicID: log.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
			return resp
		})
		require.Equal(t, kerr.TopicAuthorizationFailed.Code, r.source.CheckRead(t.Context(), log, 0))
	})
}
