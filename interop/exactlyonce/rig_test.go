package exactlyonce

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic      = "topic" // the input of the rows without lanes
	view       = "view"  // of topic
	lanes      = "lanes" // the same records in one partition, which the two members of a row share
	partitions = 2       // of topic and of each output
	keyCount   = 32
	feedEvery  = 750 * time.Millisecond
	patience   = 5 * time.Minute // for any one event, on a busy machine
)

// A rig is Kafka, three daemons, and what the rows share.
type rig struct {
	t       *testing.T
	dir     string
	kafka   *realkafka.Cluster
	daemons *lab.Cluster
	direct  *kgo.Client // of Kafka itself
	keys    []string

	fail        context.CancelCauseFunc // ends the run
	background  sync.WaitGroup          // goroutines that end with the run
	offers      chan transaction        // of all members
	clientKills atomic.Int64
}

func startRig(t *testing.T, brokers int) *rig {
	t.Helper()
	dir, err := os.MkdirTemp("", "exactly-once-") //nolint:usetesting // It outlives a failed run.
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() || *keep {
			t.Log("logs and data are in", dir)
			return
		}
		require.NoError(t, os.RemoveAll(dir))
	})
	g := &rig{t: t, dir: dir, offers: make(chan transaction)}
	for i := range keyCount {
		g.keys = append(g.keys, fmt.Sprint("key-", i))
	}
	bin, err := lab.Build(t.Context(), dir)
	require.NoError(t, err)
	// Up to eleven short-lived JVMs share the machine.
	t.Setenv("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	g.kafka, err = realkafka.Start(t.Context(), realkafka.Options{Brokers: brokers, Dir: filepath.Join(dir, "kafka"), Properties: map[string]string{
		"offsets.topic.num.partitions":                                "3",
		"transaction.state.log.num.partitions":                        "3",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
		"leader.imbalance.check.interval.seconds":                     "20", // A restarted broker leads again.
	}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, g.kafka.Close()) })
	g.direct, err = g.client()
	require.NoError(t, err)
	t.Cleanup(g.direct.Close)
	g.createTopic(t.Context(), topic, partitions)
	g.createTopic(t.Context(), lanes, 1)
	g.daemons = lab.StartForTest(t, lab.Options{
		Bin: bin, Dir: filepath.Join(dir, "daemons"), Kafka: g.kafka.Bootstrap(), FirstBroker: 1,
		Args: []string{
			"--group.initial.rebalance.delay.ms=0", "--group.keyrange.rebalance.pause.ms=500", "--transaction-version=" + *version,
			"--lanes-groups=.*-on-" + lanes,
		},
	})
	require.NoError(t, await(t.Context(), func(ctx context.Context) error {
		out, err := exec.CommandContext(ctx, bin, "views", "create", view, "--of", topic, "--factor", "2", "--bootstrap", g.daemons.Addrs()[0]).CombinedOutput()
		if err != nil {
			return fmt.Errorf("create the view: %w: %s", err, out)
		}
		return nil
	}))
	return g
}

// client returns a client of Kafka itself.
func (g *rig) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(g.kafka.Bootstrap(), ",")...),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
}

func (g *rig) createTopic(ctx context.Context, name string, partitions int32) {
	admin := kadm.NewClient(g.direct)
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	_, err := admin.CreateTopic(ctx, partitions, int16(len(g.kafka.Brokers())), nil, name)
	require.NoError(g.t, err)
}

// spawn runs a task whose error ends the run.
func (g *rig) spawn(tasks *sync.WaitGroup, name string, task func() error) {
	tasks.Go(func() {
		if err := task(); err != nil {
			g.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
}

// feed writes one record for each key in rounds, the last round after stop is set, and returns the number of rounds.
func (g *rig) feed(ctx context.Context, stop *atomic.Bool) (int, error) {
	for round := 1; ; round++ {
		last := stop.Load()
		var records []*kgo.Record
		for _, key := range g.keys {
			for _, input := range []string{topic, lanes} {
				records = append(records, &kgo.Record{Topic: input, Key: []byte(key), Value: []byte(strconv.Itoa(round))})
			}
		}
		if err := g.direct.ProduceSync(ctx, records...).FirstErr(); err != nil || last {
			return round, err
		}
		lab.Pause(ctx, feedEvery)
	}
}

// staged returns the staged offsets of a group, as the leader lists them.
func (g *rig) staged(ctx context.Context, group string) ([]httpapi.StagedOffset, error) {
	leader, err := g.daemons.Leader(ctx)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+leader.HTTP+"/v1/groups/"+group, http.NoBody)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	var described httpapi.Group
	err = json.NewDecoder(resp.Body).Decode(&described)
	return described.Staged, err
}

// inSync returns an error if a partition, internal ones included, has a replica that is not in sync.
func (g *rig) inSync(ctx context.Context) error {
	meta, err := kadm.NewClient(g.direct).Metadata(ctx)
	meta.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < len(g.kafka.Brokers()) {
			err = fmt.Errorf("%s-%d has %d replicas in sync", p.Topic, p.Partition, len(p.ISR))
		}
	})
	return err
}

// await calls try until it succeeds. After patience it returns the last error.
func await(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if lab.Pause(ctx, 250*time.Millisecond); ctx.Err() != nil {
			return err
		}
	}
}
