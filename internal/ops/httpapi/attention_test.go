package httpapi

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func (s *fakeSource) ParkedGroups(context.Context) (laneconfig.ParkedGroups, error) {
	return laneconfig.ParkedGroups{}, s.err
}

func (s *fakeSource) Attention(context.Context) (Attention, error) {
	return Attention{attention.List{Items: make([]attention.Item, 3)}, map[string]int{"Empty": 100_000}}, s.err
}

func TestAttentionOfManyGroupsIsReused(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		src := new(fakeSource)
		h := Handler(src, Options{}, zap.NewNop())
		require.JSONEq(t, `{"items":[],"omitted":3,"groups_by_state":{"Empty":100000}}`, do(h, "GET", AttentionPath+"?limit=0").Body.String())
		for _, limit := range []string{"", "-1", "x", "10001"} {
			require.Equal(t, http.StatusBadRequest, do(h, "GET", AttentionPath+"?limit="+limit).Code)
		}
		src.err = ErrUnavailable
		require.Contains(t, do(h, "GET", AttentionPath+"?limit=2").Body.String(), `"omitted":1`)
		time.Sleep(maxReuse)
		require.Equal(t, http.StatusServiceUnavailable, do(h, "GET", AttentionPath).Code)
	})
}
