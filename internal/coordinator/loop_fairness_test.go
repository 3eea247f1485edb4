package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestAResponseDoesNotWaitForLaterWorkOfItsRound(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		id, gen := w.member("g")
		proceed := make(chan struct{})
		defer close(proceed)
		slow := func(time.Time) { <-proceed }
		w.loop.do(slow)
		synctest.Wait()
		beat := w.send(&kmsg.HeartbeatRequest{Group: "g", MemberID: id, Generation: gen}, 3)
		synctest.Wait()
		w.loop.do(slow)
		proceed <- struct{}{}
		require.Zero(t, get[*kmsg.HeartbeatResponse](t, beat).ErrorCode)
	})
}

func TestResponsesAreSentBeforeEachRangeUpdate(t *testing.T) {
	commands := slices.Repeat([][]byte{image.AppendRecord(nil, &image.OffsetCommit{Group: "small"})}, replyEvery+10)
	commands[2] = image.AppendRecord(nil, &image.RangeUpdate{Group: "large"})
	require.Equal(t, 2, partEnd(commands, 0))
	require.Equal(t, 2+replyEvery, partEnd(commands, 2))
	require.Equal(t, len(commands), partEnd(commands, 2+replyEvery))
	require.Zero(t, partEnd(nil, 0))
}
