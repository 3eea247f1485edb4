package service

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/peertest"
)

func TestSurveyOfADaemonThatLags(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, c := peertest.Connect(t)
		sent := &Survey{Topic: "orders", ID: [16]byte{1}, Sequence: 3, Clients: SurveyClients([]lane.Client{{ID: "a"}, {ID: "\xff", Host: "/::1"}}), Epoch: &PartitionEpoch{2, 4}}
		var received *Survey
		result := Surveyed{Producers: []int{1}, Served: 9}
		handleSurvey(s, func(ctx context.Context, survey *Survey) Surveyed {
			received = survey
			<-ctx.Done() // the table never comes
			return result
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		got, err := surveyAt(ctx, c, sent)
		require.NoError(t, err, "it responds before the leader gives up")
		require.Equal(t, result, got)
		require.Equal(t, sent, received)

		result.Producers = []int{2}
		_, err = surveyAt(t.Context(), c, sent)
		require.ErrorIs(t, err, admin.ErrMalformed)
	})
}
