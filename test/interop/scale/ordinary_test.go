package scale

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// An ordinaryHost is a process of testdata/Ordinary.java, with daemons. Its applications share both.
type ordinaryHost struct {
	shared  *row
	process jvm.Instance
}

func newOrdinaryHost(t *testing.T) *ordinaryHost {
	return startOrdinaryHost(t, ordinaryProgram(t), testbed.Options{})
}

func ordinaryProgram(t *testing.T) jvm.Program {
	return jvm.Compile(t, "test/interop/scale/testdata/Ordinary.java", "test/interop/scale/testdata/Additions.java",
		"test/interop/drivers/java/Streams.java").With(jvm.LogAsInTestdata)
}

func startOrdinaryHost(t *testing.T, program jvm.Program, o testbed.Options) *ordinaryHost {
	r := newIdleRow(t, &topology{stores: []string{"state"}}, o)
	return &ordinaryHost{r, program.Run(t, jvm.Options{Disk: filepath.Join(r.dir, "applications"), Patience: *patience})}
}

// An ordinary is an application of a host, with its own topics. It has no load, and no judge.
type ordinary struct {
	*application
	host jvm.Instance
	kind string // the topology
}

// ordinaryKeys is the number of records in each round.
const ordinaryKeys = 200

func (h *ordinaryHost) application(t *testing.T, c client, kind string, partitions int32) *ordinary {
	r := *h.shared
	r.Bed = r.WithOtherTopic(t, testbed.Options{Topic: testbed.Topic{Partitions: partitions}})
	t.Cleanup(r.deleteTopics)
	r.CreateTopic(r.Topic+"-results", testbed.Topic{})
	a := &application{row: &r, id: r.Topic + ".app", client: c}
	a.settings = []string{
		"bootstrap.servers=" + r.Daemons.Bootstrap(), "topic=" + r.Topic, "group.protocol=" + string(c),
		"commit.interval.ms=300", "repartition.purge.interval.ms=300",
	}
	a.described = testbed.NewDescription(t)
	a.settings = append(a.settings, a.described.Setting())
	if c == classic {
		a.settings = append(a.settings, "consumer.session.timeout.ms=10000", "consumer.heartbeat.interval.ms=500")
	}
	return &ordinary{a, h.process.For(t), kind}
}

func (a *ordinary) starts(settings ...string) {
	id := a.id
	a.host.Ask(slices.Concat([]string{"start", id, a.kind}, a.settings, settings)...)
	a.T.Cleanup(func() { a.host.Ask("stop", id) })
}

func (a *ordinary) stops() {
	a.host.Ask("stop", a.id)
	a.Until("the group is empty", a.isEmpty(a.id))
}

func (a *ordinary) hasTasks(want int) {
	a.Until(fmt.Sprint("it has tasks: ", want), func() error {
		tasks := a.host.Ask("tasks", a.id)
		return unless(tasks == fmt.Sprint(want), "it has %s", tasks)
	})
}

// writes writes a round within one window. keyFormat takes a number; "" gives records without a key.
func (a *ordinary) writes(topic, keyFormat string) {
	records := make([]*kgo.Record, ordinaryKeys)
	for n := range records {
		records[n] = &kgo.Record{Topic: topic, Value: fmt.Append(nil, "page-", n), Timestamp: firstRound.Add(time.Duration(n) * time.Millisecond)}
		if keyFormat != "" {
			records[n].Key = fmt.Appendf(nil, keyFormat, n)
		}
	}
	a.Produce(a.Producer(), records)
}

// hasResults waits until the last result of each key has a prefix.
func (a *ordinary) hasResults(prefix string) {
	a.T.Helper()
	a.Until("all results begin with "+prefix, func() error {
		right := map[string]bool{}
		for _, r := range a.readAll(a.EndOffsets(a.Topic + "-results")) {
			delete(right, string(r.Key))
			if strings.HasPrefix(string(r.Value), prefix) {
				right[string(r.Key)] = true
			}
		}
		return unless(len(right) == ordinaryKeys, "%d of %d do", len(right), ordinaryKeys)
	})
}

// begins starts the application, and waits until it has processed and committed a first round.
func (a *ordinary) begins(keyFormat string, settings ...string) {
	a.writes(a.Topic, keyFormat)
	a.starts(settings...)
	a.hasResults("")
	admin := a.DaemonAdmin()
	a.Until("all is committed", func() error {
		topics, err := a.Admin().ListTopics(a.T.Context())
		require.NoError(a.T, err)
		inputs := slices.DeleteFunc(topics.Names(), func(name string) bool {
			return name != a.Topic && name != a.Topic+"-names" && (!strings.HasPrefix(name, a.id) || !strings.HasSuffix(name, "-repartition"))
		})
		offsets, err := admin.FetchOffsets(a.T.Context(), a.id)
		for _, end := range a.EndOffsets(inputs...).Offsets().Sorted() {
			if at := offsets[end.Topic][end.Partition].At; at != end.At {
				return fmt.Errorf("%s is at %d of %d", end.Topic, at, end.At)
			}
		}
		return err
	})
}
