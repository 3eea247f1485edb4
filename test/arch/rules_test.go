package arch

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The rules of this file cover indirect imports too.

const (
	binary    = "cmd/coordinatord"
	testsOnly = "test"
)

func TestTheBinaryImportsNoTestPackage(t *testing.T) {
	require.Empty(t, importChain(t, packages(t), binary, testsOnly))
}

func TestTheKafkaClientDoesNotImportProtocol(t *testing.T) {
	require.Empty(t, importChain(t, packages(t), "internal/kafka", "protocol"))
}

func TestTheFetchPathKnowsNoViewAndNoGroup(t *testing.T) {
	pkgs := packages(t)
	for _, p := range pkgs {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		if !strings.HasPrefix(name, "internal/fetch") || name == "internal/fetch/serve" { // which translates views for the others
			continue
		}
		require.Empty(t, importChain(t, pkgs, name, "internal/view"))
		require.Empty(t, importChain(t, pkgs, name, "internal/group"))
	}
}

func TestForbiddenImportsAreFound(t *testing.T) {
	pkgs := packages(t)
	require.Equal(t, []string{binary, "test/leak"}, importChain(t, withImport(pkgs, binary, "test/leak"), binary, testsOnly))
	require.Equal(t, []string{binary, "internal/daemon", "test/lab"}, importChain(t, withImport(pkgs, "internal/daemon", "test/lab"), binary, testsOnly))
	require.Equal(t, []string{"internal/kafka", "protocol"}, importChain(t, withImport(pkgs, "internal/kafka", "protocol"), "internal/kafka", "protocol"))
}

// withImport returns a copy of pkgs with one more import.
func withImport(pkgs []pkg, importer, imported string) []pkg {
	changed := slices.Clone(pkgs)
	p := &changed[slices.IndexFunc(changed, func(p pkg) bool { return p.ImportPath == module+"/"+importer })]
	p.Imports = append(slices.Clone(p.Imports), module+"/"+imported)
	return changed
}

// importChain returns the shortest chain of imports from a package to one in or below the directory forbidden; nil if there is none.
func importChain(t *testing.T, pkgs []pkg, from, forbidden string) []string {
	t.Helper()
	return importChainTo(t, pkgs, from, func(name string) bool { return within(name, forbidden) })
}

func importChainTo(t *testing.T, pkgs []pkg, from string, forbidden func(name string) bool) []string {
	t.Helper()
	imports := make(map[string][]string)
	for _, p := range pkgs {
		imports[strings.TrimPrefix(p.ImportPath, module+"/")] = p.Imports
	}
	require.Contains(t, imports, from)
	visited := map[string]bool{from: true}
	for queue := [][]string{{from}}; len(queue) > 0; queue = queue[1:] {
		chain := queue[0]
		last := chain[len(chain)-1]
		if forbidden(last) {
			return chain
		}
		for _, path := range imports[last] {
			if name, ours := strings.CutPrefix(path, module+"/"); ours && !visited[name] {
				visited[name] = true
				queue = append(queue, append(slices.Clone(chain), name))
			}
		}
	}
	return nil
}
