package commitsize

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

// broker takes offsets that are their own sizes.
type broker struct {
	limit             int
	requests, refused int
	stored            []int
}

func (b *broker) commit(limit *Limit, offsets []int) error {
	return Commit(limit, offsets, func(size int) int { return size }, func(part []int) error {
		b.requests++
		sum := 0
		for _, size := range part {
			sum += size
		}
		if sum > b.limit {
			b.refused++
			return kerr.UnknownServerError
		}
		b.stored = append(b.stored, part...)
		return nil
	})
}

func TestALowerLimitIsFoundOnce(t *testing.T) {
	offsets := slices.Repeat([]int{4000, 100, 3000}, 200)
	for brokerLimit, refused := range map[int]int{1 << 20: 0, 100 << 10: 3} {
		b, limit := &broker{limit: brokerLimit}, new(Limit)
		for range 2 {
			b.stored = nil
			require.NoError(t, b.commit(limit, offsets))
			require.Equal(t, offsets, b.stored)
			require.Equal(t, refused, b.refused)
		}
	}
}

func TestAServerErrorCostsFewRequestsAndLowersNoLimit(t *testing.T) {
	offsets := slices.Repeat([]int{100}, 1024)
	b, limit := new(broker), new(Limit)
	require.ErrorIs(t, b.commit(limit, offsets), kerr.UnknownServerError)
	require.Equal(t, 11, b.requests)

	b = &broker{limit: 1 << 20}
	require.NoError(t, b.commit(limit, offsets))
	require.Equal(t, 1, b.requests)
}

func TestOnlyAnErrorOfTheGroupHoldsBackLaterParts(t *testing.T) {
	for cause, want := range map[error]int{kerr.TopicAuthorizationFailed: 3, kerr.UnknownMemberID: 1} {
		sent := 0
		err := Commit(new(Limit), make([]int, 3), func(int) int { return firstLimit }, func([]int) error {
			sent++
			return cause
		})
		require.ErrorIs(t, err, cause)
		require.Equal(t, want, sent)
	}
	require.ErrorIs(t, Decisive(kerr.TopicAuthorizationFailed, kerr.UnknownServerError), kerr.UnknownServerError)
}
