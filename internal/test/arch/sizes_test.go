package arch

import (
	"cmp"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every method of a type can touch all its state, and every file of a package all its types. These limits keep both within what a reader
// can hold in mind. When one is reached, move a feature into a package of its own. With -v the tests print what is near its limit.

// size has the methods of a package's largest type, and the package's lines without tests.
type size struct{ methods, lines int }

const (
	unlimited           = math.MaxInt
	maxMethods          = 150
	maxLines            = 6000
	maxInterfaceMethods = 20
	// maxLibraryLines bounds all packages together whose code names client libraries. Others ask for a library's traits.
	maxLibraryLines      = 1500
	maxArchitectureWords = 2000
)

// maxSizes has the packages with limits of their own.
var maxSizes = map[string]size{
	"group/ranges":     {230, 7500},
	"gateway":          {130, 7000},
	"internal/daemon":  {120, maxLines},
	"group/image":      {maxMethods, unlimited},
	"cmd/coordinatord": {maxMethods, unlimited},
	"raftstore":        {maxMethods, unlimited},
}

func TestPackagesAndTypesStaySmall(t *testing.T) {
	all := productSources(t)
	names := slices.Sorted(maps.Keys(all))
	require.Subset(t, names, slices.Collect(maps.Keys(maxSizes)))
	for _, name := range names {
		limit := cmp.Or(maxSizes[name], size{maxMethods, maxLines})
		atMost(t, "lines of "+name, all[name].lines, limit.lines)
		for typ, methods := range all[name].methods {
			atMost(t, "methods of "+name+"."+typ, methods, limit.methods)
		}
		for typ := range all[name].interfaces {
			atMost(t, "methods of the interface "+name+"."+typ, len(all.methodSet(typeName{name, typ})), maxInterfaceMethods)
		}
	}
}

func TestFewPackagesNameClientLibraries(t *testing.T) {
	var names []string
	lines := 0
	for name, s := range productSources(t) {
		if s.namesLibrary {
			names = append(names, name)
			lines += s.lines
		}
	}
	require.NotEmpty(t, names)
	slices.Sort(names)
	atMost(t, "lines of the packages that name client libraries ("+strings.Join(names, ", ")+")", lines, maxLibraryLines)
}

func TestDocsOfTheArchitectureStayShort(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/architecture.md")
	require.NoError(t, err)
	atMost(t, "words of architecture.md", len(strings.Fields(string(page))), maxArchitectureWords)
}

func atMost(t *testing.T, what string, count, limit int) {
	t.Helper()
	switch {
	case count > limit:
		t.Errorf("%s: %d, but the limit is %d", what, count, limit)
	case count > limit/2:
		t.Logf("%s: %d of %d", what, count, limit)
	}
}
