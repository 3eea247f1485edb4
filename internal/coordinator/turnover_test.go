package coordinator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

func TestTurnoverTellsATimeoutFromAStop(t *testing.T) {
	all := make(turnovers)
	after := func(kind event.NoticeKind, reason string) stall.Turnover {
		all.note(&event.Notice{Kind: kind, Group: "g", Reason: reason})
		return all["g"]
	}
	require.True(t, after(event.MemberExpired, "").Lost)
	require.Equal(t, stall.Turnover{Joins: 1}, after(event.MemberJoined, ""))
	require.True(t, after(event.MemberLeft, "consumer poll timeout has expired.").Lost)
	require.False(t, after(event.MemberLeft, "the consumer is being closed").Lost)
	after(event.GroupDeleted, "")
	require.Empty(t, all)
}
