package arch

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// public are the packages that other modules can import. Each release freezes their exported names, so the list does not grow.
var public = []string{
	"assignment", "cmd/coordinatord", "deploy/release", "gateway", "group", "group/classic", "group/consumer", "group/event",
	"group/image", "group/ranges", "group/streams", "keyrange", "protocol", "raftstore", "wire", "wire/krframe", "worker",
	"worker/workertest",
}

func TestNewPackagesAreInternal(t *testing.T) {
	var found []string
	for _, p := range packages(t) {
		if name := strings.TrimPrefix(p.ImportPath, module+"/"); !slices.Contains(strings.Split(name, "/"), "internal") {
			found = append(found, name)
		}
	}
	require.ElementsMatch(t, public, found, "a new package belongs under internal/")
}
