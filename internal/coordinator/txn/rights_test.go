package txn

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// Kafka decides by the patterns that match a name, so a probe stands for every name that the same ones match.
func TestEveryNameHasARepresentative(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[ac~*\x7f]{1,3}`)
		resources := rapid.SliceOf(rapid.Custom(func(t *rapid.T) kmsg.DescribeACLsResponseResource {
			kinds := []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed}
			return kmsg.DescribeACLsResponseResource{ResourceName: name.Draw(t, "name"), ResourcePatternType: rapid.SampledFrom(kinds).Draw(t, "kind")}
		})).Draw(t, "resources")
		matches := func(name string) (all []bool) {
			for _, r := range resources {
				if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
					all = append(all, strings.HasPrefix(name, r.ResourceName))
				} else {
					all = append(all, r.ResourceName == name || r.ResourceName == "*")
				}
			}
			return all
		}
		want := matches(name.Draw(t, "application"))
		require.True(t, slices.ContainsFunc(representatives(resources), func(probe string) bool { return slices.Equal(matches(probe), want) }))
	})
}
