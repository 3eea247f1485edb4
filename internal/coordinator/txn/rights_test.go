package txn

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Kafka decides by the patterns that match a name, so a probe stands for every name that the same ones match.
func TestEveryNameHasARepresentative(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[ac~*\x7f]{1,3}`)
		acls := rapid.SliceOf(rapid.Custom(func(t *rapid.T) kafka.ACL {
			return kafka.ACL{Resource: kmsg.ACLResourceTypeGroup, Name: name.Draw(t, "name"), Prefixed: rapid.Bool().Draw(t, "prefixed")}
		})).Draw(t, "acls")
		matches := func(name string) (all []bool) {
			for _, a := range acls {
				if a.Prefixed {
					all = append(all, strings.HasPrefix(name, a.Name))
				} else {
					all = append(all, a.Name == name || a.Name == "*")
				}
			}
			return all
		}
		want := matches(name.Draw(t, "application"))
		probes := representatives(acls, kmsg.ACLResourceTypeGroup)
		require.True(t, slices.ContainsFunc(probes, func(probe string) bool { return slices.Equal(matches(probe), want) }))
	})
}
