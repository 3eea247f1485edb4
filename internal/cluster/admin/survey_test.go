package admin

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/test/bubble"
)

func TestSurveyOfADaemonThatLags(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		s, p := node(t, network, 1)
		sent := &Survey{Topic: "orders", ID: [16]byte{1}, Sequence: 3, Clients: SurveyClients([]lane.Client{{ID: "a"}, {ID: "\xff", Host: "/::1"}}), Epoch: &PartitionEpoch{2, 4}}
		var received *Survey
		result := Surveyed{Producers: []int{1}, Served: 9}
		s.Survey = func(ctx context.Context, survey *Survey) Surveyed {
			received = survey
			<-ctx.Done() // the table never comes
			return result
		}
		c := Client{Dial: &peer.Dialer{Network: network}, Addr: p.Addr().String()}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		got, err := c.Survey(ctx, sent)
		require.NoError(t, err, "it responds before the leader gives up")
		require.Equal(t, result, got)
		require.Equal(t, sent, received)

		result.Producers = []int{2}
		_, err = c.Survey(t.Context(), sent)
		require.ErrorIs(t, err, errFrame)
	})
}
