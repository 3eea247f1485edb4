package oracle

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Two records of one key are handled in reverse, at the instants 10 and 20.
func TestOrdersReplaceTheKey(t *testing.T) {
	together := func(int32, int64) *string { return new("invoice") }
	apart := func(int32, int64) *string { return nil }
	for name, c := range map[string]struct {
		orders []Order
		gaps   int
	}{
		"by key":            {nil, 1},
		"no order":          {[]Order{{Span{0, 99}, apart}}, 0},
		"one value":         {[]Order{{Span{0, 99}, together}}, 1},
		"during a change":   {[]Order{{Span{0, 15}, apart}, {Span{5, 99}, together}}, 0},
		"after a change":    {[]Order{{Span{0, 8}, apart}, {Span{5, 99}, together}}, 1},
		"outside all spans": {[]Order{{Span{0, 15}, apart}}, 1},
	} {
		key := new("tenant")
		e := Evidence{Keys: map[int32][]*string{0: {key, key}}, Orders: c.orders, HandlerCalls: []HandlerCall{
			{Member: "a", Offset: 1, Key: key, Begun: 10, Ended: 11, Done: true}, {Member: "b", Offset: 0, Key: key, Begun: 20, Ended: 21, Done: true},
		}}
		v := e.Judge()
		require.Equal(t, c.gaps, v.Count(Gap), name)
		for _, x := range v.Violations {
			require.Same(t, key, x.HandlerCall.Key, "%s: a violation names the call as it was given", name)
		}
	}
}
