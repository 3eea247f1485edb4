package chart

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

const dashboardFile = deployDir + "grafana-dashboard.json"

func TestPromtool(t *testing.T) {
	shell.Need(t, "promtool")
	var sh shell.Shell
	require.Contains(t, sh.Run(t, "promtool", "check", "config", deployDir+"prometheus.yml"), "rules found")
	sh.Run(t, "promtool", "test", "rules", "testdata/alerts_test.yml")

	manual := regexp.MustCompile("(?s)```yaml\n(scrape_configs:.*?)```").FindStringSubmatch(shell.Read(t, deployDir, "../docs/guides/install.md"))[1]
	manual = strings.Replace(manual, "/etc/prometheus/coordinatord/token", shell.Write(t, t.TempDir(), "token", "secret"), 1)
	sh.Run(t, "promtool", "check", "config", shell.Write(t, t.TempDir(), "prometheus.yml", manual))
}

// schemaProblems applies the strict decoders and the validation that Grafana generates from its schema. It returns text, because a
// strict decoder reports success as an empty list of errors, not as nil.
func schemaProblems(text string) string {
	// The strict decoder drops the panels that Validate needs, and is lenient about their fieldConfig and targets.
	var strict, whole dashboard.Dashboard //nolint:staticcheck // Grafana before version 12 reads only this schema
	var raw struct {
		Panels []struct {
			FieldConfig json.RawMessage
			Targets     []json.RawMessage
		}
	}
	data := []byte(text)
	err := errors.Join(strict.UnmarshalJSONStrict(data), json.Unmarshal(data, &whole), json.Unmarshal(data, &raw))
	for _, panel := range raw.Panels {
		err = errors.Join(err, new(dashboard.FieldConfigSource).UnmarshalJSONStrict(panel.FieldConfig))
		for _, target := range panel.Targets {
			err = errors.Join(err, new(prometheus.Dataquery).UnmarshalJSONStrict(target))
		}
	}
	if err := errors.Join(err, whole.Validate()); err != nil {
		return strings.TrimSpace(err.Error())
	}
	return ""
}

func TestDashboardSchema(t *testing.T) {
	text := shell.Read(t, dashboardFile)
	require.Empty(t, schemaProblems(text))
	for right, wrong := range map[string]string{`"unit"`: `"units"`, `"w": 8`: `"w": 25`, `"legendFormat"`: `"legend"`} {
		require.NotEmpty(t, schemaProblems(strings.Replace(text, right, wrong, 1)), wrong)
	}
}

func startPrometheus(t *testing.T, ca *testca.Authority, token string, staticConfigs []object) (shell.Server, endpoint) {
	targets, err := json.Marshal(staticConfigs)
	require.NoError(t, err)
	sh, address := shell.Shell{Dir: t.TempDir()}, shell.Loopback(shell.Ports(t, 1))
	config := shell.Write(t, sh.Dir, "prometheus.yml", fmt.Sprintf(`
global: {evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
  - job_name: coordinatord
    scrape_interval: 1s
    scheme: https
    authorization: {credentials: %q}
    tls_config: {ca_file: %q}
    static_configs: %s
`, rulesFile(t), token, ca.File, targets))
	return sh.Start(t, "prometheus", "--config.file", config, "--storage.tsdb.path", sh.Dir, "--web.listen-address", address), endpoint{url: "http://" + address, ca: ca}
}

// checkQueries requires a number from every query of the dashboard, with the labels that its legend uses. traffic keeps the counters moving.
func checkQueries(t *testing.T, server shell.Server, api endpoint, job string, traffic func()) {
	var d struct {
		Panels []struct {
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	text := shell.Read(t, dashboardFile)
	require.NoError(t, json.Unmarshal([]byte(text), &d))
	variable := regexp.MustCompile(`label_values\((\w+), (\w+)\)`).FindStringSubmatch(text)
	legends := map[string]string{variable[1]: "{{" + variable[2] + "}}"}
	for _, panel := range d.Panels {
		for _, target := range panel.Targets {
			legends[target.Expr] += target.LegendFormat
			// Each selector by itself too: an "or" would hide a wrong one.
			for _, selector := range regexp.MustCompile(`\w+\{.*?\}`).FindAllString(target.Expr, -1) {
				legends[selector] += ""
			}
		}
	}
	t.Logf("%d queries and selectors", len(legends))
	for expr, legend := range legends {
		server.Await(t, func() error {
			traffic()
			return checkQuery(api, strings.NewReplacer("$job", job, "$__rate_interval", "1m").Replace(expr), legend)
		})
	}
}

func checkQuery(api endpoint, expr, legend string) error {
	var response struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	if err := api.call("/api/v1/query?query="+url.QueryEscape(expr), nil, &response); err != nil {
		return err
	}
	if len(response.Data.Result) == 0 {
		return fmt.Errorf("%s: no data", expr)
	}
	for _, series := range response.Data.Result {
		if series.Value[1] == "NaN" {
			return fmt.Errorf("%s: %v is not a number", expr, series.Metric)
		}
		for _, label := range regexp.MustCompile(`\{\{(\w+)\}\}`).FindAllStringSubmatch(legend, -1) {
			if series.Metric[label[1]] == "" {
				return fmt.Errorf("%s: %v lacks the label %s", expr, series.Metric, label[1])
			}
		}
	}
	return nil
}
