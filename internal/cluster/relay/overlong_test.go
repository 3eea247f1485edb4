package relay

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAResponseWithAnOverlongStringClosesOnlyItsClient(t *testing.T) {
	resp := &kmsg.JoinGroupResponse{MemberID: strings.Repeat("m", 1<<15)}
	want := appendResponse(gone(1).appendTo(nil), 7, outcomeClose, nil)
	require.Equal(t, want, appendResponse(gone(1).appendTo(nil), 7, outcomeAnswered, resp.AppendTo))
}
