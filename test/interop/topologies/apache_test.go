package topologies

import (
	"archive/zip"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

//go:embed testdata/apache/pom.xml
var apacheProject []byte

const (
	apachePackage = "org.apache.kafka.streams.examples."
	apacheFactor  = 4
)

// Each of Apache Kafka's own examples runs from its published jar. It is scaled, undone and ends on plain Kafka, or is refused for true
// reasons. Its results are exact after each step. A first run on plain Kafka shows that the expected results are those of Kafka.
// The examples have the same topics in their code, so they take turns.
func TestApacheExamples(t *testing.T) {
	libs, err := realkafka.InstallMaven(t.Context(), "apache-examples", apacheProject)
	require.NoError(t, err)
	var classes []string
	for _, d := range demos {
		classes = append(classes, d.class)
	}
	require.ElementsMatch(t, publishedDemos(t, libs), classes)
	door := openDoor(t)
	java := jvm.CompileWith(t, libs, testdata+"apache/Launcher.java").With("-Djdk.net.hosts.file="+door.hosts, "-Dorg.apache.logging.log4j.level=INFO")
	const day = "86400000" // retention and the cleaner would delete the windows of 1970 at once
	properties := testbed.Properties(map[string]string{"log.initial.task.delay.ms": day, "log.cleaner.backoff.ms": day})
	kafka := testbed.StartKafka(t, realkafka.Options{Properties: properties})
	outcomes := &tally{counts: map[string]int{}}
	for _, d := range demos {
		t.Run(d.class+"/kafka", func(t *testing.T) { newDemoRun(t, d, kafka, java, door, false).playOnKafka() })
		t.Run(d.class+"/scaled", func(t *testing.T) { outcomes.add(d.class, newDemoRun(t, d, kafka, java, door, true).playScaled()) })
	}
	fmt.Print(outcomes)
}

func publishedDemos(t *testing.T, libs string) (classes []string) {
	jar, err := zip.OpenReader(filepath.Join(libs, "kafka-streams-examples-"+realkafka.Version+".jar"))
	require.NoError(t, err)
	defer jar.Close()
	files, err := fs.Glob(jar, strings.ReplaceAll(apachePackage, ".", "/")+"*/*Demo.class")
	require.NoError(t, err)
	for _, file := range files {
		classes = append(classes, strings.TrimSuffix(strings.ReplaceAll(file, "/", "."), ".class")[len(apachePackage):])
	}
	return classes
}

// A demoRun has one instance of a demo, or none.
type demoRun struct {
	*output
	demo
	door       *door
	java       jvm.Program
	logs, disk string
	described  testbed.Description
	instance   jvm.Instance
	running    bool
	starts     int
	rounds     int
	want       results
}

func newDemoRun(t *testing.T, d demo, kafka *realkafka.Cluster, java jvm.Program, door *door, throughDaemon bool) *demoRun {
	r := &demoRun{demo: d, door: door, java: java, logs: testbed.LogDir(t), disk: t.TempDir(), described: testbed.NewDescription(t), want: results{}}
	bed := testbed.New(t, testbed.Options{Kafka: kafka})
	for _, topic := range newRig(bed).topics(t.Context(), "streams-", "iot-") { // of the run before
		bed.DeleteTopic(topic)
	}
	if throughDaemon {
		bed = bed.WithOtherDaemons(testbed.Options{Dir: filepath.Join(r.logs, "daemon")})
	}
	r.output = newRig(bed).newOutput(d.sink)
	r.decode = d.fold
	r.knowledge = func() []string { return []string{r.described.Flag()} }
	for _, input := range d.inputs {
		r.CreateTopic(input, testbed.Topic{})
	}
	return r
}

func (r *demoRun) playOnKafka() {
	r.door.leadTo(r.Kafka.Bootstrap())
	for range 3 {
		r.playRound(1)
	}
	r.finish()
	_, err := r.Admin().DeleteGroup(r.T.Context(), r.id)
	require.NoError(r.T, err)
}

func (r *demoRun) playScaled() (outcome string) {
	r.door.leadTo(r.Daemons.Bootstrap())
	if r.obstacles != nil {
		r.start()
		r.Until("it has its task", func() error { return r.hasTasks(1) })
		_, accepted := r.negotiate()
		require.False(r.T, accepted, "it is accepted while its store is empty")
	}
	r.playRound(1)
	flags, accepted := r.negotiate()
	require.Equal(r.T, r.obstacles == nil, accepted)
	if !accepted {
		r.playRound(1)
		r.finish()
		return "refused, and exact afterwards"
	}
	require.Empty(r.T, r.streamsScale(r.id, apacheFactor, flags...))
	r.playRound(apacheFactor)
	r.stop()
	r.Must("streams", "undo", r.id, "--to", r.Kafka.Bootstrap())
	r.door.leadTo(r.Kafka.Bootstrap())
	r.playRound(1)
	r.finish()
	return fmt.Sprintf("exact when scaled with the flags %q, and when undone", flags)
}

// negotiate adds the true flags that the refusals offer. Each other line must name an obstacle that the demo has.
func (r *demoRun) negotiate() (flags []string, accepted bool) {
	truths := append([]string{"--assume-earliest"}, r.truths...) // each demo sets that, and commits only after 30 s
	for {
		given, refusal := len(flags), r.streamsScale(r.id, apacheFactor, append(slices.Clone(flags), "--dry-run")...)
		r.T.Logf("with %q: %s", flags, cmp.Or(refusal, "accepted"))
		for line := range strings.Lines(refusal) {
			if i := slices.IndexFunc(truths, func(flag string) bool { return offers(line, flag) }); i >= 0 {
				flags = withFlag(flags, truths[i])
			} else {
				require.NotEmpty(r.T, r.obstacles, line)
				require.Regexp(r.T, strings.Join(r.obstacles, "|"), line)
			}
		}
		if refusal == "" {
			return flags, true
		}
		if len(flags) == given {
			require.NotEmpty(r.T, r.streamsScale(r.id, apacheFactor, flags...), "only the dry run refuses")
			require.Empty(r.T, r.topics(r.T.Context(), r.id+"-scale", r.id+"-coordinatord"), "a refusal has created topics")
			return flags, false
		}
	}
}

// playRound writes further input, and waits for exact results from so many tasks for each input.
func (r *demoRun) playRound(tasks int) {
	r.Produce(r.Direct, r.round(r.rounds, r.want))
	r.rounds++
	r.Until(fmt.Sprint("the results of round ", r.rounds), func() error {
		if r.brief && r.running && r.instance.Running() != nil {
			r.stop()
		}
		if !r.running {
			r.start()
		}
		if !r.brief {
			require.NoError(r.T, r.instance.Running())
		}
		return errors.Join(r.hasTasks(tasks), r.read().equal(r.want))
	})
	if r.brief {
		r.stop()
	}
	r.T.Logf("%d exact results of %d tasks for each input", len(r.want), tasks)
}

func (r *demoRun) hasTasks(tasks int) error {
	assigned := lastAssigned(r.instance)
	for _, input := range r.inputs {
		if strings.Count(assigned, input+"-") != tasks {
			return fmt.Errorf("it has the partitions %q", assigned)
		}
	}
	return nil
}

func (r *demoRun) start() {
	r.starts++
	log := filepath.Join(r.logs, fmt.Sprintf("start-%d.log", r.starts))
	r.instance, r.running = r.java.Run(r.T, jvm.Options{Disk: r.disk, Log: log}, apachePackage+r.class, string(r.described)), true
}

// stop also removes the member, as Kafka's reset tool does with --force. Its session would last 45 s.
func (r *demoRun) stop() {
	if !r.running {
		return
	}
	r.running = false
	if r.brief { // it has no shutdown hook
		select {
		case <-r.instance.Done():
		case <-time.After(*patience):
			r.T.Fatal("it does not end")
		}
	} else {
		require.NoError(r.T, r.instance.StopWithin(*patience))
	}
	client := testbed.NewClient(r.T, r.door.target())
	groups, err := kadm.NewClient(client).DescribeGroups(r.T.Context(), r.id)
	require.NoError(r.T, err)
	for _, member := range groups[r.id].Members {
		leave := kmsg.LeaveGroupRequest{Group: r.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: member.MemberID}}}
		_, err := leave.RequestWith(r.T.Context(), client)
		require.NoError(r.T, err)
	}
}

func (r *demoRun) finish() {
	r.stop()
	require.NoError(r.T, r.read().equal(r.want), "after the stop")
}
