package arch

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/coordinatord/coordinatord"

// everywhere is the one package that all may import. It holds only constants.
const everywhere = "internal/plant"

// pureBesideGroup lists the pure packages outside the state machine's directory.
var pureBesideGroup = []string{
	"assignment", "keyrange",
	"internal/ops/attention", "internal/ops/lag/stall",
	"internal/auth/acl",
	"internal/lane/balance", "internal/lane", "internal/lane/mark", "internal/lane/order", "internal/lane/trust", "internal/lane/probe", "internal/lane/retry", "internal/lane/progress", "internal/lane/whole",
	"internal/cluster/nodes", "internal/cluster/version",
	"internal/codec", "internal/codec/consumerproto", "internal/codec/servername", "internal/codec/streamsproto", "internal/codec/topicname",
	"internal/fetch", "internal/fetch/summary",
	"internal/home", "internal/home/handover", "internal/plant", "internal/position", "internal/view",
	"internal/streams/description", "internal/streams/fence", "internal/streams/fkjoin", "internal/streams/parts", "internal/streams/release", "internal/streams/scale",
	"internal/streams/tasks", "internal/streams/topology",
}

// isPure reports whether a package may hold no goroutine, channel, clock, randomness or I/O.
func isPure(name string) bool {
	return within(name, "internal/group") || slices.Contains(pureBesideGroup, name)
}

// within reports whether a package is in or below one of the directories.
func within(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") })
}

// pureImports is all that the pure packages may import from outside the module.
var pureImports = []string{
	"bytes", "cmp", "encoding/binary", "errors", "fmt", "hash", "hash/fnv", "iter", "maps", "math", "math/bits", "slices", "strconv", "strings", "time",
}

// pureImportsOf adds to pureImports for one package.
var pureImportsOf = map[string][]string{
	"internal/codec/consumerproto": {"encoding/base64", "encoding/hex"},
	"internal/codec/servername":    {"regexp"},
	"internal/codec/streamsproto":  {"github.com/twmb/franz-go/pkg/kmsg"},
	"internal/streams/description": {"html", "regexp", "unicode/utf16", "github.com/twmb/franz-go/pkg/kmsg"},
	"internal/streams/release":     {"regexp"},
	"internal/streams/scale":       {"regexp"},
	"internal/auth/acl":            {"github.com/twmb/franz-go/pkg/kmsg"},
	"internal/lane/order":          {"unicode/utf8"},
	"internal/view":                {"encoding/base64", "sort"},
	"keyrange":                     {"github.com/cespare/xxhash/v2"},
}

// foundations are the directories at the bottom of the project, each with all that it may import from the rest of it.
var foundations = map[string][]string{
	"keyrange":       {},
	"assignment":     {"keyrange"},
	"raftstore":      {},
	"wire":           {"keyrange", "internal/memory"},
	"worker":         {"keyrange", "wire/krframe"}, // so that a program with workers links nothing of the daemon
	"internal/codec": {"internal/streams/topology"},
}

// privateParts are the packages that only their parent and the packages below it may import.
var privateParts = []string{
	"internal/group/build", "internal/group/kind", "internal/group/observe",
	"internal/gateway/admin", "internal/gateway/catalog", "internal/gateway/clients", "internal/gateway/errcode",
	"internal/gateway/groups", "internal/gateway/messages", "internal/gateway/partitions", "internal/gateway/produce",
}

// denied lists what a package must not import from outside the module, by the beginning of the path.
var denied = map[string]string{
	"raftstore": "github.com/twmb", // the log carries opaque bytes
	"protocol":  "net",             // handlers do no I/O
}

type pkg struct {
	ImportPath  string
	Name        string
	Doc         string
	Imports     []string
	GoFiles     []string
	TestGoFiles []string
	Dir         string
}

func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json", module+"/...")
	cmd.Dir = "../.."
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var pkgs []pkg
	for dec := json.NewDecoder(out); ; {
		var p pkg
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		pkgs = append(pkgs, p)
	}
	require.NoError(t, cmd.Wait())
	require.NotEmpty(t, pkgs)
	return pkgs
}

func TestImportsGoOneWay(t *testing.T) {
	pkgs := packages(t)
	require.Empty(t, wrongImports(pkgs))

	for _, wrong := range [][2]string{
		{"worker/internal/engine", "internal/lane"},
		{"raftstore", "internal/cluster/nodes"},
		{"internal/daemon", "internal/gateway/clients"},
		{"internal/group/ranges", "internal/await"},
	} {
		require.Equal(t, []string{wrong[0] + " → " + wrong[1]}, wrongImports(withImport(pkgs, wrong[0], wrong[1])), "the check can fail")
	}
}

// wrongImports returns the imports by which a foundation reaches upwards, a pure package reaches something impure, or a
// package reaches the private part of another.
func wrongImports(pkgs []pkg) (wrong []string) {
	for _, p := range pkgs {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		for _, imported := range p.Imports {
			imported, ours := strings.CutPrefix(imported, module+"/")
			if ours && !mayImport(name, imported) || !ours && !mayImportLibrary(name, imported) {
				wrong = append(wrong, name+" → "+imported)
			}
		}
	}
	return wrong
}

func mayImport(name, imported string) bool {
	for dir, below := range foundations {
		if within(name, dir) && !within(imported, dir, everywhere) && !within(imported, below...) {
			return false
		}
	}
	if slices.Contains(privateParts, imported) && !within(name, path.Dir(imported)) {
		return false
	}
	return !isPure(name) || isPure(imported)
}

func mayImportLibrary(name, library string) bool {
	if isPure(name) {
		return slices.Contains(pureImports, library) || slices.Contains(pureImportsOf[name], library)
	}
	return denied[name] == "" || !within(library, denied[name])
}

func TestEveryPackageSaysWhatItIsFor(t *testing.T) {
	for _, p := range packages(t) {
		if len(p.GoFiles) > 0 && p.Doc == "" {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}
