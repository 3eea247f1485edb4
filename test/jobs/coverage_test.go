package main

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// noSuites are the documented targets that need no job.
var noSuites = []string{
	"help", "run", "cluster", "fmt", "docs", "clean", // They test nothing.
	"ci", "verify", "jobs", "interop", // They run jobs.
	"demo", "demo-lanes", // make test-long plays them.
	"interop-lanes",     // Its rows are in the matrix.
	"bench", "bench-go", // Speed is no gate.
	"vuln", // Its result changes without the code.
}

// A project is this repository, as far as it says which tests exist and which are run.
type project struct {
	table
	makefile string
	text     string            // of the table
	rules    map[string]string // by target: its prerequisites and command
	sources  map[string]string // by path: test files and main.go
}

func readProject(t *testing.T) project {
	t.Helper()
	root := os.DirFS("../..")
	read := func(name string) string {
		text, err := fs.ReadFile(root, name)
		require.NoError(t, err)
		return string(text)
	}
	parsed, err := parseTable([]byte(read(tablePath)))
	require.NoError(t, err)
	p := project{table: parsed, makefile: read("Makefile"), text: read(tablePath), rules: map[string]string{}, sources: map[string]string{}}
	for _, m := range regexp.MustCompile(`(?m)^([a-z][a-z -]*):([^#\n]*).*((?:\n\t.*)*)`).FindAllStringSubmatch(p.makefile, -1) {
		for name := range strings.FieldsSeq(m[1]) {
			p.rules[name] += "\nmake" + m[2] + strings.ReplaceAll(m[3], "$(MAKE)", "make")
		}
	}
	for _, of := range p.Targets {
		if of.Run != "" {
			// "./views" in the directory test/interop becomes "test/interop/views".
			p.rules[of.Name] = strings.ReplaceAll(of.Run+"\n", " .", " "+path.Join(".", of.Dir))
		}
	}
	require.NoError(t, fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", ".cache", ".venv", "bin", "node_modules", "testdata"}, d.Name()) {
			return fs.SkipDir
		}
		if strings.HasSuffix(name, "_test.go") || path.Base(name) == "main.go" {
			p.sources[name] = read(name)
		}
		return err
	}))
	return p
}

func groups(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	return found
}

// reach returns the rules that some jobs run, by target and as one text.
func (p project) reach(jobs ...job) (rules map[string]string, text string) {
	rules = map[string]string{}
	var visit func(line string)
	visit = func(line string) {
		for _, word := range groups(`[ ,]([a-z][a-z-]*)`, line) {
			if p.rules[word] != "" && rules[word] == "" {
				rules[word] = p.rules[word]
				visit(strings.Join(groups(`\bmake( .*)`, rules[word]), " "))
			}
		}
	}
	for _, j := range jobs {
		visit(j.command)
	}
	return rules, strings.Join(slices.Collect(maps.Values(rules)), "\n")
}

// runs reports whether commands name a directory, by its path from the root.
func runs(commands, dir string) bool {
	return slices.ContainsFunc(strings.Fields(commands), func(word string) bool { return strings.TrimPrefix(word, "./") == dir })
}

// omitted returns the targets, packages and files that no job runs in its full form. make test and make test-long find the main
// module's packages by themselves, but not their tests behind a build tag or a variable.
func (p project) omitted() (names []string) {
	rules, commands := p.reach(slices.DeleteFunc(p.jobs(), func(j job) bool { return strings.Contains(j.command, "=quick") })...)
	for _, name := range groups(`^(?:  - name: )?([a-z-]+).*## `, p.makefile+p.text) {
		if rules[name] == "" && !slices.Contains(noSuites, name) {
			names = append(names, "make "+name)
		}
	}
	withLine := func(word string) string { return strings.Join(groups(`^(.*`+word+`.*)$`, commands), "\n") }
	for name, text := range p.sources {
		dir := path.Dir(name)
		if strings.HasPrefix(dir, "test/interop/") && (strings.HasSuffix(name, "_test.go") || strings.Contains(dir, "/cmd/")) && !runs(commands, dir) {
			names = append(names, dir)
		}
		if rest, ok := strings.CutPrefix(text, "//go:build "); ok {
			tag := strings.Fields(rest)[0]
			if !slices.Contains([]string{"race", "unix", "linux", "invariants"}, strings.TrimPrefix(tag, "!")) && !runs(withLine("-tags "+tag+" "), dir) {
				names = append(names, name)
			}
		}
		if strings.Contains(text, `nv("COORDINATORD_`+`KAFKA")`) && !strings.HasPrefix(dir, "test/interop/") && !runs(withLine("COORDINATORD_KAFKA=1"), dir) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestEverySuiteIsInAJob(t *testing.T) {
	p := readProject(t)
	require.Empty(t, p.omitted(), "add them to %s", tablePath)

	p.sources["test/interop/new/new_test.go"] = "package new"
	p.sources["wire/new_test.go"] = "//go:build new\n"
	p.Targets = slices.DeleteFunc(p.Targets, func(of target) bool { return of.Name == "interop-views" })
	require.Equal(t, []string{"make interop-views", "test/interop/new", "test/interop/views", "wire/new_test.go"}, p.omitted(), "the check can fail")
}

func TestJobsNameRealTargetsAndTests(t *testing.T) {
	p := readProject(t)
	for _, j := range p.jobs() {
		rules, commands := p.reach(j)
		for _, name := range groups(` ([a-z][a-z-]*)`, j.command) {
			assert.True(t, name == "make" || rules[name] != "", "%s: no target %s", j.Name, name)
		}
		for _, variable := range groups(`^(SHARD|PART)=`, j.command) {
			assert.Contains(t, commands, variable, "%s: its target ignores the variable", j.Name)
		}
		for _, test := range groups(`(Test\w+)`, j.command) {
			found := false
			for name, text := range p.sources {
				found = found || strings.Contains(text, "func "+test) && runs(commands, path.Dir(name))
			}
			assert.True(t, found, "%s: no test %s", j.Name, test)
		}
	}
}

func TestEveryVariableIsHashed(t *testing.T) {
	p := readProject(t)
	known := slices.Concat(p.Variables, groups(`^([A-Z_]+) :?=`, p.makefile), []string{"MAKE", "PWD", "CHROMIUM"})
	require.Subset(t, known, groups(`\$[({]*([A-Z_]+)\b`, p.makefile+p.text), "a narrowed run would count as a full one")
}

// The commands of the full tier run seldom, so a slip in one should show before that.
func TestEveryCommandIsValidBash(t *testing.T) {
	p := readProject(t)
	for _, name := range groups(`^  - name: (\S+)`, p.text) {
		script, err := p.script(name)
		require.NoError(t, err)
		out, err := exec.Command("bash", "-n", "-c", script).CombinedOutput()
		assert.NoError(t, err, "%s: %s", name, out)
	}
}

// A test that reads a page must be repeated when only that page changes.
func TestReadersOfPagesAreRepeated(t *testing.T) {
	p := readProject(t)
	selected := regexp.MustCompile(groups(`^DOCS_TESTS = (.*)`, p.makefile)[0])
	reads := regexp.MustCompile(`(?:ReadFile|Read|Glob)\([^()]*"[./]*(docs/[^"]+)"`)
	for name, text := range p.sources {
		if !strings.Contains(text, "docs/") {
			continue
		}
		dir := path.Dir(name)
		for _, m := range reads.FindAllStringSubmatch(text, -1) {
			inDocsCheck := runs(groups(`^WITH_DOCS_TESTS = (.*)`, p.makefile)[0], dir) && slices.ContainsFunc(groups(`^func (Test\w+)`, text), selected.MatchString)
			inOwnJob := slices.ContainsFunc(p.jobs(), func(j job) bool {
				_, commands := p.reach(j)
				return j.docs == m[1] && runs(commands, dir)
			})
			assert.True(t, inDocsCheck || inOwnJob, "%s reads %s: add it to make docs-check, or name the page in its job", name, m[1])
		}
	}
}
