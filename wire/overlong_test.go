package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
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
