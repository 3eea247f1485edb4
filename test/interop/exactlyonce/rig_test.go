package exactlyonce

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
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

var brokerProperties = map[string]string{
	"offsets.topic.num.partitions":                                "3",
	"transaction.state.log.num.partitions":                        "3",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
	"leader.imbalance.check.interval.seconds":                     "20", // A restarted broker leads again.
}

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{Properties: brokerProperties}) }

// A rig is a test bed of three daemons, and the state that the rows share.
type rig struct {
	*testbed.Bed
	dir  string
	keys []string

	fail        context.CancelCauseFunc // ends the run
	background  sync.WaitGroup          // goroutines that end with the run
	offers      chan transaction        // of all members
	clientKills atomic.Int64
}

func startRig(t *testing.T, brokers int, edit func(*testbed.Options)) *rig {
	t.Helper()
	g := &rig{dir: testbed.LogDir(t), offers: make(chan transaction)}
	for i := range keyCount {
		g.keys = append(g.keys, fmt.Sprint("key-", i))
	}
	// Up to eleven short-lived JVMs share the machine.
	t.Setenv("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	var kafka *realkafka.Cluster // A single broker is never killed, so it is the shared one.
	if brokers > 1 {
		kafka = testbed.StartKafka(t, realkafka.Options{Brokers: brokers, Dir: filepath.Join(g.dir, "kafka"), Properties: brokerProperties})
	}
	options := testbed.Options{
		Kafka: kafka, Name: topic, Topic: testbed.Topic{Partitions: partitions}, Daemons: 3, Dir: filepath.Join(g.dir, "daemons"),
		Args: []string{"--group.keyrange.rebalance.pause.ms=500", "--lanes-groups=.*-on-" + lanes},
	}
	edit(&options)
	g.Bed = testbed.Start(t, options)
	g.Direct = g.client()
	g.CreateTopic(lanes, testbed.Topic{})
	g.Await("the view is created", func(c *assert.CollectT) { g.Command(c, "views", "create", view, "--of", topic, "--factor", "2") })
	return g
}

// client returns a client of Kafka itself. It is idempotent and knows all brokers, since any may be killed.
func (g *rig) client(options ...kgo.Opt) *kgo.Client {
	return testbed.NewClient(g.T, g.Kafka.Bootstrap(), append(options, kgo.UnknownTopicRetries(-1))...)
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
func (g *rig) feed(ctx context.Context, rows []*row, stop *atomic.Bool) (int, error) {
	for round := 1; ; round++ {
		last := stop.Load()
		var records []*kgo.Record
		for _, key := range g.keys {
			for _, r := range rows {
				r.ledger.Next(key)
			}
			for _, input := range []string{topic, lanes} {
				records = append(records, &kgo.Record{Topic: input, Key: []byte(key), Value: []byte(strconv.Itoa(round))})
			}
		}
		if err := g.Direct.ProduceSync(ctx, records...).FirstErr(); err != nil || last {
			return round, err
		}
		lab.Pause(ctx, feedEvery)
	}
}

// staged returns the staged offsets of a group, as the leader lists them.
func (g *rig) staged(ctx context.Context, group string) ([]httpapi.StagedOffset, error) {
	leader, err := g.Daemons.Leader(ctx)
	if err != nil {
		return nil, err
	}
	status, body, err := leader.Get(ctx, "/v1/groups/"+group)
	if err != nil || status != http.StatusOK {
		return nil, cmp.Or(err, errors.New(http.StatusText(status)))
	}
	var described httpapi.Group
	err = json.Unmarshal(body, &described)
	return described.Staged, err
}

// inSync returns an error if a partition, internal ones included, has a replica that is not in sync.
func (g *rig) inSync(ctx context.Context) error {
	meta, err := kadm.NewClient(g.Direct).Metadata(ctx)
	meta.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if len(p.ISR) < len(g.Kafka.Brokers()) {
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
