package admin

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/test/bubble"
)

func TestMembersBeyondOneFrame(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		s, p := node(t, network, 1)
		c := Client{Dial: &peer.Dialer{Network: network}, Addr: p.Addr().String()}
		groups := []string{"half", "empty", "half", "huge", "half"}
		require.Empty(t, c.Transit(t.Context(), groups), "from a daemon that does not know the request")

		member := []transit.Member{{ID: strings.Repeat("m", maxFrame/100)}}
		s.Transit = func(group string) []transit.Member {
			return slices.Repeat(member, map[string]int{"half": 50, "huge": 200}[group])
		}
		var counts []int
		for _, members := range c.Transit(t.Context(), groups) {
			counts = append(counts, len(members))
		}
		require.Equal(t, []int{50, 0, 50, 99, 50}, counts)
	})
}
