package arch

import (
	"flag"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var release = flag.String("release", "", "write "+releasedAPI+" from the checkout of a release in this `directory`")

const releasedAPI = "testdata/released-api.txt"

func TestReleasedNamesKeepTheirTypes(t *testing.T) {
	if *release != "" {
		facts := describeAPI(publicPackages(t, *release), nil)
		require.NoError(t, os.WriteFile(releasedAPI, []byte(strings.Join(facts, "\n")+"\n"), 0o600))
	}
	text, err := os.ReadFile(releasedAPI)
	require.NoError(t, err)
	for _, fact := range brokenFacts(strings.Split(strings.TrimSpace(string(text)), "\n"), publicPackages(t, "../..")) {
		t.Errorf("released, and no longer true: %s", fact)
	}
}

func TestTheAPICheckTellsBreaksFromAdditions(t *testing.T) {
	for _, tc := range []struct {
		name, before, after string
		breaks              bool
	}{
		{"name removed", "func F() {}", "", true},
		{"parameter added", "func F() {}", "func F(int) {}", true},
		{"no longer variadic", "func F(...int) {}", "func F([]int) {}", true},
		{"constant changed", "const C = 1", "const C = 2", true},
		{"field retyped", "type T struct{ A int }", "type T struct{ A int32 }", true},
		{"promoted field removed", "type e struct{ A int }; type T struct{ e }", "type T struct{}", true},
		{"no longer comparable", "type T struct{}", "type T struct{ f func() }", true},
		{"interface grown", "type I interface{ A() }", "type I interface{ A(); B() }", true},
		{"interface sealed", "type I interface{ A() }", "type I interface{ A(); b() }", true},
		{"receiver became a pointer", "type T int; func (T) M() {}", "type T int; func (*T) M() {}", true},
		{"alias became a type", "type A int; type B = A", "type A int; type B int", true},
		{"types merged", "type A int; type B int", "type A int; type B = A", true},
		{"parameter renamed", "func F(a func(x int)) {}", "func F(b func(y int)) {}", false},
		{"field and method added", "type T struct{}", "type T struct{ A int }; func (T) M() {}", false},
		{"sealed interface grown", "type I interface{ a() }", "type I interface{ b(); C() }", false},
		{"moved behind an alias", "type T int; func F([]T) {}", "type New int; type T = New; func F([]New) {}", false},
	} {
		broken := brokenFacts(describeAPI(compile(t, tc.before), nil), compile(t, tc.after))
		require.Equal(t, tc.breaks, len(broken) > 0, "%s: %q", tc.name, broken)
	}
}

func compile(t *testing.T, source string) []*types.Package {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "p.go", "package p; "+source, 0)
	require.NoError(t, err)
	p, err := new(types.Config).Check("p", fset, []*ast.File{file}, nil)
	require.NoError(t, err)
	return []*types.Package{p}
}

// publicPackages loads the packages that are meant for other programs from the compiler's export data, which the build cache has.
func publicPackages(t *testing.T, checkout string) (pkgs []*types.Package) {
	t.Helper()
	list := func(args ...string) []string {
		cmd := exec.Command("go", append([]string{"list"}, args...)...)
		cmd.Dir, cmd.Stderr = checkout, t.Output()
		out, err := cmd.Output()
		require.NoError(t, err)
		return strings.Split(strings.TrimSpace(string(out)), "\n")
	}
	paths := list("./keyrange", "./wire/krframe", "./worker", "./worker/workertest")
	files := map[string]string{}
	for _, line := range list(append([]string{"-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...) {
		path, file, _ := strings.Cut(line, " ")
		files[path] = file
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	for _, path := range paths {
		p, err := from.Import(path)
		require.NoError(t, err)
		pkgs = append(pkgs, p)
	}
	return pkgs
}

// brokenFacts returns the released facts that do not hold for pkgs.
func brokenFacts(released []string, pkgs []*types.Package) (broken []string) {
	defined := map[string]bool{}
	for _, fact := range released {
		if name, rest, _ := strings.Cut(fact, " "); strings.HasPrefix(rest, "type ") {
			defined[name] = true
		}
	}
	now := describeAPI(pkgs, defined)
	for _, fact := range released {
		if _, holds := slices.BinarySearch(now, fact); !holds {
			broken = append(broken, fact)
		}
	}
	return broken
}
