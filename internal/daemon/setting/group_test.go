package setting

import (
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
)

func texts(g group.Config) map[string]string {
	out := map[string]string{}
	for _, s := range Group(&g) {
		out[s.Key] = s.Value.String()
	}
	return out
}

// A field without a row could differ between the daemons of a cluster unnoticed.
func TestEachFieldHasOneRow(t *testing.T) {
	zero := texts(group.Config{})
	fields := slices.Collect(reflect.TypeFor[group.Config]().Fields())
	for ; len(fields) > 0; fields = fields[1:] {
		field := fields[0]
		var g group.Config
		switch v := reflect.ValueOf(&g).Elem().FieldByIndex(field.Index); {
		case v.Kind() == reflect.Func || field.Name == "Inspects" || field.Name == "Fenced" || field.Name == "Enabled": // the daemon wires these itself
			continue
		case v.Kind() == reflect.Struct:
			for inner := range v.Type().Fields() {
				inner.Index = slices.Concat(field.Index, inner.Index)
				fields = append(fields, inner)
			}
			continue
		case v.CanInt():
			v.SetInt(int64(time.Hour))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		default:
			v.SetString("other")
		}
		changed := texts(g)
		maps.DeleteFunc(changed, func(key, text string) bool { return zero[key] == text })
		require.Len(t, changed, 1, field.Name)
	}
}

func TestDefaultsAreReadBackAndValid(t *testing.T) {
	var g group.Config
	defaults := texts(group.DefaultConfig())
	for _, s := range Group(&g) {
		require.NoError(t, s.Value.Set(defaults[s.Key]))
		for _, bad := range []string{"", "1s", "9223372036854775808"} {
			require.Error(t, s.Value.Set(bad), "%s=%s", s.Key, bad)
		}
	}
	require.Equal(t, group.DefaultConfig(), g)
	_, err := CheckGroup(&g)
	require.NoError(t, err)
	g.DrainPolicy = "never"
	keys, err := CheckGroup(&g)
	require.EqualError(t, err, "must be wait or steal")
	require.Equal(t, []string{"group.keyrange.drain.policy"}, keys)
}
