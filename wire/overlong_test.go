package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOverlongGroupNameIsRefused(t *testing.T) {
	for _, req := range []kmsg.Request{&kmsg.JoinGroupRequest{Version: 9}, &kmsg.OffsetCommitRequest{Version: 8}, &kmsg.ConsumerGroupHeartbeatRequest{}} {
		rest := req.AppendTo(nil)[1:] // behind the empty name
		for size, want := range map[int]error{math.MaxInt16: nil, math.MaxInt16 + 1: errFieldTooLong} {
			body := slices.Concat(binary.AppendUvarint(nil, uint64(size+1)), bytes.Repeat([]byte("g"), size), rest)
			_, err := Decode(req.Key(), req.GetVersion(), body)
			require.ErrorIs(t, err, want, "%T with %d bytes", req, size)
		}
	}
}

// Such a request could not be encoded for the broker, whose response would then be awaited for ever.
func TestAnOverlongStringForTheBrokerIsRefused(t *testing.T) {
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("name")}}},
		&kmsg.FetchRequest{Version: 12, Rack: "name"},
		&kmsg.ProduceRequest{Version: 9, TransactionID: new("name")},
		&kmsg.ProduceRequest{Version: 9, Topics: []kmsg.ProduceRequestTopic{{Topic: "name"}}},
	} {
		before, after, _ := bytes.Cut(req.AppendTo(nil), []byte("\x05name"))
		for size, want := range map[int]error{math.MaxInt16: nil, math.MaxInt16 + 1: errFieldTooLong} {
			body := slices.Concat(before, binary.AppendUvarint(nil, uint64(size+1)), bytes.Repeat([]byte("n"), size), after)
			_, err := Decode(req.Key(), req.GetVersion(), body)
			require.ErrorIs(t, err, want, "%T with %d bytes", req, size)
		}
	}
}

func TestLongValuesOfConfigsAreEncoded(t *testing.T) {
	configs := []kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "a", Value: new(strings.Repeat("a", maxString+1))}, {Name: "null"}, {Name: "b", Value: new(strings.Repeat("b", 100_000))},
	}
	resp := &kmsg.DescribeConfigsResponse{Version: 4, Resources: []kmsg.DescribeConfigsResponseResource{{Configs: configs}, {Configs: configs[2:]}}}
	got := &kmsg.DescribeConfigsResponse{Version: 4}
	require.NoError(t, got.ReadFrom(appendResponse([]byte{0}, resp)[1:]))
	require.Equal(t, resp, got)
	resp.Version = 3
	require.Nil(t, appendResponse(nil, resp))
}
