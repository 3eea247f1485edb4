package kind

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// TestProposalsCompleteOnceInAnyOrder completes proposals in a random order, more than once, and with tokens never given.
func TestProposalsCompleteOnceInAnyOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	f := Proposals{first: 1, next: 1}
	open := make(map[event.Token]event.ReqID)
	given := []event.Token{0, 1 << 60}
	for i := range 5000 {
		if r.IntN(2) == 0 || len(open) > 300 {
			token := given[len(given)-1-r.IntN(min(len(given), 400))]
			taken := f.Take(token)
			req, ok := open[token]
			require.Equal(t, ok, taken.open)
			require.Equal(t, req, taken.req)
			delete(open, token)
			continue
		}
		place, token := f.add()
		place.req = event.ReqID(i + 1)
		open[token] = event.ReqID(i + 1)
		given = append(given, token)
	}
	n := 0
	f.Each(func(*Proposal) { n++ })
	require.Len(t, open, n)
	f.forget()
	for token := range open {
		require.False(t, f.Take(token).open)
	}
	require.LessOrEqual(t, len(f.ring), 8192)
}
