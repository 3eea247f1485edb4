package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// source has the measures of one package, without its tests.
type source struct {
	lines      int
	methods    map[string]int // by the name of their type
	interfaces map[string]iface
	// namesLibrary says that an identifier, or a string that is no sentence, names a Kafka client library.
	namesLibrary bool
}

type iface struct {
	methods  []string
	embedded []typeName
}

type typeName struct{ pkg, name string }

// sources is keyed by the path of a package within the module.
type sources map[string]*source

// libraryName matches kgo only as a string: the package of that name is the daemon's own client.
var libraryName = regexp.MustCompile(`(?i)rdkafka|sarama|franz|aiokafka|\brskafka|kafka-?(python|java)|kafka-?(js|go)(?-i:$|[^a-zO])|^"kgo"$`)

// productSources measures all packages but the test harnesses, including their files with build tags.
func productSources(t *testing.T) sources {
	t.Helper()
	all := make(sources)
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		files, err := filepath.Glob(filepath.Join(p.Dir, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			if !within(name, testsOnly) && !strings.HasSuffix(file, "_test.go") {
				all.add(t, name, file, nil)
			}
		}
	}
	return all
}

// within reports whether a package lies in or below one of some directories.
func within(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") })
}

// add counts a file for a package. It reads the file if text is nil.
func (all sources) add(t *testing.T, name, file string, text any) {
	t.Helper()
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, file, text, parser.SkipObjectResolution)
	require.NoError(t, err)
	if all[name] == nil {
		all[name] = &source{methods: make(map[string]int), interfaces: make(map[string]iface)}
	}
	s := all[name]
	s.lines += fset.File(f.Pos()).LineCount()
	words := make(map[string]bool)
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv != nil {
				s.methods[bareType(n.Recv.List[0].Type)]++
			}
		case *ast.TypeSpec:
			if it, ok := n.Type.(*ast.InterfaceType); ok {
				s.interfaces[n.Name.Name] = interfaceOf(name, f, it)
			}
		case *ast.Ident:
			words[n.Name] = true
		case *ast.BasicLit:
			words[n.Value] = true
		case *ast.SelectorExpr:
			from, ok := n.X.(*ast.Ident)
			return !ok || from.Name != "kgo" // its names are not ours to choose
		}
		return true
	})
	for word := range words {
		s.namesLibrary = s.namesLibrary || !strings.ContainsAny(word, " /") && libraryName.MatchString(word)
	}
}

// bareType returns the name of a type without a star or type parameters.
func bareType(e ast.Expr) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(e), "*"), "[")
	return name
}

func interfaceOf(pkgName string, f *ast.File, it *ast.InterfaceType) (i iface) {
	for _, field := range it.Methods.List {
		if len(field.Names) > 0 {
			i.methods = append(i.methods, field.Names[0].Name)
		} else {
			i.embedded = append(i.embedded, resolveType(pkgName, f, bareType(field.Type)))
		}
	}
	return i
}

func resolveType(pkgName string, f *ast.File, name string) typeName {
	for _, imp := range f.Imports {
		imported := strings.Trim(imp.Path.Value, `"`)
		qualifier := path.Base(imported)
		if imp.Name != nil {
			qualifier = imp.Name.Name
		}
		if rest, ok := strings.CutPrefix(name, qualifier+"."); ok {
			return typeName{strings.TrimPrefix(imported, module+"/"), rest}
		}
	}
	return typeName{pkgName, name}
}

// methodSet returns the methods of an interface, with those of the module's interfaces that it embeds.
func (all sources) methodSet(of typeName) []string {
	if all[of.pkg] == nil {
		return nil
	}
	i := all[of.pkg].interfaces[of.name]
	methods := slices.Clone(i.methods)
	for _, e := range i.embedded {
		methods = append(methods, all.methodSet(e)...)
	}
	slices.Sort(methods)
	return slices.Compact(methods)
}

func TestSourcesAreMeasured(t *testing.T) {
	all := make(sources)
	all.add(t, "a", "a.go", "package a\nfunc (T[K]) A() {}\nfunc F() {}\ntype I interface{ A(); B() }\n")
	all.add(t, "a", "b.go", "package a\nfunc (t *T[K]) B() {}\n")
	all.add(t, "b", "b.go", `package b; import x "`+module+`/a"; type J interface{ x.I; K; B() }; type K interface{ C() }`)
	require.Equal(t, 6, all["a"].lines)
	require.Equal(t, map[string]int{"T": 2}, all["a"].methods)
	require.Equal(t, []string{"A", "B", "C"}, all.methodSet(typeName{"b", "J"}))

	for code, want := range map[string]bool{
		`var _ = lib == libSarama`:                  true,
		`var _ = name == "kgo"`:                     true,
		`var _ = clients.Sarama`:                    true,
		`var _ = kgo.SaramaCompatHasher`:            false,
		`var maybeKafkaGo bool`:                     true,
		`var kafkaJSVersions int`:                   true,
		`var kafkaGone, kafkaJSON kgo.Client`:       false,
		`var _ = "upgrade librdkafka" // or sarama`: false,
		`import "github.com/twmb/franz-go/pkg/kgo"`: false,
	} {
		all.add(t, code, "c.go", "package c;"+code)
		require.Equal(t, want, all[code].namesLibrary, code)
	}
}
