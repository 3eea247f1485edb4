package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConditionsChangeNoField(t *testing.T) {
	fset := token.NewFileSet()
	for _, p := range packages(t) {
		if strings.HasPrefix(p.ImportPath, module+"/"+testsOnly+"/") {
			continue
		}
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			for _, pos := range changesInHeaders(f) {
				t.Errorf("%s: the header of an if or a switch changes a field or an element: give that its own line", fset.Position(pos))
			}
		}
	}
}

func TestChangesInHeadersAreFound(t *testing.T) {
	for code, want := range map[string]int{
		"if err, s.n = f(); ok {}":        1,
		"if ok {} else if s.n++; ok {}":   1,
		"switch m[k] += 2; {}":            1,
		"switch *p = 1; v.(type) {}":      1,
		"if n, err = s.f(); ok { s.n++ }": 0,
		"switch n := s.n; n {}":           0,
	} {
		f, err := parser.ParseExpr("func() {" + code + "}")
		require.NoError(t, err)
		require.Len(t, changesInHeaders(f), want, code)
	}
}

// changesInHeaders finds the if and switch statements whose header assigns to anything but a variable.
func changesInHeaders(root ast.Node) (found []token.Pos) {
	notVariable := func(e ast.Expr) bool {
		_, ok := e.(*ast.Ident)
		return !ok
	}
	for n := range ast.Preorder(root) {
		var header ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			header = n.Init
		case *ast.SwitchStmt:
			header = n.Init
		case *ast.TypeSwitchStmt:
			header = n.Init
		}
		var targets []ast.Expr
		switch s := header.(type) {
		case *ast.AssignStmt:
			targets = s.Lhs
		case *ast.IncDecStmt:
			targets = []ast.Expr{s.X}
		}
		if slices.ContainsFunc(targets, notVariable) {
			found = append(found, header.Pos())
		}
	}
	return found
}
