package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// starters are methods and functions that start goroutines: those of errgroup.Group, sync.WaitGroup and testing.T, and timers.
var starters = []string{"Go", "TryGo", "Parallel", "RunParallel", "AfterFunc"}

// TestSerialPackagesStartNoGoroutine: make test has the race detector leave out some packages. There is nothing for it to find
// as long as neither they nor their tests start a goroutine.
func TestSerialPackagesStartNoGoroutine(t *testing.T) {
	out, err := exec.Command("make", "-s", "-C", "../..", "serial-packages").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "./keyrange")
	for dir := range strings.FieldsSeq(string(out)) {
		found := goroutines(t, filepath.Join("../..", dir))
		require.Empty(t, found, "take %s out of SERIAL in the Makefile", dir)
	}
	require.Len(t, goroutines(t, filepath.Join("testdata", "impure")), 1)
}

// goroutines finds where the files in dir, tests included, start goroutines.
func goroutines(t *testing.T, dir string) (found []string) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	fset := token.NewFileSet()
	for _, file := range files {
		f, err := parser.ParseFile(fset, file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(f, func(n ast.Node) bool {
			starts := false
			switch n := n.(type) {
			case *ast.GoStmt:
				starts = true
			case *ast.CallExpr:
				s, ok := n.Fun.(*ast.SelectorExpr)
				starts = ok && slices.Contains(starters, s.Sel.Name)
			}
			if starts {
				found = append(found, fset.Position(n.Pos()).String())
			}
			return true
		})
	}
	return found
}
