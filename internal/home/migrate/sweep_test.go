package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAThousandRestingGroupsCostLessThanARequestInARound(t *testing.T) {
	const brokers = 9
	const requestsPerBatch = 3 + 5*brokers // Metadata and FindCoordinator; then groups of both protocols at each coordinator
	for _, groups := range []int{1000, 5000, 100_000, 1_000_000} {
		var s sweep
		var rounds, requests, compared int
		for s.begin(make([]string, groups)); !s.ended(); rounds++ {
			if batch := s.next(); len(batch) > 0 {
				requests += requestsPerBatch
				compared += len(batch)
			}
		}
		require.Equal(t, groups, compared)
		require.Less(t, requests, rounds*groups/1000, groups)
	}
}
