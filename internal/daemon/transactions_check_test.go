package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
)

func TestACheckWaitsForANewTransactionCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(failure error, lasts time.Duration) string {
			ready := time.Now().Add(lasts)
			return probeFinding(t.Context(), "ready", func(ctx context.Context) error {
				if await.Sleep(ctx, time.Until(ready)) {
					return nil
				}
				return failure
			}).Text
		}
		require.Equal(t, "ready", check(kerr.NotCoordinator, 25*time.Second))
		require.Contains(t, check(kerr.CoordinatorLoadInProgress, time.Hour), "could not be checked")
		require.Contains(t, check(kerr.CoordinatorNotAvailable, 25*time.Second), "will fail")
	})
}
