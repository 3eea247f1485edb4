package abuse

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// worker is a range member with a connection of its own.
type worker struct {
	*load.RangeMember
	t *testing.T
	c *load.Conn
}

const slots = uint64(1) << 32

func newWorker(t *testing.T, addr, group, topic string, ids ...string) *worker {
	t.Helper()
	return &worker{load.NewRangeMember(group, topic, ids...), t, connect(t, addr)}
}

func joinWorker(t *testing.T, addr, group, topic string, ids ...string) *worker {
	t.Helper()
	w := newWorker(t, addr, group, topic, ids...)
	require.NoError(t, w.Join(w.c))
	return w
}

// beat is one heartbeat and, if it says so, a join, with all that is draining given back.
func (w *worker) beat(offset int64) {
	w.t.Helper()
	code, err := w.Heartbeat(w.c)
	require.NoError(w.t, err)
	switch code {
	case 0:
		return
	case kerr.RebalanceInProgress.Code:
	default:
		require.NoError(w.t, kerr.ErrorForCode(code))
	}
	require.NoError(w.t, w.Join(w.c))
	for _, t := range w.Assignment.Topics {
		for _, p := range t.Partitions {
			for _, r := range p.Ranges {
				if r.Draining {
					require.NoError(w.t, w.CommitAll(w.c, t.Topic, p.Partition, offset))
					break
				}
			}
		}
	}
}

// settle lets the members go on until they hold all slots of a partition, and nothing moves.
func settle(t *testing.T, topic string, partition int32, offset int64, members ...*worker) {
	t.Helper()
	lab.Until(t, func() bool {
		var held uint64
		for _, w := range members {
			w.beat(offset)
			held += w.Slots(topic, partition)
		}
		return held == slots
	}, "some slots are nobody's")
}

func at(offset int64) keyrange.Position { return keyrange.Position{Offset: offset, LeaderEpoch: -1} }

// commitOf returns the code of the first partition, and which of its ranges were refused.
func (w *worker) commitOf(req *kmsg.OffsetCommitRequest) (code int16, refused []krframe.RefusedRange) {
	w.t.Helper()
	resp, err := w.c.Request(req)
	require.NoError(w.t, err)
	p := &resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0]
	p.UnknownTags.Each(func(_ uint32, b []byte) {
		res, err := krframe.ParseCommitResult(b)
		require.NoError(w.t, err)
		refused = res.Refused
	})
	return p.ErrorCode, refused
}

// joinBytes sends a JoinGroup with any user data and returns the code.
func joinBytes(t *testing.T, addr, group, topic string, userData []byte) int16 {
	t.Helper()
	w := newWorker(t, addr, group, topic, "x")
	defer w.c.Close()
	return w.joinBytes(userData, topic)
}

func (w *worker) joinBytes(userData []byte, topics ...string) int16 {
	w.t.Helper()
	for {
		req := w.JoinRequest()
		meta := kmsg.NewConsumerMemberMetadata()
		meta.Topics, meta.UserData = topics, userData
		req.Protocols[0].Metadata = meta.AppendTo(nil)
		resp, err := w.c.Request(req)
		require.NoError(w.t, err)
		r := resp.(*kmsg.JoinGroupResponse)
		if r.ErrorCode != kerr.MemberIDRequired.Code {
			w.Generation = r.Generation
			return r.ErrorCode
		}
		w.ID = r.MemberID
	}
}

// described is what the daemon tells of a group.
type described struct {
	State  string `json:"state"`
	Shared *struct {
		Epoch   uint64 `json:"epoch"`
		Workers []struct {
			Worker string `json:"worker"`
		} `json:"workers"`
		Partitions json.RawMessage `json:"partitions"`
	} `json:"shared"`
}

// measuredLag matches the fields of a description that change with time, not with the group.
var measuredLag = regexp.MustCompile(`,"lag_(records|seconds|estimated)":[^,}]+`)

func (g *target) describe(t *testing.T, group string) described {
	t.Helper()
	status, body, err := g.node.Get(t.Context(), "/v1/groups/"+group)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status)
	var d described
	require.NoError(t, json.Unmarshal(measuredLag.ReplaceAll(body, nil), &d))
	return d
}

func produceTo(t *testing.T, addr, topic string, partition int32, n int) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer cl.Close()
	recs := make([]*kgo.Record, n)
	for i := range recs {
		recs[i] = &kgo.Record{Topic: topic, Partition: partition, Key: []byte("k" + strconv.Itoa(i))}
	}
	require.NoError(t, cl.ProduceSync(context.Background(), recs...).FirstErr())
}
