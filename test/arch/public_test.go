package arch

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// public are the packages outside internal/ and test/. Other modules can import them, although only worker, workertest, keyrange and
// krframe are meant for that, so the list does not grow.
var public = []string{
	"assignment", "cmd/coordinatord", "deploy/release", "keyrange", "protocol", "raftstore", "wire", "wire/krframe", "worker",
	"worker/workertest",
}

func TestNewPackagesAreInternal(t *testing.T) {
	var found []string
	for _, p := range packages(t) {
		if name := strings.TrimPrefix(p.ImportPath, module+"/"); !slices.Contains(strings.Split(name, "/"), "internal") && !within(name, testsOnly) {
			found = append(found, name)
		}
	}
	require.ElementsMatch(t, public, found, "a new package belongs under internal/")
}
