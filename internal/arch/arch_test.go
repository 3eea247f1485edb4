package arch

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/coordinatord/coordinatord"

// allowed says which of our packages a package imports, and so may import. A package that is not listed here fails the test: a
// new one takes a deliberate line, in docs/architecture.md too.
var allowed = map[string][]string{
	"keyrange":                     {},
	"assignment":                   {"keyrange"},
	"group":                        {"group/classic", "group/consumer", "group/event", "group/image", "group/internal/build", "group/internal/kind", "group/ranges", "internal/consumerproto", "internal/plant", "keyrange"},
	"group/classic":                {"group/event", "group/image", "group/internal/build", "group/internal/kind", "internal/plant"},
	"group/event":                  {"group/image", "keyrange"},
	"group/image":                  {"group/internal/build", "internal/codec", "internal/consumerproto", "internal/kafka/view", "internal/plant", "keyrange"},
	"group/internal/build":         {},
	"group/internal/grouptest":     {"group", "group/event", "group/image"},
	"group/internal/kind":          {"assignment", "group/event", "group/image", "keyrange"},
	"group/consumer":               {"assignment", "group/event", "group/image", "group/internal/kind", "internal/consumerproto", "internal/plant", "keyrange"},
	"group/ranges":                 {"assignment", "group/event", "group/image", "group/internal/kind", "internal/consumerproto", "internal/plant", "keyrange"},
	"internal/codec":               {},
	"internal/consumerproto":       {},
	"internal/topicregex":          {},
	"wire":                         {"wire/krframe"},
	"raftstore":                    {"internal/plant", "raftstore/internal/seglog"},
	"raftstore/internal/seglog":    {},
	"wire/krframe":                 {"keyrange"},
	"protocol":                     {"group/event", "group/image", "internal/cluster/nodes", "internal/consumerproto", "internal/kafka/view", "internal/plant", "internal/topicregex", "keyrange", "wire/krframe"},
	"worker":                       {"keyrange", "wire/krframe", "worker/internal/scheduler", "worker/internal/engine"},
	"worker/internal/scheduler":    {"keyrange", "wire/krframe"},
	"worker/internal/engine":       {"keyrange", "worker/internal/scheduler"},
	"worker/internal/exactlyonce":  {"worker"},
	"worker/internal/example":      {"worker"},
	"worker/workertest":            {"keyrange", "worker", "worker/internal/scheduler", "worker/internal/engine"},
	"gateway":                      {"internal/kafka", "internal/kafka/feed", "internal/kafka/rights", "internal/kafka/summary", "internal/kafka/view", "internal/topicregex", "wire"},
	"internal/coordinator":         {"group", "group/event", "group/image", "internal/consumerproto", "internal/kafka", "internal/kafka/txn", "internal/plant", "protocol", "raftstore"},
	"internal/httpapi":             {"internal/page"},
	"internal/page":                {},
	"internal/setting":             {"group", "wire/krframe"},
	"internal/certs":               {},
	"internal/authority":           {},
	"internal/peer":                {},
	"internal/cluster/nodes":       {"internal/codec"},
	"internal/kafka":               {"group", "group/event", "group/image", "internal/certs", "internal/kafka/feed", "internal/kafka/split", "internal/kafka/summary", "internal/kafka/view", "protocol", "wire"},
	"internal/kafka/txn":           {"group/image", "internal/kafka", "internal/kafka/feed", "internal/plant"},
	"internal/kafka/txn/standin":   {"internal/kafka/txn"},
	"internal/kafka/view":          {"internal/codec"},
	"internal/kafka/rights":        {},
	"internal/kafka/principal":     {},
	"internal/kafka/split":         {"internal/kafka/view"},
	"internal/kafka/summary":       {"internal/codec", "internal/kafka/view"},
	"internal/kafka/feed":          {"internal/kafka/split", "internal/kafka/summary", "internal/kafka/view"},
	"internal/kafka/rest":          {"internal/kafka/feed", "internal/kafka/summary", "internal/kafka/view"},
	"internal/kafka/streams":       {"internal/kafka/view"},
	"internal/kafka/registry":      {"internal/kafka/view", "internal/replicated", "raftstore"},
	"internal/replicated":          {"raftstore"},
	"internal/migrate":             {"group/image", "internal/coordinator", "internal/kafka", "internal/kafka/view"},
	"internal/cluster":             {"internal/cluster/nodes", "internal/replicated", "raftstore"},
	"internal/cluster/admin":       {"internal/cluster", "internal/cluster/nodes", "internal/kafka/feed", "internal/kafka/registry", "internal/kafka/rest", "internal/kafka/summary", "internal/kafka/view", "internal/peer", "raftstore"},
	"internal/relay":               {"internal/coordinator", "internal/peer", "protocol", "wire"},
	"internal/daemon":              {"assignment", "gateway", "group", "group/event", "group/image", "internal/certs", "internal/cluster", "internal/cluster/admin", "internal/cluster/nodes", "internal/consumerproto", "internal/coordinator", "internal/httpapi", "internal/kafka", "internal/kafka/feed", "internal/kafka/principal", "internal/kafka/registry", "internal/kafka/rest", "internal/kafka/txn", "internal/kafka/txn/standin", "internal/kafka/summary", "internal/kafka/view", "internal/migrate", "internal/peer", "internal/relay", "internal/replicated", "internal/setting", "keyrange", "raftstore", "wire", "wire/krframe"},
	"internal/arch":                {},
	"internal/plant":               {},
	"internal/leak":                {},
	"internal/realkafka":           {},
	"internal/realkafka/cmd/kafka": {"internal/realkafka"},
	"internal/lab":                 {"internal/httpapi", "internal/load", "internal/realkafka"},
	"internal/lab/cmd/cluster":     {"internal/lab", "internal/realkafka"},
	"internal/load":                {"keyrange", "wire/krframe"},
	"internal/release":             {},
	"internal/abuse":               {},
	"internal/twin":                {},
	"internal/linear":              {},
	"internal/crash":               {},
	"internal/bench":               {"group", "group/image", "internal/authority", "internal/httpapi", "internal/lab", "internal/load", "internal/realkafka", "keyrange", "worker"},
	"internal/oracle":              {},
	"internal/demo":                {"group", "internal/daemon", "internal/httpapi", "internal/oracle", "keyrange", "worker"},
	"internal/groupsim":            {"assignment", "group", "group/event", "group/image", "internal/consumerproto", "keyrange"},
	"internal/groupsim/cmd/sim":    {"internal/groupsim"},
	"internal/sim":                 {"assignment", "group", "group/event", "group/image", "internal/kafka/txn", "internal/plant", "keyrange"},
	"internal/sim/cmd/sim":         {"internal/sim"},
	"cmd/coordinatord":             {"gateway", "group", "group/event", "group/image", "internal/certs", "internal/cluster/admin", "internal/cluster/nodes", "internal/consumerproto", "internal/daemon", "internal/demo", "internal/httpapi", "internal/kafka", "internal/kafka/streams", "internal/kafka/summary", "internal/kafka/view", "internal/migrate", "internal/peer", "internal/setting", "raftstore", "wire/krframe"},
}

// everywhere is the one package that all may import. It holds only constants.
const everywhere = "internal/plant"

// pure lists the packages that hold no goroutine, channel, clock, randomness or I/O.
var pure = []string{
	"assignment", "group", "group/classic", "group/consumer", "group/event", "group/image", "group/internal/build", "group/internal/kind", "group/ranges",
	"internal/codec", "internal/consumerproto", "internal/kafka/rights", "internal/kafka/summary", "internal/kafka/view", "internal/cluster/nodes", "internal/plant", "keyrange",
}

// pureImports is all that the pure packages may import from outside the module.
var pureImports = []string{
	"cmp", "encoding/binary", "errors", "fmt", "hash", "hash/fnv", "iter", "maps", "math", "math/bits", "slices", "strconv", "strings", "time",
}

// pureImportsOf adds to pureImports for one package.
var pureImportsOf = map[string][]string{
	"internal/consumerproto": {"encoding/base64", "encoding/hex"},
	"internal/kafka/rights":  {"github.com/twmb/franz-go/pkg/kmsg"},
	"internal/kafka/view":    {"encoding/base64", "sort"},
	"keyrange":               {"github.com/cespare/xxhash/v2"},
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
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		may, listed := allowed[name]
		if !listed {
			t.Errorf("%s is not in the table of allowed imports", name)
			continue
		}
		for _, imp := range p.Imports {
			of, ours := strings.CutPrefix(imp, module+"/")
			if ours && of != everywhere && !slices.Contains(may, of) {
				t.Errorf("%s imports %s", name, of)
			}
			if no := denied[name]; no != "" && (imp == no || strings.HasPrefix(imp, no+"/")) {
				t.Errorf("%s imports %s", name, imp)
			}
		}
		for _, of := range may {
			if !slices.Contains(p.Imports, module+"/"+of) {
				t.Errorf("%s may import %s and does not: take it out of the table", name, of)
			}
		}
	}
}

func TestPurePackagesImportNothingImpure(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module+"/")
		if !slices.Contains(pure, name) {
			continue
		}
		for _, imp := range p.Imports {
			if !strings.HasPrefix(imp, module) && !slices.Contains(pureImports, imp) && !slices.Contains(pureImportsOf[name], imp) {
				t.Errorf("%s imports %s", name, imp)
			}
		}
	}
}

func TestEveryPackageSaysWhatItIsFor(t *testing.T) {
	for _, p := range packages(t) {
		if len(p.GoFiles) > 0 && p.Doc == "" {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}
