package chart

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"testing"

	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

type object = map[string]any

// endpoint is an HTTP server with a JSON API.
type endpoint struct {
	url, token string
	ca         *testca.Authority
}

// call posts body, or gets path if body is nil, and decodes the response into result unless that is nil.
func (e endpoint) call(path string, body, result any) error {
	method, payload := http.MethodGet, &bytes.Buffer{}
	if body != nil {
		method = http.MethodPost
		if err := json.NewEncoder(payload).Encode(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequest(method, e.url+path, payload)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if e.token != "" {
		req.Header.Set("Authorization", "Bearer "+e.token)
	}
	client := http.Client{Timeout: shell.Patience, Transport: &http.Transport{TLSClientConfig: e.ca.Client(), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s: %s", path, resp.Status, text)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}

// controlPlane is etcd, the API server, and the controllers that turn a StatefulSet into pods.
type controlPlane struct {
	endpoint
	controllers shell.Server
	kubeconfig  string
}

func startControlPlane(t *testing.T, ca *testca.Authority) controlPlane {
	sh, port := shell.Shell{Dir: t.TempDir()}, shell.Ports(t, 3)
	etcd, peer := "http://"+shell.Loopback(port+1), "http://"+shell.Loopback(port+2)
	sh.Start(t, "etcd", "--listen-client-urls", etcd, "--advertise-client-urls", etcd,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)

	cert, err := ca.Issue("kubernetes")
	require.NoError(t, err)
	api := endpoint{"https://" + shell.Loopback(port), rand.Text(), ca}
	sh.Start(t, "kube-apiserver", "--etcd-servers", etcd, "--bind-address=127.0.0.1", "--secure-port", strconv.Itoa(port),
		"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=192.0.2.0/24",
		"--tls-cert-file", cert.Cert, "--tls-private-key-file", cert.Key,
		"--authorization-mode=RBAC", "--token-auth-file", shell.Write(t, sh.Dir, "tokens", api.token+",test,test,system:masters\n"),
		"--service-account-issuer", api.url, "--service-account-key-file", cert.Cert, "--service-account-signing-key-file", cert.Key,
	).Await(t, func() error { return api.call("/readyz", nil, nil) })

	kubeconfig := shell.Write(t, sh.Dir, "kubeconfig", fmt.Sprintf(`
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: test, user: {token: %q}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`, api.url, ca.File, api.token))
	controllers := sh.Start(t, "kube-controller-manager", "--kubeconfig", kubeconfig, "--secure-port=0", "--leader-elect=false", "--controllers=statefulset,serviceaccount")
	return controlPlane{api, controllers, kubeconfig}
}
