package chart

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

// render returns the manifest of a release.
func render(t *testing.T, chart, release string, flags ...string) string {
	shell.Need(t, "helm")
	return shell.Shell{}.Run(t, slices.Concat([]string{
		"helm", "template", release, chart, "--kube-version", "1.31.0", "--namespace", namespace, "--set", required + ",peer.insecure=true",
	}, flags)...)
}

// fields returns the values of a key that are written as JSON objects.
func fields(manifest, key string) (values []string) {
	for _, m := range regexp.MustCompile(`(?m)^ +`+key+`: (\{.*)$`).FindAllStringSubmatch(manifest, -1) {
		values = append(values, m[1])
	}
	return values
}

func TestMemoryLimit(t *testing.T) {
	const data = "--set dataDaemons.a.replicas=1,dataDaemons.a.firstNodeID=10,dataDaemons.a.resources.requests."
	floats := "--values " + shell.Write(t, t.TempDir(), "values.yaml", "settings: {view-cache-bytes: 2147483648}")
	for _, tc := range []struct{ flags, limits string }{
		{"", "2048Mi"},
		{"--set resources.requests.memory=8Gi", "16384Mi"},
		{"--set resources.requests.memory=1.5G", "2861Mi"},
		{"--set resources.requests.memory=4294967296000m", "8192Mi"},
		{"--set resources.requests.memory=512Mi,resources.limits.cpu=2", "2048Mi"},
		{floats, "9216Mi"},
		{"--set settings.view-cache-bytes=2147483648", "9216Mi"},
		{"--set-string settings.view-cache-bytes=2147483648", "9216Mi"},
		{"--set settings.view-cache-bytes=1.5GiB,settings.client-buffer-bytes=512mib", "9216Mi"},
		{"--set resources.limits.memory=1Gi", "1Gi"},
		{"--set autoMemoryLimit=false", "none"},
		{"--set resources=null", "none"},
		{"--set settings.view-cache-bytes=0x80000000", "none"},
		{"--set extraEnv[0].name=COORDINATORD_VIEW_CACHE_BYTES,extraEnv[0].value=8GiB", "none"},
		{data + "memory=3Gi", "6144Mi 2048Mi"},
		{data + "cpu=4", "none 2048Mi"},
	} {
		var limits []string
		for _, text := range fields(render(t, chartDir, "a", strings.Fields(tc.flags)...), "resources") {
			limit := "none"
			if m := regexp.MustCompile(`"limits":\{[^}]*"memory":"(\w+)"`).FindStringSubmatch(text); m != nil {
				limit = m[1]
			}
			limits = append(limits, limit)
		}
		require.Equal(t, tc.limits, strings.Join(limits, " "), tc.flags)
	}
}

// OpenShift refuses a pod with ids outside the range of its namespace.
func TestPodWithoutFixedIDs(t *testing.T) {
	manifest := render(t, chartDir, "a", "--set", "podSecurityContext.runAsNonRoot=true,dataDaemons.a.replicas=1,dataDaemons.a.firstNodeID=10")
	const want = `{"fsGroupChangePolicy":"OnRootMismatch","runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}`
	require.Equal(t, []string{want, want}, fields(manifest, "securityContext"))
}

func TestTrafficPolicy(t *testing.T) {
	const proxied = ",clients.proxyProtocolFrom={192.0.2.0/24}"
	for values, want := range map[string]string{"": "Local", proxied: "Cluster", proxied + ",service.externalTrafficPolicy=Local": "Local"} {
		require.Contains(t, render(t, chartDir, "a", "--set", "service.type=LoadBalancer"+values), "externalTrafficPolicy: "+want, values)
	}
}

// helm upgrade --reuse-values renders the new templates with the old defaults.
func TestDefaultsOfTheLastRelease(t *testing.T) {
	chart := t.TempDir()
	require.NoError(t, os.CopyFS(chart, os.DirFS(chartDir)))
	shell.Write(t, chart, "values.yaml", shell.Read(t, "testdata/values-v0.5.0.yaml"))
	token := regexp.MustCompile(`token: ".{64}"`)
	withoutTokens := func(chart string) string {
		return token.ReplaceAllString(render(t, chart, "a", "--set", "serviceMonitor.enabled=true"), "")
	}
	manifest := withoutTokens(chart)
	require.Equal(t, withoutTokens(chartDir), manifest)
	require.Regexp(t, `"fsGroup":65532,.*"runAsUser":65532`, manifest)
}
