package digest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASumDependsOnContentsOnly(t *testing.T) {
	type value struct {
		flag   bool
		number *int
		texts  []string
		shares map[string]float64
	}
	values := func() []value {
		return []value{
			{},
			{flag: true},
			{number: new(0)},
			{number: new(1)},
			{texts: []string{"a", "b"}},
			{texts: []string{"ab", ""}},
			{shares: map[string]float64{"a": 1, "b": 2}},
			{shares: map[string]float64{"a": 2, "b": 1}},
		}
	}
	for i, a := range values() {
		for k, b := range values() {
			var x, y Sum
			x.Add(a)
			y.Add(b)
			require.Equal(t, i == k, x == y, "%+v and %+v", a, b)
		}
	}
}
