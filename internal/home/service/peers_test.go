package service

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/peertest"
)

func TestMembersBeyondOneFrame(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, c := peertest.Connect(t)
		groups := []string{"half", "empty", "half", "huge", "half"}
		require.Empty(t, transitAt(t.Context(), c, groups), "from a daemon that does not know the request")

		member := []transit.Member{{ID: strings.Repeat("m", admin.MaxFrame/100)}}
		handleTransit(s, func(group string) []transit.Member {
			return slices.Repeat(member, map[string]int{"half": 50, "huge": 200}[group])
		})
		var counts []int
		for _, members := range transitAt(t.Context(), c, groups) {
			counts = append(counts, len(members))
		}
		require.Equal(t, []int{50, 0, 50, 99, 50}, counts)
	})
}
