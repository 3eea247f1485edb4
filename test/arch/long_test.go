package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The Makefile skips tests by name in many packages, and runs them in few. A namesake in another package would never run.
func TestSkippedTestsRunElsewhere(t *testing.T) {
	matches := func(file, pattern string) [][]string {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		return regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(string(text), -1)
	}
	declared := make(map[string][]string) // packages by the name of a test
	for _, p := range packages(t) {
		files, err := filepath.Glob(filepath.Join(p.Dir, "*_test.go"))
		require.NoError(t, err)
		for _, file := range files {
			for _, m := range matches(file, `^func (Test\w+)\(`) {
				declared[m[1]] = append(declared[m[1]], "."+strings.TrimPrefix(p.ImportPath, module))
			}
		}
	}
	listed := make(map[string][]string)
	for _, m := range matches("../long-tests.txt", `^(\.\S+)\s+(\S+)`) {
		listed[m[2]] = append(listed[m[2]], m[1])
	}
	require.NotEmpty(t, listed)
	smoke := matches("../../Makefile", `^SMOKE_TESTS = \^\((.*)\)`)
	require.Len(t, smoke, 1)
	for name := range strings.SplitSeq(smoke[0][1], "|") {
		listed[name] = append(listed[name], "./test/e2e")
	}
	for name, want := range listed {
		require.ElementsMatch(t, want, declared[name], "the packages that have %s: see long-tests.txt and SMOKE_TESTS", name)
	}
}
