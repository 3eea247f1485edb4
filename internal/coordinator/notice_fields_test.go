package coordinator

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/logfield"
)

func TestLogLinesNameTheirValues(t *testing.T) {
	for _, tt := range []struct {
		notice        event.Notice
		console, json string
	}{
		{
			event.Notice{Kind: event.LanesSplit, Group: "g", Generation: 2, Subject: event.AboutPartition("jobs", 0), Reason: "jobs-0", Count: 3},
			`{"group": "g", "generation": 2, "topic": "jobs", "partition": 0, "lanes": 3}`,
			`{"host":"","group":"g","generation":2,"member":"","reason":"jobs-0","count":3,"topic":"jobs","partition":0,"lanes":3}`,
		},
		{
			event.Notice{Kind: event.TopicOffsetsDropped, Subject: event.AboutTopic("jobs"), Reason: "jobs", Count: 4},
			`{"topic": "jobs", "offsets": 4}`,
			`{"host":"","group":"","generation":0,"member":"","reason":"jobs","count":4,"topic":"jobs","offsets":4}`,
		},
		{
			event.Notice{Kind: event.KeySkipped, Group: "g", Subject: event.AboutPartition("t", 1).InSlot(10).Between(0, 5), Reason: "on request"},
			`{"group": "g", "topic": "t", "partition": 1, "slot": "0000000a", "offset": 0, "last_offset": 4, "reason": "on request"}`,
			`{"host":"","group":"g","generation":0,"member":"","reason":"on request","topic":"t","partition":1,"slot":"0000000a","offset":0,"last_offset":4}`,
		},
		{
			event.Notice{Kind: event.MemberReplaced, Group: "g", Member: "b", Value: "a", Reason: "in place of a"},
			`{"group": "g", "member": "b", "replaced_member": "a"}`,
			`{"host":"","group":"g","generation":0,"member":"b","reason":"in place of a","replaced_member":"a"}`,
		},
	} {
		line := func(enc zapcore.Encoder) string {
			var out strings.Builder
			zap.New(zapcore.NewCore(enc, zapcore.AddSync(&out), zap.InfoLevel)).With(zap.String("host", "")).Info("", noticeFields(&tt.notice)...)
			return strings.TrimSpace(out.String())
		}
		require.Equal(t, tt.console, line(logfield.Console(zapcore.EncoderConfig{})))
		require.JSONEq(t, tt.json, line(zapcore.NewJSONEncoder(zapcore.EncoderConfig{})))
	}
}
