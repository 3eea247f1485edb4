package cuts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic      = "topic" // the input of all groups
	view       = "view"  // of topic
	partitions = 3       // of topic and of each output; each broker leads one
	factor     = 2
	// patience bounds the wait for any one event while nothing is cut, on a busy machine.
	patience = 3 * time.Minute

	bootstrapPort = ":9192"
	httpPort      = ":9191"
	peerPort      = ":9190"
	httpToken     = "cuts"
)

// A rig is the network, Kafka, the daemons and the clients of a run.
type rig struct {
	plan
	fail context.CancelCauseFunc // ends the run

	net     *network
	kafka   *realkafka.Cluster
	direct  *kgo.Client // of Kafka itself
	daemons []*daemon
	clients []*client
	aborter *aborter
	load
}

type daemon struct {
	id      int
	host    host
	process *lab.Daemon
	client  *kgo.Client // asks this daemon alone
}

func bootstrap() string {
	var addrs []string
	for id := 1; id <= hosts; id++ {
		addrs = append(addrs, daemonHost(id).addr+bootstrapPort)
	}
	return strings.Join(addrs, ",")
}

func (r *rig) start(ctx context.Context) (err error) {
	if r.net, err = newNetwork(ctx, r.Name); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{r.startKafka, r.startDaemons, r.startLoad} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *rig) startKafka(ctx context.Context) (err error) {
	o := realkafka.Options{Brokers: hosts, Heap: "512m", Dir: filepath.Join(r.Dir, "kafka"), Properties: map[string]string{
		"offsets.topic.num.partitions":                                "1", // one broker has the markers of all groups
		"transaction.state.log.num.partitions":                        "3",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
		"auto.leader.rebalance.enable":                                "false", // not during a cut; see calmKafka
	}}
	for id := 1; id <= hosts; id++ {
		o.Hosts = append(o.Hosts, realkafka.Host{IP: brokerHost(id).addr, Command: r.net.command(brokerHost(id))})
	}
	if r.kafka, err = realkafka.Start(ctx, o); err != nil {
		return err
	}
	if r.direct, err = newClient(r.kafka.Bootstrap()); err != nil {
		return err
	}
	topics := []string{topic}
	for _, c := range r.Clients {
		if c.Kind == transactional {
			topics = append(topics, c.group())
		}
	}
	admin := kadm.NewClient(r.direct)
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	created, err := admin.CreateTopics(ctx, partitions, hosts, nil, topics...)
	return errors.Join(err, created.Error())
}

func newClient(seeds string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(seeds, ",")...), kgo.MetadataMinAge(250 * time.Millisecond), kgo.UnknownTopicRetries(-1),
	}, options...)...)
}

func (r *rig) startDaemons(ctx context.Context) (err error) {
	errs := make([]error, hosts)
	var started sync.WaitGroup
	for i := range hosts {
		d := &daemon{id: i + 1, host: daemonHost(i + 1)}
		if d.client, err = newClient(d.host.addr + bootstrapPort); err != nil {
			return err
		}
		r.daemons = append(r.daemons, d)
		started.Go(func() { errs[i] = r.startDaemon(ctx, d) })
	}
	started.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return await(ctx, patience, func(ctx context.Context) error {
		_, err := r.net.run(ctx, clientHost, "", r.Binaries[0], "views", "create", view, "--of", topic, "--factor", strconv.Itoa(factor),
			"--bootstrap", r.daemons[0].host.addr+bootstrapPort)
		return err
	})
}

// startDaemon starts a daemon with the default timeouts. Only the return delay is short, so that the next cut need not wait.
func (r *rig) startDaemon(ctx context.Context, d *daemon) error {
	log, err := r.openLog(d.host.name)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // The child has its own.
	tokenFile := filepath.Join(r.Dir, d.host.name+".token")
	if err := os.WriteFile(tokenFile, []byte(httpToken), 0o600); err != nil {
		return err
	}
	var voters []string
	for id := 1; id <= hosts; id++ {
		voters = append(voters, fmt.Sprint(id, "@", daemonHost(id).addr, peerPort))
	}
	args := r.net.command(d.host, append([]string{
		r.Binaries[d.id-1], "serve", "--node-id", strconv.Itoa(d.id), "--data-dir", filepath.Join(r.Dir, d.host.name),
		"--kafka-brokers", r.kafka.Bootstrap(), "--advertise-host", d.host.addr, "--cluster", strings.Join(voters, ","), "--peer-insecure",
		"--listen", d.host.addr + bootstrapPort, "--http", d.host.addr + httpPort, "--raft-listen", d.host.addr + peerPort,
		"--http-token-file", tokenFile, "--advertise-return-delay=1s", lab.NoInitialDelay, "--group.keyrange.rebalance.pause.ms=500",
	}, r.Args...)...)
	if d.process, err = lab.StartDaemon(ctx, args[0], log, args[1:]...); err != nil {
		return fmt.Errorf("%w; see %s", err, log.Name())
	}
	return nil
}

func (r *rig) openLog(name string) (*os.File, error) {
	return os.OpenFile(filepath.Join(r.Dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
}

// web ignores the proxies of the environment, which cannot be reached from here.
var web = &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

var errStatus = errors.New("HTTP status")

func (d *daemon) get(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.host.addr+httpPort+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+httpToken)
	resp, err := web.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of daemon %d: %w %s: %s", path, d.id, errStatus, resp.Status, body)
	}
	return body, err
}

func (d *daemon) cluster(ctx context.Context) (c httpapi.Cluster, err error) {
	body, err := d.get(ctx, "/v1/cluster")
	if err == nil {
		err = json.Unmarshal(body, &c)
	}
	return c, err
}

// commits returns how many commits the daemon has taken from its own clients.
func (d *daemon) commits(ctx context.Context) (sum float64, err error) {
	body, err := d.get(ctx, "/metrics")
	for line := range strings.Lines(string(body)) {
		if strings.HasPrefix(line, "coordinatord_requests_total{") && strings.Contains(line, `OffsetCommit"`) {
			n, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64) // Prometheus has written it.
			sum += n
		}
	}
	return sum, err
}

// busiest returns the daemon that most clients commit through, so that a cut hits them.
func (r *rig) busiest(ctx context.Context) (*daemon, error) {
	counts := make([]float64, hosts)
	for range 2 {
		for i, d := range r.daemons {
			n, err := d.commits(ctx)
			if err != nil {
				return nil, err
			}
			counts[i] = n - counts[i]
		}
		if err := r.awaitClients(ctx, r.nextRound(), patience); err != nil {
			return nil, err
		}
	}
	return r.daemons[slices.Index(counts, slices.Max(counts))], nil
}

// others returns the daemons but d.
func (r *rig) others(d *daemon) []*daemon {
	return slices.DeleteFunc(slices.Clone(r.daemons), func(o *daemon) bool { return o == d })
}

// setLeading makes d the leader, or sees to it that another daemon is.
func (r *rig) setLeading(ctx context.Context, d *daemon, leads bool) error {
	to := d
	if !leads {
		to = r.others(d)[0]
	}
	return await(ctx, patience, func(ctx context.Context) error {
		c, err := d.cluster(ctx)
		if err != nil || c.LeaderID != 0 && (c.LeaderID == uint64(d.id)) == leads {
			return err
		}
		_, err = r.net.run(ctx, clientHost, "", r.Binaries[0], "cluster", "transfer", strconv.Itoa(to.id), "--node", to.host.addr+peerPort)
		return errors.Join(fmt.Errorf("daemon %d leads", c.LeaderID), err)
	})
}

// calm waits until nothing is left of the previous cut.
func (r *rig) calm(ctx context.Context) error {
	if err := await(ctx, patience, r.calmKafka); err != nil {
		return err
	}
	return await(ctx, patience, func(ctx context.Context) error {
		for _, d := range r.daemons {
			_, unready := d.get(ctx, "/readyz")
			c, err := d.cluster(ctx)
			if slices.ContainsFunc(c.Nodes, func(n httpapi.Node) bool { return len(n.Brokers) != 1 }) {
				err = fmt.Errorf("the daemons are not advertised for one broker each: %+v", c.Nodes)
			}
			if err := errors.Join(unready, err); err != nil {
				return err
			}
		}
		return nil
	})
}

// calmKafka returns an error unless all replicas are in sync and the preferred ones lead, and asks for their election.
func (r *rig) calmKafka(ctx context.Context) error {
	admin := kadm.NewClient(r.direct)
	meta, err := admin.Metadata(ctx)
	misled := kadm.TopicsSet{}
	meta.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < hosts {
			err = fmt.Errorf("%s-%d has %d replicas in sync", p.Topic, p.Partition, len(p.ISR))
		} else if p.Leader != p.Replicas[0] {
			misled.Add(p.Topic, p.Partition)
		}
	})
	if err == nil && len(misled) > 0 {
		_, err = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, misled)
		err = errors.Join(fmt.Errorf("preferred replicas do not lead %v", misled), err)
	}
	return err
}

// spawn runs a task whose error ends the run.
func (r *rig) spawn(name string, task func() error) {
	go func() {
		if err := task(); err != nil {
			r.fail(fmt.Errorf("%s: %w", name, err))
		}
	}()
}

// await calls try until it succeeds. After limit it returns the last error.
func await(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if lab.Pause(ctx, 100*time.Millisecond); ctx.Err() != nil {
			return fmt.Errorf("after %v: %w", limit, err)
		}
	}
}
