package chart

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

// requireFields requires that an object of the namespace, as JSON with sorted keys, contains each of the texts.
func (k controlPlane) requireFields(t *testing.T, path string, texts ...string) {
	var stored object
	require.NoError(t, k.call(resources+path, nil, &stored))
	encoded, err := json.Marshal(stored)
	require.NoError(t, err)
	for _, text := range texts {
		require.Contains(t, string(encoded), text, path)
	}
}

// checkOptionalValues looks for the values of testdata/optional.yaml in a pod, its Service and its settings.
func (k controlPlane) checkOptionalValues(t *testing.T, p pod) {
	name, labels := p.Metadata.Name, p.Metadata.Labels
	k.requireFields(t, "pods/"+name,
		`"team":"payments"`, `"serviceAccountName":"streaming"`, `"priorityClassName":"system-cluster-critical"`, `"value":"900MiB"`,
		`"mountPath":"/run/token"`, `"name":"first-token"`, `"name":"renew-token"`, `"mountPath":"/etc/coordinatord/secrets/certificate"`,
		`"mountPath":"/etc/coordinatord/client-pairs/team.b"`, `"optional":true,"secretName":"alice"`,
		`"app.kubernetes.io/name":"`+labels["app.kubernetes.io/name"]+`"}},"maxSkew":1,"topologyKey":"topology.kubernetes.io/zone"`)
	k.requireFields(t, "services/"+name,
		`"externalTrafficPolicy":"Cluster"`, `"loadBalancerSourceRanges":["192.0.2.0/24"]`, `"port":443,"protocol":"TCP","targetPort":9192}]`,
		name+".example.com,*.n"+labels["apps.kubernetes.io/pod-index"]+".example.com")
	for _, volume := range p.Spec.Volumes {
		if volume.ConfigMap.Name != "" {
			k.requireFields(t, "configmaps/"+volume.ConfigMap.Name,
				"advertise-template: b{broker}.n{node}.example.com:443", "advertise-port-offset: -8749", "proxy-protocol-from:", `\ntls-cert:`,
				`kafka-tls-client-pairs: /etc/coordinatord/client-pairs\n`)
		}
	}
}

func TestServiceMonitor(t *testing.T) {
	shell.Need(t, "helm")
	manifest := shell.Shell{}.Run(t, "helm", "template", "coordinatord", chartDir, "--kube-version", "1.31.0", "--namespace", namespace,
		"--values", "testdata/secure.yaml", "--set", required+",serviceMonitor.enabled=true,serviceMonitor.labels.release=prometheus",
		"--show-only", "templates/servicemonitor.yaml")
	for _, text := range []string{
		`"release":"prometheus"`, "coordinatord-peers|coordinatord-data-peers", `{name: "token", key: token}`, "scheme: https", "coordinatord" + domain,
	} {
		require.Contains(t, manifest, text)
	}
}
