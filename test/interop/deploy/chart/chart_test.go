package chart

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

const (
	deployDir = "../../../../deploy/"
	chartDir  = deployDir + "helm/coordinatord"
	required  = "image=registry.example.com/coordinatord:1,kafkaBrokers={kafka.example.com:9092}"
	namespace = "streaming"
	domain    = "." + namespace + ".svc.cluster.local"
	resources = "/api/v1/namespaces/" + namespace + "/"
)

func TestValues(t *testing.T) {
	shell.Need(t, "helm")
	var sh shell.Shell
	valid := []string{chartDir, "--kube-version", "1.31.0", "--set", required + ",peer.insecure=true"}
	sh.Run(t, append([]string{"helm", "lint", "--strict"}, valid...)...)
	for value, message := range map[string]string{
		"image=":                "image",
		"kafkaBrokers={kafka}":  "kafkaBrokers",
		"replicas=2":            "replicas",
		"replicaCount=3":        "replicaCount",
		"peer.insecure=false":   "either peer.tlsSecret or peer.insecure",
		"peer.tlsSecret=peers":  "either peer.tlsSecret or peer.insecure",
		"settings.listen=:9092": "settings.listen",
		"settings.node-id=1":    "settings.node-id",
		"settings.role=data":    "settings.role",

		"settings.kafka-security-protocol=SASL_SSL": "either clients.tlsSecret or clients.insecure",

		"http.lagTokenSecret=a,http.tokenSecret=a": "needs another Secret",
		"http.lagTokenSecret=a,http.insecure=true": "needs another Secret",
		"keda.namespaces={a},http.insecure=true":   "needs a token for lag",

		"clients.advertiseTemplate=kafka.example.com:443":     "advertiseTemplate",
		"clients.advertiseTemplate=b{broker}.example.com:443": "needs clients.tlsSecret",

		"dataDaemons.a.replicas=1,dataDaemons.a.firstNodeID=3": "firstNodeID",

		"dataDaemons.a.replicas=2,dataDaemons.a.firstNodeID=10,dataDaemons.b.replicas=1,dataDaemons.b.firstNodeID=11": "share a node id",
	} {
		_, err := sh.Try(slices.Concat([]string{"helm", "template"}, valid, []string{"--set", value})...)
		require.ErrorContains(t, err, message, value)
	}
}

func TestInstall(t *testing.T) {
	shell.Need(t, "helm", "etcd", "kube-apiserver", "kube-controller-manager", "prometheus")
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	cert, err := ca.Issue("coordinatord")
	require.NoError(t, err)
	k, token := startControlPlane(t, ca), rand.Text()
	require.NoError(t, k.call("/api/v1/namespaces", object{"metadata": object{"name": namespace, "labels": object{"pod-security.kubernetes.io/enforce": "restricted"}}}, nil))
	for name, data := range map[string]object{
		"certificate": {"tls.crt": shell.Read(t, cert.Cert), "tls.key": shell.Read(t, cert.Key), "ca.crt": shell.Read(t, ca.File)},
		"token":       {"token": token},
		"lag-token":   {"token": "lag-" + token},
	} {
		require.NoError(t, k.call(resources+"secrets", object{"metadata": object{"name": name}, "stringData": data}, nil))
	}

	t.Run("optional values and the longest name", func(t *testing.T) {
		require.NoError(t, k.call(resources+"serviceaccounts", object{"metadata": object{"name": "streaming"}}, nil))
		for _, p := range k.install(t, strings.Repeat("x", 53), "testdata/optional.yaml", 5+1) {
			k.checkOptionalValues(t, p)
		}
	})

	t.Run("upgrade", k.checkUpgrade)
	t.Run("the chart's own tokens", k.checkOwnTokens)

	pods := k.install(t, "coordinatord", "testdata/secure.yaml", 3+1)
	for _, p := range pods {
		if p.Metadata.Name == "coordinatord-data-a-100" {
			k.checkService(t, p.Spec.Subdomain, p, 1, 9190, 9191)
		} else {
			k.checkService(t, "coordinatord", p, 3, 9191, 9192)
			k.checkService(t, p.Spec.Subdomain, p, 3, 9190, 9191)
		}
		k.checkService(t, p.Metadata.Name, p, 1, 9192, 9193, 9194, 9195)
	}
	bootstraps, targets := k.run(t, pods, `(?m)^100 +data .* zone-a$`)
	running, down := jobOf(t, "coordinatord"), jobOf(t, "old")
	prometheus, api := startPrometheus(t, ca, token, []object{
		{"labels": object{"job": running}, "targets": targets},
		{"labels": object{"job": down}, "targets": []string{shell.Loopback(shell.Ports(t, 1))}},
	})
	t.Run("dashboard", func(t *testing.T) { checkQueries(t, prometheus, api, running, consume(t, bootstraps)) })
	t.Run("two releases in one Prometheus", func(t *testing.T) { checkAlertsOfReleases(t, prometheus, api, running, down) })
	t.Run("the token for lag", func(t *testing.T) {
		consume(t, bootstraps)()
		for _, target := range targets {
			autoscaler := endpoint{"https://" + target, "lag-" + token, ca}
			prometheus.Await(t, func() error { return autoscaler.call("/v1/groups/billing/lag", nil, nil) })
			require.ErrorContains(t, autoscaler.call("/v1/groups/billing", nil, nil), "401")
		}
	})
}

// install returns the pods that Kubernetes creates for a Helm release.
func (k controlPlane) install(t *testing.T, release, values string, replicas int) []pod {
	shell.Shell{}.Run(t, "helm", "install", release, chartDir, "--kubeconfig", k.kubeconfig, "--kube-apiserver", k.url, "--namespace", namespace, "--set", required, "--values", values)
	var pods []pod
	k.controllers.Await(t, func() error {
		if pods = k.pods(t, map[string]string{"app.kubernetes.io/instance": release}); len(pods) != replicas {
			return fmt.Errorf("%d pods of %d", len(pods), replicas)
		}
		return nil
	})
	return pods
}

func (k controlPlane) pods(t *testing.T, selector map[string]string) []pod {
	var terms []string
	for label, value := range selector {
		terms = append(terms, label+"="+value)
	}
	var list struct{ Items []pod }
	require.NoError(t, k.call(resources+"pods?labelSelector="+strings.Join(terms, ","), nil, &list))
	return list.Items
}

// checkService requires that a Service selects so many pods, p among them, and passes exactly these ports on under the same numbers.
func (k controlPlane) checkService(t *testing.T, name string, p pod, pods int, ports ...int) {
	var service struct {
		Spec struct {
			Selector map[string]string
			Ports    []struct{ Port, TargetPort int }
		}
	}
	require.NoError(t, k.call(resources+"services/"+name, nil, &service))
	selected := k.pods(t, service.Spec.Selector)
	require.Len(t, selected, pods, name)
	require.Contains(t, selected, p, name)
	require.Len(t, service.Spec.Ports, len(ports), name)
	for _, port := range service.Spec.Ports {
		require.Contains(t, ports, port.Port, name)
		require.Equal(t, port.Port, port.TargetPort, name)
	}
}

// run starts the pods beside a stand-in for Kafka, waits for their probes and for a match of wantStatus in the output of status, and
// returns their bootstrap and HTTP addresses.
func (k controlPlane) run(t *testing.T, pods []pod, wantStatus string) (bootstraps, targets []string) {
	binary, err := lab.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	kafka, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(3, "orders"))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)

	names := []string{"kafka.example.com:9092", kafka.ListenAddrs()[0]}
	ports := make([]int, len(pods))
	for i, p := range pods {
		ports[i] = shell.Ports(t, 6)
		names = append(names, p.Spec.Hostname+"."+p.Spec.Subdomain+domain+":9190", shell.Loopback(ports[i]), p.Metadata.Name+domain, "127.0.0.1")
	}
	shells, daemons := make([]shell.Shell, len(pods)), make([]shell.Server, len(pods))
	for i, p := range pods {
		targets, bootstraps = append(targets, shell.Loopback(ports[i]+1)), append(bootstraps, shell.Loopback(ports[i]+2))
		own := []string{":9190", shell.Loopback(ports[i]), ":9191", targets[i], ":9192", bootstraps[i], "9193-9195", fmt.Sprintf("%d-%d", ports[i]+3, ports[i]+5)}
		shells[i] = p.prepare(t, k.endpoint, slices.Concat(names, own))
		require.NotContains(t, shell.Read(t, shells[i].Dir, "settings/coordinatord.yaml")+fmt.Sprint(shells[i].Env), ".svc.", "a name that no pod or Service has")
		daemons[i] = shells[i].Start(t, append([]string{binary}, p.Spec.Containers[0].Args...)...)
	}
	for i, p := range pods {
		for _, url := range p.probeURLs(t) {
			require.Contains(t, url, ":9191")
			kubelet := endpoint{url: strings.Replace(url, ":9191", targets[i], 1), ca: k.ca}
			daemons[i].Await(t, func() error { return kubelet.call("", nil, nil) })
		}
	}
	// What docs/guides/install.md#kubernetes runs through kubectl exec.
	for _, command := range [][]string{{binary, "status"}, {binary, "cluster", "members", "--node", shell.Loopback(ports[0])}} {
		daemons[0].Await(t, func() error {
			_, err := shells[0].Try(command...)
			return err
		})
	}
	daemons[0].Await(t, func() error {
		status, err := shells[0].Try(binary, "status")
		if err == nil && !regexp.MustCompile(wantStatus).MatchString(status) {
			return fmt.Errorf("no %s in:\n%s", wantStatus, status)
		}
		return err
	})
	return bootstraps, targets
}

// consume returns a function that produces a record, consumes it in a group and commits it.
func consume(t *testing.T, bootstraps []string) func() {
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstraps...), kgo.DefaultProduceTopic("orders"), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("billing"))
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return func() {
		ctx, cancel := context.WithTimeout(t.Context(), shell.Patience)
		defer cancel()
		require.NoError(t, client.ProduceSync(ctx, kgo.StringRecord("value")).FirstErr())
		require.NoError(t, client.PollFetches(ctx).Err())
		require.NoError(t, client.CommitUncommittedOffsets(ctx))
	}
}
