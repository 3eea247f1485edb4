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
// new one takes a deliberate line. A new feature also gets a row in docs/internals/architecture.md.
var allowed = map[string][]string{
	"keyrange":                           {},
	"assignment":                         {"keyrange"},
	"group":                              {"group/classic", "group/consumer", "group/event", "group/image", "group/internal/build", "group/internal/kind", "group/internal/observe", "group/ranges", "group/streams", "internal/codec/consumerproto", "internal/lane", "internal/lane/probe", "internal/plant", "internal/streams/scale", "internal/streams/tasks", "keyrange"},
	"group/classic":                      {"group/event", "group/image", "group/internal/build", "group/internal/kind", "internal/codec/consumerproto", "internal/lane", "internal/lane/whole", "internal/plant", "internal/streams/fkjoin", "internal/streams/scale"},
	"group/event":                        {"group/image", "internal/balance", "internal/lane", "internal/streams/tasks", "internal/streams/topology", "keyrange"},
	"group/image":                        {"group/internal/build", "internal/codec", "internal/codec/consumerproto", "internal/home", "internal/lane", "internal/lane/guard", "internal/plant", "internal/streams/scale", "internal/streams/tasks", "internal/streams/topology", "internal/view", "keyrange"},
	"group/internal/build":               {},
	"group/internal/grouptest":           {"group", "group/event", "group/image"},
	"group/internal/kind":                {"assignment", "group/event", "group/image", "group/internal/observe", "internal/balance", "internal/lane", "internal/lane/guard", "internal/lane/probe", "internal/plant", "keyrange"},
	"group/internal/loads":               {"group/event", "group/image", "group/internal/kind", "group/internal/layout", "internal/balance", "keyrange"},
	"group/internal/outage":              {"group/internal/layout"},
	"group/internal/layout":              {"assignment", "group/event", "group/image", "group/internal/kind", "internal/codec/consumerproto", "internal/lane/probe", "keyrange"},
	"group/internal/secure":              {"assignment", "group/event", "group/image", "group/internal/kind", "group/internal/lanes", "group/internal/layout", "internal/position", "keyrange"},
	"group/internal/lanes":               {"assignment", "group/event", "group/image", "group/internal/build", "group/internal/kind", "group/internal/layout", "group/internal/loads", "group/internal/observe", "group/internal/outage", "internal/balance", "internal/codec/consumerproto", "internal/lane", "internal/lane/guard", "internal/lane/probe", "internal/plant", "keyrange"},
	"group/internal/stuck":               {"group/event", "group/image", "group/internal/kind", "group/internal/lanes", "group/internal/layout", "internal/lane", "internal/lane/probe", "internal/plant", "keyrange"},
	"group/internal/observe":             {"group/event", "group/image", "internal/codec/consumerproto", "internal/lane", "internal/lane/guard", "keyrange"},
	"group/consumer":                     {"assignment", "group/event", "group/image", "group/internal/kind", "internal/codec/consumerproto", "internal/plant", "keyrange"},
	"group/ranges":                       {"assignment", "group/event", "group/image", "group/internal/kind", "group/internal/lanes", "group/internal/layout", "group/internal/loads", "group/internal/observe", "group/internal/secure", "group/internal/stuck", "internal/balance", "internal/codec/consumerproto", "internal/lane", "internal/plant", "keyrange"},
	"internal/logfield":                  {},
	"internal/lag/stall":                 {},
	"internal/attention":                 {"internal/lag/stall", "internal/lane"},
	"internal/await":                     {},
	"internal/memory":                    {},
	"internal/memory/cgroup":             {},
	"internal/codec":                     {},
	"internal/codec/consumerproto":       {},
	"internal/connlimit":                 {},
	"internal/codec/proxyheader":         {},
	"internal/codec/servername":          {},
	"internal/codec/topicregex":          {},
	"wire":                               {"internal/memory", "wire/krframe"},
	"raftstore":                          {"internal/plant", "raftstore/internal/seglog"},
	"raftstore/internal/seglog":          {},
	"wire/krframe":                       {"keyrange"},
	"protocol":                           {"group/event", "group/image", "internal/cluster/nodes", "internal/codec/consumerproto", "internal/codec/streamsproto", "internal/codec/topicregex", "internal/lane", "internal/plant", "internal/streams/scale", "internal/streams/tasks", "internal/streams/topology", "internal/view", "keyrange", "wire/krframe"},
	"worker":                             {"keyrange", "wire/krframe", "worker/internal/scheduler", "worker/internal/engine"},
	"worker/internal/scheduler":          {"keyrange", "wire/krframe"},
	"worker/internal/engine":             {"keyrange", "wire/krframe", "worker/internal/scheduler"},
	"worker/internal/exactlyonce":        {"worker"},
	"worker/internal/example":            {"worker"},
	"worker/workertest":                  {"keyrange", "worker", "worker/internal/scheduler", "worker/internal/engine"},
	"gateway":                            {"gateway/internal/admin", "gateway/internal/catalog", "gateway/internal/clients", "gateway/internal/errcode", "gateway/internal/groups", "gateway/internal/messages", "gateway/internal/partitions", "gateway/internal/produce", "internal/auth/acl", "internal/auth/aclcache", "internal/auth/hostacl", "internal/auth/keypairs", "internal/codec/proxyheader", "internal/connlimit", "internal/fetch/cache", "internal/fetch/readers", "internal/fetch/serve", "internal/fetch/split", "internal/fetch/truncation", "internal/fetch/watch", "internal/home/transit", "internal/kafka", "internal/kafka/source", "internal/lane", "internal/memory", "internal/streams/fence", "internal/streams/scale", "internal/view", "wire", "wire/krframe"},
	"gateway/internal/admin":             {"gateway/internal/catalog", "gateway/internal/clients", "gateway/internal/errcode", "gateway/internal/messages", "internal/auth/acl", "internal/auth/aclcache", "internal/await", "internal/codec/streamsproto", "internal/codec/topicname", "internal/kafka", "internal/lane", "internal/lane/laneconfig", "internal/streams/scale", "internal/streams/scale/scaleclient", "internal/view", "wire"},
	"gateway/internal/catalog":           {"internal/kafka", "internal/lane", "internal/streams/fence", "internal/streams/scale"},
	"gateway/internal/clients":           {"gateway/internal/catalog", "gateway/internal/errcode", "gateway/internal/messages", "internal/codec/consumerproto", "internal/fetch/cache", "internal/fetch/split", "internal/kafka", "internal/lane", "wire", "wire/krframe"},
	"gateway/internal/errcode":           {},
	"gateway/internal/groups":            {"gateway/internal/catalog", "gateway/internal/clients", "gateway/internal/errcode", "gateway/internal/messages", "internal/auth/acl", "internal/auth/aclcache", "internal/codec/consumerproto", "internal/codec/streamsproto", "internal/codec/topicregex", "internal/fetch/readers", "internal/home/transit", "internal/kafka", "internal/streams/topology", "internal/view", "wire", "wire/krframe"},
	"gateway/internal/messages":          {"wire"},
	"gateway/internal/partitions":        {"gateway/internal/catalog", "gateway/internal/clients", "gateway/internal/errcode", "gateway/internal/messages", "internal/fetch/readers", "internal/fetch/serve", "internal/kafka", "internal/lane", "internal/streams/fence", "internal/streams/scale", "internal/view", "wire"},
	"gateway/internal/produce":           {"gateway/internal/catalog", "gateway/internal/clients", "gateway/internal/errcode", "gateway/internal/messages", "internal/fetch/split", "internal/kafka", "internal/lane", "internal/view", "wire"},
	"internal/coordinator":               {"group", "group/event", "group/image", "internal/codec/consumerproto", "internal/coordinator/resolver", "internal/coordinator/txn", "internal/fetch", "internal/fetch/cursor", "internal/fetch/starts", "internal/fetch/watch", "internal/home", "internal/lag/stall", "internal/lane", "internal/logfield", "internal/plant", "internal/streams/scale", "internal/streams/tasks", "internal/view", "keyrange", "protocol", "raftstore"},
	"internal/home/homes":                {"group/event", "group/image", "internal/await", "internal/codec/consumerproto", "internal/coordinator", "internal/home/guardmember", "internal/home/migrate", "internal/home", "internal/home/transit", "internal/kafka", "internal/kafka/pins", "wire/krframe", "internal/position"},
	"internal/kafka/pins":                {"internal/await", "internal/position"},
	"internal/home":                      {"internal/plant"},
	"internal/home/transit":              {"internal/await", "internal/codec/consumerproto", "internal/lane/whole", "wire/krframe"},
	"internal/httpapi":                   {"internal/attention", "internal/codec/proxyheader", "internal/httpapi/page", "internal/lane/laneconfig"},
	"internal/httpapi/page":              {},
	"internal/daemon/setting":            {"group", "wire/krframe"},
	"internal/auth/certs":                {},
	"internal/test/testca":               {},
	"internal/cluster/peer":              {},
	"internal/cluster/nodes":             {"internal/codec", "internal/codec/servername"},
	"internal/kafka":                     {"group/event", "internal/auth/certs", "internal/await", "internal/codec/servername", "internal/codec/topicname", "internal/fetch", "internal/view", "wire"},
	"internal/kafka/source":              {"internal/await", "internal/fetch", "internal/fetch/cache", "internal/fetch/scan", "internal/fetch/split", "internal/fetch/watch", "internal/kafka", "internal/view"},
	"internal/coordinator/resolver":      {"group", "group/event", "group/image", "internal/fetch", "internal/fetch/watch", "internal/kafka", "protocol"},
	"internal/streams/scaling":           {"group/image", "internal/await", "internal/streams/scale"},
	"internal/coordinator/txn":           {"group/image", "internal/await", "internal/coordinator/resolver", "internal/fetch/cache", "internal/fetch/split", "internal/kafka", "internal/kafka/source", "internal/plant"},
	"internal/dev":                       {"internal/daemon", "internal/dev/fakekafka"},
	"internal/dev/fakekafka":             {"internal/coordinator/txn", "internal/kafka"},
	"internal/view":                      {"internal/codec", "internal/fetch", "internal/plant"},
	"internal/auth/acl":                  {"internal/codec/streamsproto"},
	"internal/auth/hostacl":              {"internal/await", "internal/kafka"},
	"internal/auth/aclcache":             {"internal/auth/acl", "internal/kafka", "wire"},
	"internal/auth/keypairs":             {"internal/auth/certs", "internal/auth/principal"},
	"internal/auth/principal":            {},
	"internal/fetch":                     {"keyrange"},
	"internal/fetch/pace":                {},
	"internal/fetch/truncation":          {"internal/await", "internal/fetch", "internal/fetch/watch", "internal/lane", "keyrange"},
	"internal/fetch/watch":               {"internal/fetch", "keyrange"},
	"internal/fetch/cursor":              {"internal/await", "internal/fetch", "internal/fetch/cache", "internal/fetch/watch", "keyrange"},
	"internal/fetch/readers":             {},
	"internal/fetch/starts":              {"internal/fetch/readers"},
	"internal/fetch/scan":                {"internal/await", "internal/fetch", "internal/fetch/split"},
	"internal/fetch/quota":               {},
	"internal/fetch/serve":               {"internal/await", "internal/fetch", "internal/fetch/cache", "internal/fetch/pace", "internal/fetch/quota", "internal/fetch/readers", "internal/fetch/session", "internal/fetch/split", "internal/fetch/truncation", "internal/kafka", "internal/lane", "internal/memory", "internal/streams/fence", "internal/streams/fkjoin", "internal/streams/scale", "internal/view", "keyrange", "wire", "wire/krframe"},
	"internal/fetch/session":             {},
	"internal/lane":                      {"internal/codec/topicname", "keyrange"},
	"internal/lane/whole":                {"internal/codec/consumerproto"},
	"internal/balance":                   {"internal/lane", "internal/plant", "keyrange"},
	"internal/lane/guard":                {"internal/lane", "internal/plant"},
	"internal/position":                  {},
	"internal/lane/laneconfig":           {"internal/codec/topicname", "internal/lane"},
	"internal/lane/probe":                {"internal/lane", "internal/plant", "keyrange"},
	"internal/streams/parts":             {"internal/streams/scale", "internal/streams/topology"},
	"internal/streams/tasks":             {"internal/plant"},
	"internal/streams/topology":          {"internal/codec/topicname", "internal/streams/tasks"},
	"internal/codec/topicname":           {},
	"internal/estimate":                  {"assignment", "group", "internal/fetch", "internal/fetch/scan", "internal/fetch/split", "internal/lane", "internal/view", "keyrange"},
	"internal/codec/streamsproto":        {"internal/streams/topology"},
	"group/streams":                      {"group/event", "group/image", "group/internal/kind", "internal/codec/consumerproto", "internal/plant", "internal/streams/parts", "internal/streams/scale", "internal/streams/tasks", "internal/streams/topology"},
	"internal/kafka/groupinfo":           {"group/image", "internal/codec/consumerproto", "internal/codec/streamsproto", "internal/streams/topology"},
	"internal/lag":                       {"group/image", "internal/await", "internal/balance", "internal/codec/consumerproto", "internal/fetch", "internal/fetch/cache", "internal/fetch/readers", "internal/fetch/split", "internal/fetch/watch", "internal/lag/stall", "internal/streams/scale", "internal/view", "keyrange"},
	"internal/fetch/split":               {"internal/fetch", "keyrange"},
	"internal/fetch/summary":             {"internal/codec", "internal/fetch"},
	"internal/fetch/cache":               {"internal/await", "internal/fetch", "internal/fetch/split", "internal/fetch/summary", "internal/fetch/watch", "internal/plant", "keyrange", "wire/krframe"},
	"internal/streams/fkjoin":            {},
	"internal/streams/keyform":           {},
	"internal/streams/mover":             {"internal/await", "internal/fetch/scan", "internal/kafka/groupinfo", "internal/kafka/pins", "internal/streams/fence", "internal/streams/fkjoin", "internal/streams/mover/evidence", "internal/streams/mover/journal", "internal/streams/mover/layout", "internal/streams/mover/logread", "internal/streams/mover/logwrite", "internal/streams/mover/storekey", "internal/streams/mover/taskmeta", "internal/streams/parts", "internal/streams/scale", "internal/streams/scale/scaleclient", "internal/streams/topology", "internal/view"},
	"internal/streams/mover/storekey":    {"internal/streams/keyform", "internal/streams/mover/layout"},
	"internal/streams/mover/evidence":    {"internal/fetch/scan", "internal/streams/fkjoin", "internal/streams/keyform", "internal/streams/mover/layout", "internal/streams/mover/logread", "internal/view"},
	"internal/streams/mover/journal":     {"internal/streams/mover/layout", "internal/streams/mover/logread", "internal/streams/scale", "internal/view"},
	"internal/streams/mover/layout":      {"internal/codec/topicname", "internal/fetch", "internal/streams/fkjoin"},
	"internal/streams/mover/logread":     {"internal/fetch", "internal/fetch/scan"},
	"internal/streams/mover/logwrite":    {"internal/fetch/scan", "internal/streams/mover/logread"},
	"internal/streams/mover/taskmeta":    {},
	"internal/home/guardmember":          {"internal/await", "internal/codec/consumerproto", "internal/kafka", "internal/kafka/coalesce"},
	"internal/view/registry":             {"internal/view", "internal/replicated", "raftstore"},
	"internal/replicated":                {"raftstore"},
	"internal/streams/fence":             {"internal/plant", "internal/streams/scale", "internal/view"},
	"internal/streams/scale":             {"internal/codec/topicname", "internal/streams/fkjoin", "internal/view"},
	"internal/streams/scale/scaleclient": {"internal/streams/scale"},
	"internal/home/migrate":              {"group/event", "group/image", "internal/await", "internal/codec/consumerproto", "internal/coordinator", "internal/coordinator/resolver", "internal/fetch", "internal/fetch/watch", "internal/home/guardmember", "internal/kafka", "internal/kafka/coalesce", "internal/position", "internal/streams/scale", "internal/streams/scale/scaleclient", "internal/view"},
	"internal/cluster":                   {"internal/cluster/nodes", "internal/replicated", "raftstore"},
	"internal/cluster/admin":             {"internal/await", "internal/cluster", "internal/cluster/nodes", "internal/cluster/peer", "raftstore"},
	"internal/cluster/relay":             {"internal/coordinator", "internal/cluster/peer", "protocol", "wire"},
	"internal/daemon":                    {"assignment", "gateway", "group", "internal/auth/certs", "internal/auth/hostacl", "internal/auth/keypairs", "internal/auth/principal", "internal/await", "internal/cluster", "internal/cluster/admin", "internal/cluster/feature", "internal/cluster/fetches", "internal/cluster/nodes", "internal/cluster/peer", "internal/cluster/relay", "internal/codec/servername", "internal/connlimit", "internal/coordinator", "internal/coordinator/resolver", "internal/coordinator/txn", "internal/daemon/setting", "internal/fetch", "internal/fetch/cache", "internal/fetch/cursor", "internal/fetch/split", "internal/fetch/summary", "internal/fetch/truncation", "internal/fetch/watch", "internal/home/migrate", "internal/home/service", "internal/httpapi", "internal/kafka", "internal/kafka/source", "internal/lag", "internal/lane/service", "internal/memory", "internal/replicated", "internal/report", "internal/streams/service", "internal/view", "internal/view/service", "raftstore", "wire", "wire/krframe"},
	"internal/kafka/coalesce":            {},
	"internal/test/numbered":             {},
	"internal/test/peertest":             {"internal/cluster/admin", "internal/cluster/peer", "internal/test/bubble"},
	"internal/cluster/feature":           {"internal/cluster/nodes", "raftstore"},
	"internal/cluster/fetches":           {"group/image", "internal/await", "internal/cluster/admin", "internal/coordinator", "internal/fetch", "internal/fetch/cursor", "internal/fetch/readers", "internal/kafka"},
	"internal/home/service":              {"group", "group/image", "internal/await", "internal/cluster/admin", "internal/cluster/feature", "internal/cluster/fetches", "internal/cluster/nodes", "internal/coordinator", "internal/fetch", "internal/fetch/readers", "internal/fetch/watch", "internal/home", "internal/home/guardmember", "internal/home/homes", "internal/home/migrate", "internal/home/transit", "internal/httpapi", "internal/kafka", "protocol", "raftstore"},
	"internal/lane/service":              {"group", "group/event", "group/image", "internal/await", "internal/balance", "internal/cluster/admin", "internal/cluster/feature", "internal/cluster/fetches", "internal/cluster/nodes", "internal/coordinator", "internal/fetch", "internal/fetch/cache", "internal/fetch/cursor", "internal/fetch/readers", "internal/fetch/truncation", "internal/fetch/watch", "internal/home/homes", "internal/home/migrate", "internal/home/transit", "internal/httpapi", "internal/kafka", "internal/kafka/source", "internal/lag", "internal/lane", "internal/lane/laneconfig", "keyrange", "raftstore"},
	"internal/view/service":              {"group/image", "internal/await", "internal/cluster/admin", "internal/cluster/feature", "internal/cluster/fetches", "internal/cluster/nodes", "internal/coordinator", "internal/fetch", "internal/fetch/cache", "internal/fetch/cursor", "internal/fetch/readers", "internal/fetch/starts", "internal/fetch/summary", "internal/httpapi", "internal/kafka", "internal/kafka/source", "internal/replicated", "internal/streams/scale", "internal/view", "internal/view/registry", "raftstore"},
	"internal/streams/service":           {"group/image", "internal/await", "internal/cluster/admin", "internal/cluster/feature", "internal/cluster/nodes", "internal/coordinator", "internal/fetch", "internal/fetch/watch", "internal/home", "internal/home/migrate", "internal/httpapi", "internal/kafka", "internal/streams/fence", "internal/streams/scale", "internal/streams/scaling", "raftstore"},
	"internal/report":                    {"group/event", "group/image", "internal/attention", "internal/cluster/fetches", "internal/cluster/nodes", "internal/codec/consumerproto", "internal/coordinator", "internal/fetch", "internal/fetch/cache", "internal/fetch/watch", "internal/home/migrate", "internal/home/service", "internal/httpapi", "internal/kafka", "internal/kafka/groupinfo", "internal/kafka/source", "internal/lag", "internal/lag/stall", "internal/lane", "internal/lane/laneconfig", "internal/lane/service", "internal/streams/service", "internal/streams/tasks", "internal/streams/topology", "internal/view/service", "keyrange", "raftstore"},
	"internal/test/arch":                 {},
	"internal/plant":                     {},
	"internal/test/bubble":               {},
	"internal/test/jobs":                 {"internal/test/realkafka"},
	"internal/test/leak":                 {},
	"internal/test/realkafka":            {},
	"internal/test/realkafka/cmd/kafka":  {"internal/test/realkafka"},
	"internal/test/lab":                  {"internal/httpapi", "internal/test/load", "internal/test/realkafka"},
	"internal/test/lab/cmd/cluster":      {"internal/dev/fakekafka", "internal/test/lab", "internal/test/realkafka"},
	"internal/test/load":                 {"keyrange", "wire/krframe"},
	"deploy/release":                     {},
	"internal/test/abuse":                {},
	"internal/test/twin":                 {},
	"internal/test/linear":               {},
	"internal/test/e2e":                  {},
	"internal/test/crash":                {},
	"internal/test/bench":                {"internal/fetch", "internal/fetch/split", "internal/memory", "internal/dev/oracle", "internal/view", "group", "group/image", "internal/test/testca", "internal/httpapi", "internal/test/lab", "internal/test/load", "internal/test/realkafka", "keyrange", "worker"},
	"internal/dev/oracle":                {},
	"internal/dev/demo":                  {"group", "internal/daemon", "internal/httpapi", "internal/dev/oracle", "keyrange", "worker", "internal/dev", "internal/dev/fakekafka", "internal/lane", "internal/lane/laneconfig"},
	"internal/test/digest":               {},
	"internal/test/groupsim":             {"assignment", "group", "group/event", "group/image", "internal/codec/consumerproto", "internal/streams/scale", "internal/streams/tasks", "internal/streams/topology", "keyrange"},
	"internal/test/groupsim/cmd/sim":     {"internal/test/digest", "internal/test/groupsim"},
	"internal/test/sim":                  {"assignment", "group", "group/event", "group/image", "internal/balance", "internal/coordinator/txn", "internal/lane", "internal/lane/guard", "internal/plant", "keyrange"},
	"internal/test/sim/cmd/sim":          {"internal/test/digest", "internal/test/sim"},
	"cmd/coordinatord":                   {"gateway", "group", "group/event", "group/image", "internal/attention", "internal/auth/certs", "internal/await", "internal/cluster/admin", "internal/cluster/nodes", "internal/cluster/peer", "internal/daemon", "internal/daemon/setting", "internal/dev", "internal/dev/demo", "internal/dev/fakekafka", "internal/estimate", "internal/fetch", "internal/fetch/scan", "internal/fetch/summary", "internal/home/migrate", "internal/httpapi", "internal/kafka", "internal/kafka/groupinfo", "internal/lane", "internal/lane/laneconfig", "internal/logfield", "internal/memory", "internal/memory/cgroup", "internal/report", "internal/streams/mover", "internal/streams/mover/storekey", "internal/streams/scale", "internal/view", "keyrange", "raftstore", "wire/krframe"},
}

// everywhere is the one package that all may import. It holds only constants.
const everywhere = "internal/plant"

// pure lists the packages that hold no goroutine, channel, clock, randomness or I/O.
var pure = []string{
	"assignment", "group", "group/classic", "group/consumer", "group/event", "group/image", "group/internal/build", "group/internal/kind", "group/internal/stuck", "group/internal/lanes", "group/internal/secure", "group/internal/layout", "group/internal/loads", "group/internal/observe", "group/internal/outage", "group/ranges", "group/streams",
	"internal/streams/fence", "internal/streams/fkjoin", "internal/streams/parts", "internal/streams/tasks", "internal/streams/topology", "internal/codec/servername", "internal/codec/topicname",
	"internal/attention", "internal/lag/stall",
	"internal/balance", "internal/home", "internal/position", "internal/lane", "internal/lane/guard", "internal/lane/probe", "internal/lane/whole", "internal/codec", "internal/codec/consumerproto", "internal/auth/acl", "internal/fetch", "internal/fetch/summary", "internal/view", "internal/cluster/nodes", "internal/plant", "keyrange",
}

// pureImports is all that the pure packages may import from outside the module.
var pureImports = []string{
	"cmp", "encoding/binary", "errors", "fmt", "hash", "hash/fnv", "iter", "maps", "math", "math/bits", "slices", "strconv", "strings", "time",
}

// pureImportsOf adds to pureImports for one package.
var pureImportsOf = map[string][]string{
	"internal/codec/consumerproto": {"encoding/base64", "encoding/hex"},
	"internal/codec/servername":    {"regexp"},
	"internal/auth/acl":            {"github.com/twmb/franz-go/pkg/kmsg"},
	"internal/view":                {"encoding/base64", "sort"},
	"keyrange":                     {"github.com/cespare/xxhash/v2"},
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
	cmd.Dir = "../../.."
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
