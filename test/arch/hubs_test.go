package arch

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// hubs are the packages in which features meet. Each has the directories that may depend on it; all other packages count as features,
// which know a hub only through an interface of their own. Test harnesses may import anything.
var hubs = map[string][]string{
	"internal/group/ranges": {binary, "internal"}, // through package group
	"internal/gateway":      {binary, "internal/dev", "internal/daemon"},
	"internal/daemon":       {binary, "internal/dev"},
	"internal/ops/report":   {binary, "internal/dev", "internal/daemon"}, // it describes all features
}

func TestFeaturesDoNotImportTheirHubs(t *testing.T) {
	require.Empty(t, importsOfHubs(t, packages(t)))
}

func TestImportsOfHubsAreFound(t *testing.T) {
	pkgs := packages(t)
	for feature, hub := range map[string]string{
		"internal/group/lanes":   "internal/group/ranges",
		"internal/gateway/admin": "internal/gateway",
		"internal/lane/service":  "internal/daemon",
	} {
		require.Contains(t, importsOfHubs(t, withImport(pkgs, feature, hub)), feature+" → "+hub)
	}
}

// importsOfHubs returns the chains of imports that lead from a feature to a hub.
func importsOfHubs(t *testing.T, pkgs []pkg) (chains []string) {
	t.Helper()
	for _, p := range pkgs {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		for hub, above := range hubs {
			if name == hub || strings.HasPrefix(hub, name+"/") || within(name, testsOnly) || within(name, above...) && !within(name, "internal/group") {
				continue
			}
			if chain := importChainTo(t, pkgs, name, func(imported string) bool { return imported == hub }); chain != nil {
				chains = append(chains, strings.Join(chain, " → "))
			}
		}
	}
	return chains
}

func TestThePeerTransportKnowsNoFeature(t *testing.T) {
	const transport = "internal/cluster/admin"
	basics := []string{transport, everywhere, "internal/await", "internal/cluster", "internal/cluster/nodes", "internal/cluster/peer", "internal/cluster/version", "internal/cluster/replicated"}
	isFeature := func(name string) bool {
		return !slices.Contains(basics, name) && !within(name, "raftstore", "internal/codec")
	}
	pkgs := packages(t)
	require.Empty(t, importChainTo(t, pkgs, transport, isFeature))
	require.NotEmpty(t, importChainTo(t, withImport(pkgs, "internal/cluster", "internal/lane"), transport, isFeature))
}
