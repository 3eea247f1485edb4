package arch

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

var (
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode   = regexp.MustCompile("`[^`\n]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)[^)]*\)`)
	headingLine  = regexp.MustCompile(`(?m)^#{1,6} +(.+?) *$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
	// docsPath matches a path into the manual or to a page beside the code, but not the tail of a URL or of another path.
	docsPath = regexp.MustCompile(`(?:^|[^\w/.-])(?:\.\.?/)*((?:docs/[\w./-]*\w|(?:examples|test|wire)/[\w./-]*\.md)(?:#[\w-]+)?)`)
)

// sourceExtensions selects the files that may name a page. The empty extension covers Makefile, Dockerfile and scripts.
// Messages to users are also in the chart's templates, the dashboard and the web page.
var sourceExtensions = []string{
	"", ".cfg", ".go", ".html", ".java", ".js", ".json", ".md", ".mjs", ".py", ".service", ".sh", ".tpl", ".ts", ".txt", ".yaml", ".yml",
}

// foreignDirs hold build output and installed packages.
var foreignDirs = []string{".cache", ".coordinatord", ".git", ".venv", "__pycache__", "bin", "node_modules", "target", "vendor"}

func TestLinksAndDocsPathsExist(t *testing.T) {
	require.Empty(t, brokenReferences(t, os.DirFS("../..")))
}

func TestReadmeLinksEveryPage(t *testing.T) {
	const index = "docs/README.md"
	tree := os.DirFS("../..")
	readme, err := fs.ReadFile(tree, index)
	require.NoError(t, err)
	pages, err := fs.Glob(tree, "docs/*/*.md")
	require.NoError(t, err)
	require.NotEmpty(t, pages)
	require.Subset(t, append(relativeLinks(index, string(readme)), index), pages)
}

// Neither the client nor the monitor reports an error, so the manual is the only place to learn the cause.
func TestSilentFailuresAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/troubleshooting.md")
	require.NoError(t, err)
	require.Contains(t, string(page), "`group.protocol=consumer`")
	require.Contains(t, string(page), "`__consumer_offsets`")
}

// The rules refer to one page for all remedies, so an alert without a row there is a link that leads nowhere.
func TestAlertsAreDocumented(t *testing.T) {
	rules, err := os.ReadFile("../../deploy/alerts.yml")
	require.NoError(t, err)
	page, err := os.ReadFile("../../docs/guides/troubleshooting.md")
	require.NoError(t, err)
	var want, got []string
	for _, m := range regexp.MustCompile(`(?s)- alert: (\w+).*?severity: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		if m[2] == "critical" {
			m[1] = "**" + m[1] + "**"
		}
		want = append(want, m[1])
	}
	for _, m := range regexp.MustCompile(`(?m)^\| (\**Coordinatord\S+) \|`).FindAllStringSubmatch(string(page), -1) {
		got = append(got, m[1])
	}
	require.NotEmpty(t, want)
	require.ElementsMatch(t, want, got)
}

func TestBrokenReferencesAreSeen(t *testing.T) {
	const dir = "docs/" // kept apart from the names, because this file is checked too
	tree := fstest.MapFS{
		dir + "a.md": {Data: []byte("# 1. The `--x` flag\n## Twice\n## Twice\n```\n# comment\n[code](no.md)\n```\n`f[T](x)`\n" +
			"[ok](#1-the---x-flag) [ok](a.md#twice-1) [ok](../main.go) [ok](https://example.com/" + dir + "no.md)\n" +
			"[bad](#comment) [bad](b.md) [bad](../../outside.md)\n")},
		"main.go":           {Data: []byte("// " + dir + "a.md#twice, " + dir + "a.md#thrice and ../" + dir + "c.md.")},
		"message.tpl":       {Data: []byte(`{{ fail "see ` + dir + `a.md#once, or wire` + `/NO.md" }}`)},
		"node_modules/x.md": {Data: []byte("[foreign](no.md)")},
	}
	require.Equal(t, []string{
		dir + "a.md: " + dir + "a.md#comment",
		dir + "a.md: " + dir + "b.md",
		dir + "a.md: ../outside.md",
		"main.go: " + dir + "a.md#thrice",
		"main.go: " + dir + "c.md",
		"message.tpl: " + dir + "a.md#once",
		"message.tpl: wire" + "/NO.md",
	}, brokenReferences(t, tree))
}

// brokenReferences returns "file: target" for each relative link and each path into the manual that leads nowhere.
func brokenReferences(t *testing.T, tree fs.FS) (broken []string) {
	t.Helper()
	require.NoError(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains(foreignDirs, entry.Name()):
			return fs.SkipDir
		case !entry.Type().IsRegular() || !slices.Contains(sourceExtensions, path.Ext(name)):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		for _, target := range slices.Concat(relativeLinks(name, string(text)), docsPaths(string(text))) {
			if !targetExists(tree, target) {
				broken = append(broken, name+": "+target)
			}
		}
		return err
	}))
	return broken
}

// relativeLinks returns the link targets of a Markdown file, as paths from the root with their anchors.
func relativeLinks(name, text string) (targets []string) {
	if path.Ext(name) != ".md" {
		return nil
	}
	prose := inlineCode.ReplaceAllString(fencedCode.ReplaceAllString(text, ""), "")
	for _, m := range markdownLink.FindAllStringSubmatch(prose, -1) {
		if strings.HasPrefix(m[1], "#") {
			targets = append(targets, name+m[1])
		} else if !strings.Contains(m[1], ":") {
			targets = append(targets, path.Join(path.Dir(name), m[1]))
		}
	}
	return targets
}

func docsPaths(text string) (targets []string) {
	if strings.Contains(text, "\x00") { // a compiled program
		return nil
	}
	for line := range strings.Lines(text) {
		if !strings.Contains(line, "docs/") && !strings.Contains(line, ".md") { // far cheaper than the expression
			continue
		}
		for _, m := range docsPath.FindAllStringSubmatch(line, -1) {
			targets = append(targets, m[1])
		}
	}
	return targets
}

func targetExists(tree fs.FS, target string) bool {
	name, anchor, hasAnchor := strings.Cut(target, "#")
	if !hasAnchor {
		_, err := fs.Stat(tree, name)
		return err == nil
	}
	text, err := fs.ReadFile(tree, name)
	return err == nil && slices.Contains(headingAnchors(string(text)), anchor)
}

// headingAnchors returns the anchors that GitHub gives to the headings of a page.
func headingAnchors(text string) (anchors []string) {
	for _, m := range headingLine.FindAllStringSubmatch(fencedCode.ReplaceAllString(text, ""), -1) {
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		anchor := base
		for n := 1; slices.Contains(anchors, anchor); n++ {
			anchor = fmt.Sprintf("%s-%d", base, n)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}
