package chart

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

// checkOwnTokens installs a release that says nothing about HTTP. Strangers learn nothing from it, and its tokens outlive an upgrade.
func (k controlPlane) checkOwnTokens(t *testing.T) {
	pods := k.install(t, "plain", "testdata/defaults.yaml", 1)
	tokenOf := func(name string) string {
		var secret struct{ Data map[string][]byte }
		require.NoError(t, k.call(resources+"secrets/plain-coordinatord-"+name, nil, &secret))
		return string(secret.Data["token"])
	}
	bootstraps, targets := k.run(t, pods, "ready: yes")
	consume(t, bootstraps)()
	call := func(token, path string) error {
		return endpoint{"http://" + targets[0], token, k.ca}.call(path, nil, nil)
	}
	for _, path := range []string{"/v1/groups", "/metrics", "/v1/groups/billing/lag", "/v1/groups/billing/key?topic=orders&key=someone@example.com"} {
		require.ErrorContains(t, call("", path), "401", path)
	}
	main, lag := tokenOf("http-token"), tokenOf("lag-token")
	require.NoError(t, call(main, "/metrics"))
	require.ErrorContains(t, call(lag, "/v1/groups"), "401")
	k.controllers.Await(t, func() error { return call(lag, "/v1/groups/billing/lag") })

	shell.Shell{}.Run(t, "helm", "upgrade", "plain", chartDir, "--kubeconfig", k.kubeconfig, "--kube-apiserver", k.url, "--namespace", namespace,
		"--reuse-values", "--set", "settings.log-level=debug")
	require.Equal(t, []string{main, lag}, []string{tokenOf("http-token"), tokenOf("lag-token")})
}

func TestTokensGoToPrometheusAndKEDA(t *testing.T) {
	manifest := render(t, chartDir, "coordinatord", "--set", "serviceMonitor.enabled=true,keda.namespaces={billing,"+namespace+"}")
	require.Contains(t, manifest, `credentials: {name: "coordinatord-http-token", key: token}`)
	secrets := regexp.MustCompile(`(?s)kind: Secret.*?name: coordinatord-lag-token\n  namespace: "(\w+)".*?token: "(.*?)"`).FindAllStringSubmatch(manifest, -1)
	require.Len(t, secrets, 2)
	require.Equal(t, []string{namespace, "billing"}, []string{secrets[0][1], secrets[1][1]})
	require.Equal(t, secrets[0][2], secrets[1][2])
	require.Regexp(t, `(?s)kind: TriggerAuthentication\nmetadata:\n  name: coordinatord-lag\n  namespace: "billing".*name: "coordinatord-lag-token", key: token`, manifest)
	require.Contains(t, shell.Read(t, deployDir, "keda/lanes.yaml"), "authenticationRef: {name: coordinatord-lag}")
}

func TestTheChartMakesOnlyMissingTokens(t *testing.T) {
	for values, want := range map[string]int{
		"http.insecure=true":                       0,
		"http.tokenSecret=a,http.lagTokenSecret=b": 0,
		"http.tokenSecret=a":                       1,
		"http.lagTokenSecret=b":                    1,
		"settings.http-token-file=/run/token":      1,
		"settings.http-lag-token-file=/run/lag":    1,

		"clients.insecure=true,settings.kafka-security-protocol=SSL": 2,
	} {
		manifest := render(t, chartDir, "a", "--set", values)
		require.Equal(t, want, strings.Count(manifest, "kind: Secret"), values)
		require.NotEqual(t, strings.Contains(manifest, "http-insecure: true"), strings.Contains(manifest, "http-token-file: "), values)
	}
}
