package httpapi

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func (s *fakeSource) GroupLag(_ context.Context, group, topic string) (GroupLag, error) {
	switch group {
	case "none":
		return GroupLag{}, fmt.Errorf("%w group none", ErrNotFound)
	case "late", "one":
		lag := GroupLag{
			LagRecords:      new(int64(2500)),
			UsefulConsumers: map[string]int{"late": 4, "one": 1}[group],
		}
		return lag, nil
	case "unknown":
		return GroupLag{LagError: "no leader"}, nil
	}
	return GroupLag{Group: group, Topic: topic, LagRecords: new(int64(0)), LagSeconds: new(0.0)}, s.err
}

func (s *fakeSource) ViewUsage(_ context.Context, name string) (ViewUsage, error) {
	return ViewUsage{View: name, Spread: &ViewSpread{Records: []int64{1, 0}}}, s.err
}

func TestLag(t *testing.T) {
	h := Handler(&fakeSource{}, Options{}, zap.NewNop())
	for target, want := range map[string]struct {
		status int
		body   string
	}{
		"/v1/groups/a%2Fb/lag?topic=t":         {200, `{"group":"a/b","topic":"t","lag_records":0,"lag_seconds":0,"measured_at":`},
		"/v1/groups/-/lag?group=..":            {200, `{"group":"..","lag_records":0,`},
		"/v1/groups/unknown/lag":               {503, `{"error":"the lag is not available now: no leader"}`},
		"/v1/groups/late/lag?per_consumer=999": {200, `"useful_consumers":4,"wanted_consumers":3`},
		"/v1/groups/late/lag?per_consumer=10":  {200, `"wanted_consumers":4`},
		"/v1/groups/one/lag?per_consumer=10":   {200, `"useful_consumers":1,"wanted_consumers":2`},
		"/v1/groups/g/lag?per_consumer=10":     {200, `"wanted_consumers":0`},
		"/v1/groups/g/lag?per_consumer=0":      {400, "per_consumer must be"},
		"/v1/groups/g/lag?per_consumer=1e3":    {400, "per_consumer must be"},
		"/v1/groups/none/lag":                  {404, "there is no group none"},
		"/v1/groups/g/lag?topics=t":            {400, "there is no parameter topics"},
		"/v1/groups/g/lag?topic=":              {400, "topic is empty"},
		"/v1/groups/g/lag?topic=a&topic=b":     {400, "topic is given twice"},
		"/v1/groups/g/lag?group=h":             {400, "the path names another group"},
		"/v1/groups/g/lag?topic=%zz":           {400, "cannot parse the query"},
		"/v1/views/t.x2":                       {200, `{"view":"t.x2","readers":[],"readers_total":0,"spread":{"records":[1,0],"estimated":false}}`},
	} {
		got := do(h, "GET", target)
		require.Equal(t, want.status, got.Code, target)
		require.Contains(t, got.Body.String(), want.body, target)
	}
}
