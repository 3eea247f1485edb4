package deploy

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

func loadCompose(t *testing.T) *types.Project {
	o, err := cli.NewProjectOptions([]string{filepath.Join(root, "docker-compose.yml")}, cli.WithName("coordinatord"))
	require.NoError(t, err)
	p, err := o.LoadProject(t.Context())
	require.NoError(t, err)
	return p
}

// daemons are the services that run the image, by name.
func daemons(p *types.Project) (names []string) {
	for name, s := range p.Services {
		if s.Build != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// startComposeKafka starts a stand-in with the broker ids of the compose file. Each broker leads a partition of "orders", so that a
// broker without a port on the daemons fails every run. It returns pairs: an address in the file, then the stand-in's.
func startComposeKafka(t *testing.T, p *types.Project) (addresses []string) {
	const brokers = 3
	// kfake numbers its brokers from 0, the file from 1.
	kafka, err := kfake.NewCluster(kfake.NumBrokers(brokers+1), kfake.SeedTopics(brokers, "orders"))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	byID := kafka.ListenAddrs()
	require.NoError(t, kafka.RemoveNode(0))
	for id := int32(1); id <= brokers; id++ {
		name := fmt.Sprintf("kafka-%d", id)
		require.Equal(t, fmt.Sprint(id), *p.Services[name].Environment["KAFKA_NODE_ID"])
		require.NoError(t, kafka.MoveTopicPartition("orders", id-1, id))
		addresses = append(addresses, name+":9092", byID[id])
	}
	return addresses
}

// TestCompose runs the daemons of the compose file, with its variables and the image's commands, as processes beside a
// stand-in for Kafka. Only names and ports are others.
func TestCompose(t *testing.T) {
	img, p := buildImage(t), loadCompose(t)
	names := daemons(p)
	require.Len(t, names, 3)
	replace := startComposeKafka(t, p)
	own := map[string][]string{}
	const portsEach = 6
	for _, name := range names {
		ports, err := realkafka.ReservePorts(portsEach)
		require.NoError(t, err)
		defer ports.Release()
		at := func(i int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(ports.Numbers[i])) }
		replace = append(replace, name+":9190", at(0))
		s := p.Services[name]
		listen, brokers := *s.Environment["COORDINATORD_LISTEN"], *s.Environment["COORDINATORD_BROKER_PORTS"]
		own[name] = []string{":9190", at(0), ":9191", at(1), listen, at(2), brokers, fmt.Sprintf("%d-%d", ports.Numbers[3], ports.Numbers[5])}

		// Clients are told the ports at which the daemon listens: each must be published as it is.
		var published []string
		for _, port := range s.Ports {
			require.Equal(t, fmt.Sprint(port.Target), port.Published)
			require.Equal(t, "127.0.0.1", port.HostIP, "this Kafka has no logins")
			published = append(published, port.Published)
		}
		first, last, _ := strings.Cut(brokers, "-")
		require.Contains(t, published, strings.TrimPrefix(listen, ":"))
		require.Contains(t, published, first)
		require.Contains(t, published, last)
	}

	// The alarm about certificates wants a daemon that has one; its clients may come without.
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	cert, err := ca.Issue(names[0])
	require.NoError(t, err)
	env := map[string][]string{names[0]: {"COORDINATORD_TLS_CERT=" + cert.Cert, "COORDINATORD_TLS_KEY=" + cert.Key, "COORDINATORD_TLS_MODE=optional"}}
	for _, name := range names {
		env[name] = slices.Concat(os.Environ(), img.env, env[name])
		for k, v := range p.Services[name].Environment {
			value := strings.NewReplacer(replace...).Replace(*v)
			if value == *v {
				value = strings.NewReplacer(own[name]...).Replace(*v)
			}
			env[name] = append(env[name], k+"="+value)
		}
		env[name] = append(env[name], "COORDINATORD_DATA_DIR="+t.TempDir())
		run(t, img.command, env[name])
	}
	for _, name := range names {
		require.Eventually(t, func() bool {
			check := exec.CommandContext(t.Context(), img.healthcheck[0], img.healthcheck[1:]...)
			check.Env = env[name]
			return check.Run() == nil
		}, time.Minute, 100*time.Millisecond, name)
	}
	// The alert about lag needs a group. A member that subscribes is enough.
	member, err := kgo.NewClient(kgo.SeedBrokers(own[names[0]][5]), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	require.NoError(t, err)
	defer member.Close()
	// Those about scaled applications need one. A stopped group without state is enough.
	topology := filepath.Join(t.TempDir(), "topology.txt")
	require.NoError(t, os.WriteFile(topology, []byte("Sub-topology: 0 Source: in (topics: [orders]) --> none"), 0o600))
	for _, args := range []string{
		"groups reset-offsets --group counter --topic orders --to-earliest --execute",
		"streams scale counter --factor 2 --topology " + topology,
	} {
		out, err := exec.CommandContext(t.Context(), img.healthcheck[0], append(strings.Fields(args), "--bootstrap", own[names[0]][5])...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	var scraped []string
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		scraped = nil
		for _, name := range names {
			resp, err := http.Get("http://" + own[name][3] + "/metrics")
			require.NoError(c, err)
			text, err := io.ReadAll(resp.Body)
			require.NoError(c, err)
			require.NoError(c, resp.Body.Close())
			scraped = append(scraped, string(text))
		}
		require.Contains(c, strings.Join(scraped, ""), "coordinatord_group_lag_seconds{")
	}, time.Minute, 200*time.Millisecond)
	t.Run("alerts", func(t *testing.T) { checkAlerts(t, scraped) })
}

// run starts a daemon, which ends with the test, and waits for nothing: the first start needs all of them.
func run(t *testing.T, command, env []string) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = env
	log, w, err := os.Pipe()
	require.NoError(t, err)
	cmd.Stderr = w
	p, err := realkafka.StartProcess(cmd)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	lines := make(chan []string, 1)
	go func() {
		var all []string
		for s := bufio.NewScanner(log); s.Scan(); {
			all = append(all, s.Text())
		}
		lines <- all
	}()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := p.Stop(ctx); err != nil || p.Err() != nil || t.Failed() {
			t.Errorf("%v %v\n%s", err, p.Err(), strings.Join(<-lines, "\n"))
		}
	})
}

// TestComposeKafka has Kafka itself read its configuration, which its image makes of the variables.
func TestComposeKafka(t *testing.T) {
	p := loadCompose(t)
	for i := 1; i <= 3; i++ {
		env := p.Services[fmt.Sprintf("kafka-%d", i)].Environment
		var text strings.Builder
		for _, k := range slices.Sorted(maps.Keys(env)) {
			if name, ok := strings.CutPrefix(k, "KAFKA_"); ok {
				value := strings.ReplaceAll(*env[k], "/var/lib/kafka/data", t.TempDir())
				fmt.Fprintf(&text, "%s=%s\n", strings.ReplaceAll(strings.ToLower(name), "_", "."), value)
			}
		}
		file := filepath.Join(t.TempDir(), "server.properties")
		require.NoError(t, os.WriteFile(file, []byte(text.String()), 0o644))
		out, err := realkafka.Tool(t.Context(), "kafka-storage", "format", "-t", *env["CLUSTER_ID"], "-c", file)
		require.NoError(t, err)
		require.Contains(t, out, "Formatting")
	}
	require.True(t, strings.HasSuffix(p.Services["kafka-1"].Image, ":"+realkafka.Version))
}
