package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/golden"
	"github.com/coordinatord/coordinatord/test/lab"
)

// readManual returns the text of the pages whose file names match pattern.
func readManual(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob("../../docs/*/" + pattern)
	require.NoError(t, err)
	require.NotEmpty(t, files)
	var all []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		all = append(all, text...)
	}
	return string(all)
}

// listMetrics returns a Markdown list of the daemon's own metrics in a scrape, each with its labels and its help.
func listMetrics(scrape string) string {
	list := "\n"
	label := regexp.MustCompile(`[{,](\w+)="(?:[^"\\]|\\.)*"`)
	for _, m := range regexp.MustCompile(`# HELP (coordinatord_\w+) (.*)\n# TYPE \w+ (\w+)\n((?:[^#].*\n)*)`).FindAllStringSubmatch(scrape, -1) {
		name, help, kind, samples := m[1], m[2], m[3], m[4]
		var labels []string
		for _, l := range label.FindAllStringSubmatch(samples, -1) {
			if l[1] != "le" && !slices.Contains(labels, l[1]) {
				labels = append(labels, l[1])
			}
		}
		// The page says once that the name tells a counter from a gauge, and names only the other types.
		implied := "gauge"
		if strings.HasSuffix(name, "_total") {
			implied = "counter"
		}
		if len(labels) > 0 {
			name += "{" + strings.Join(labels, ",") + "}"
		}
		list += "- `" + name + "`"
		if kind != implied {
			list += " (" + kind + ")"
		}
		list += ": " + golden.Markdown(help) + "\n"
	}
	return list
}

// The page of metrics is made from a scrape. No page names a metric that is not there, and the page of the HTTP API has every path.
func TestReferencePages(t *testing.T) {
	t.Parallel()
	httpPage := readManual(t, "http.md")
	files := certificates(t) // some metrics are there with TLS only
	d := startDev(t, "--topics", "t:1", noInitialDelay,
		"--lag-interval", "100ms", "--tls-mode", "optional", "--tls-cert", lab.Flag(files, "--peer-tls-cert"), "--tls-key", lab.Flag(files, "--peer-tls-key"))
	// A metric with labels appears with its first use.
	produce(t, d.Bootstrap, "t", 0, 1)
	consumeGroup(t, d.Bootstrap, "h", "t", 1)
	produce(t, d.Bootstrap, "t", 1, 2)
	d.says(exitOK, "lanes enable h", "")
	d.says(exitOK, "keys park h --partition 0 --offset 1", "")
	thread := newStreamThread(t, d.Bootstrap, "a", "t")
	thread.await(1, 0, 0)
	thread.leave()
	require.NoError(t, commitOffset(t, adminClient(t, d.Bootstrap), "g", "t", 0, 2))
	d.says(exitOK, "streams scale g --factor 2 --store counts=key-value", "")
	var metrics string
	lab.Await(t, func(a *lab.Attempt) {
		_, metrics = d.get("/metrics")
		require.Contains(a, metrics, "coordinatord_group_lag_seconds")
		require.Contains(a, metrics, "coordinatord_parked_retention_seconds")
	})
	golden.Page(t, "../../docs/reference/metrics.md", listMetrics(metrics))
	for _, m := range regexp.MustCompile("`(coordinatord_\\w+?)[`{]").FindAllStringSubmatch(readManual(t, "*.md"), -1) {
		if !strings.Contains(metrics, "# HELP "+m[1]+" ") {
			t.Errorf("%s is not there", m[1])
		}
	}
	for path, query := range map[string]string{
		"/livez": "", "/readyz": "", "/metrics": "", "/v1/cluster": "", "/v1/kafka": "", "/v1/views": "", "/v1/lanes": "", "/v1/groups": "", "/v1/groups/{group}": "",
		"/v1/groups/{group}/key": "?topic=t&key=k", "/v1/groups/{group}/keys": "", "/v1/groups/{group}/lag": "", "/v1/views/{view}": "",
		"/v1/attention": "", "/v1/parked": "", "/v1/addresses": "", "/v1/groups/{group}/lanes": "",
	} {
		target := strings.NewReplacer("{group}", "h", "{view}", "v").Replace(path)
		status, body := d.get(target + query)
		require.Contains(t, []int{http.StatusOK, http.StatusNotFound}, status)
		require.NotContains(t, body, "there is no "+target, "the path has no route")
		require.Contains(t, httpPage, "\n| `"+path+"` |")
	}
}
