package chart

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

// jobOf returns the label job that a release's ServiceMonitor gives its daemons.
func jobOf(t *testing.T, release string, flags ...string) string {
	manifest := render(t, chartDir, release, append(flags, "--set", "serviceMonitor.enabled=true")...)
	m := regexp.MustCompile(`targetLabel: job, replacement: "?([^"}]+)`).FindStringSubmatch(manifest)
	require.NotNil(t, m)
	return m[1]
}

func rulesFile(t *testing.T) string {
	path, err := filepath.Abs(deployDir + "alerts.yml")
	require.NoError(t, err)
	return path
}

func TestRulesKeepReleasesApart(t *testing.T) {
	shell.Need(t, "promtool")
	first := jobOf(t, "a")
	for _, second := range []string{jobOf(t, "b"), jobOf(t, "a", "--namespace", "other")} {
		test := strings.NewReplacer("RULES", rulesFile(t), "FIRST", first, "SECOND", second).Replace(shell.Read(t, "testdata/two_releases.yml"))
		shell.Shell{}.Run(t, "promtool", "test", "rules", shell.Write(t, t.TempDir(), "test.yml", test))
	}
	require.Equal(t, "coordinatord", jobOf(t, "a", "--set", "serviceMonitor.job=coordinatord"))
}

// checkAlertsOfReleases requires that the leader of a running release does not silence the alert of one that is down.
func checkAlertsOfReleases(t *testing.T, server shell.Server, api endpoint, running, down string) {
	expr := fmt.Sprintf(`ALERTS{alertname="CoordinatordNoLeader",alertstate="firing",job=%q} and on () coordinatord_leading{job=%[2]q} == 1
		unless on () ALERTS{alertname=~"CoordinatordNoLeader|CoordinatordDown",job=%[2]q}`, down, running)
	server.Await(t, func() error { return checkQuery(api, expr, "") })
}

// checkUpgrade upgrades a release that has its own values, and the old defaults for the memory limit and the traffic policy.
func (k controlPlane) checkUpgrade(t *testing.T) {
	const own = required + ",peer.insecure=true,replicas=1,brokerPorts=1,resources.requests.memory=8Gi,service.type=LoadBalancer,clients.proxyProtocolFrom={192.0.2.0/24}"
	for _, values := range []string{own + ",autoMemoryLimit=false,service.externalTrafficPolicy=Local", own} {
		shell.Shell{}.Run(t, "helm", "upgrade", "--install", "old", chartDir, "--kubeconfig", k.kubeconfig, "--kube-apiserver", k.url, "--namespace", namespace, "--set", values)
	}
	k.requireFields(t, "services/old-coordinatord-1", `"externalTrafficPolicy":"Local"`)
	var set object
	require.NoError(t, k.call("/apis/apps/v1/namespaces/"+namespace+"/statefulsets/old-coordinatord", nil, &set))
	require.Contains(t, fmt.Sprint(set), "limits:map[memory:16Gi]")
}
