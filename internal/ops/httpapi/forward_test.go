package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestAFollowerSaysWhyItHasNoResponseOfTheLeader(t *testing.T) {
	src := &fakeSource{err: fmt.Errorf("%w: this node does not lead", ErrUnavailable)}
	follower := Handler(src, Options{Forward: func(context.Context, string) (int, []byte, error) {
		return 0, nil, fmt.Errorf("the leader has not responded: %w", context.DeadlineExceeded)
	}}, zap.NewNop())
	for _, path := range []string{"/v1/groups/g", "/v1/groups?limit=1"} {
		w := do(follower, "GET", path)
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		require.Contains(t, w.Body.String(), "the leader has not responded")
		require.NotContains(t, w.Body.String(), "does not lead")
	}
}
