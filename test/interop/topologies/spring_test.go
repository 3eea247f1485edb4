package topologies

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

//go:embed testdata/spring/pom.xml
var springProject []byte

const springPartitions = 2

// Two instances are scaled, and then replaced one by one with a release that adds an aggregation behind a repartition topic.
// They are told only addresses and names, so a commit takes 30 s, and the session of a stopped instance 45 s.
func TestSpringCloudStream(t *testing.T) {
	libs, err := realkafka.InstallMaven(t.Context(), "spring-streams", springProject)
	require.NoError(t, err)
	java := jvm.CompileWith(t, libs, testdata+"spring/Visits.java")
	for name, factor := range map[string]int{"kafka": 1, "scaled": 4} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSpring(t, java, factor > 1)
			s.start(0, 1)
			s.start(1, 1)
			s.awaitTasks(s.Topic, springPartitions)
			s.visit(1)
			s.awaitCounts()

			s.visit(1) // these counts are in the caches when the scaling begins
			if factor > 1 {
				s.awaitCommits()
				require.Empty(t, s.streamsScale(s.id, factor, "--topology="+s.instances[0].SaveTopology()))
			}
			tasks := factor * springPartitions
			s.awaitTasks(s.Topic, tasks)
			s.visit(1)

			s.stop(0)
			s.visit(1)
			s.awaitTasks(s.Topic, tasks)
			s.awaitCounts()
			// No visits arrive while the releases are mixed: on Kafka too, only a leader of the new release creates its topics.
			s.start(0, 2)
			s.awaitTasks(s.Topic, tasks)
			s.stop(1)
			s.start(1, 2)
			repartition := s.id + "-pages-repartition"
			s.awaitTasks(repartition, tasks)
			s.visit(2)
			s.awaitCounts()
			s.awaitPurge(repartition)

			s.stop(0)
			s.stop(1)
			require.NoError(t, s.read().equal(s.want), "after the stop")
			t.Logf("%d counts are exact, with %d tasks for the input and %[2]d for the new aggregation", len(s.want), tasks)
		})
	}
}

// spring is the application of Visits.java.
type spring struct {
	*output
	id, bootstrap, logs string
	java                jvm.Program
	groups              *kadm.Client // of its coordinator
	disks               [2]string
	instances           map[int]jvm.Instance
	want                results
}

func newSpring(t *testing.T, java jvm.Program, throughDaemon bool) *spring {
	s := &spring{java: java, logs: testbed.LogDir(t), disks: [2]string{t.TempDir(), t.TempDir()}, instances: map[int]jvm.Instance{}, want: results{}}
	options := testbed.Options{Topic: testbed.Topic{Partitions: springPartitions}, Dir: s.logs}
	bed := testbed.New(t, options)
	s.bootstrap = bed.Kafka.Bootstrap()
	if throughDaemon {
		bed = bed.WithOtherDaemons(options)
		s.bootstrap = bed.Daemons.Bootstrap()
	}
	s.id = "visits-of-" + bed.Topic
	s.output = newRig(bed).newOutput("counts-of-" + bed.Topic)
	s.groups = kadm.NewClient(testbed.NewClient(t, s.bootstrap))
	return s
}

func (s *spring) start(instance, release int) {
	log := filepath.Join(s.logs, fmt.Sprintf("instance-%d-release-%d.log", instance, release))
	s.instances[instance] = s.java.Run(s.T, jvm.Options{Disk: s.disks[instance], Log: log},
		fmt.Sprint("--release=", release), "--spring.application.name="+s.id,
		"--spring.cloud.stream.kafka.streams.binder.brokers="+s.bootstrap,
		"--spring.cloud.stream.bindings.count-in-0.destination="+s.Topic,
		"--spring.cloud.stream.bindings.count-out-0.destination="+s.topic,
	)
}

func (s *spring) stop(instance int) {
	require.NoError(s.T, s.instances[instance].StopWithin(*patience))
	delete(s.instances, instance)
}

// visit writes 1,000 visits of 200 users to 199 pages, for a release to count.
func (s *spring) visit(release int) {
	var records []*kgo.Record
	for i := range 1000 {
		user, page := fmt.Sprint("user-", i%200), fmt.Sprint("page-", i%199)
		records = append(records, kgo.KeyStringRecord(user, page))
		s.want[user]++
		if release > 1 {
			s.want[page]++
		}
	}
	s.Produce(s.Direct, records)
}

// await is Until for instances that must stay alive meanwhile.
func (s *spring) await(event string, check func() error) {
	s.T.Helper()
	s.Until(event, func() error {
		for number, instance := range s.instances {
			require.NoError(s.T, instance.Running(), "instance %d, before %s", number, event)
		}
		return check()
	})
	s.T.Log(event)
}

func (s *spring) awaitCounts() {
	s.T.Helper()
	s.await("the counts are exact", func() error { return s.read().equal(s.want) })
}

func (s *spring) awaitCommits() {
	s.await("each task has committed", func() error {
		committed, err := s.groups.FetchOffsets(s.T.Context(), s.id)
		if err == nil && len(committed[s.Topic]) < springPartitions {
			return fmt.Errorf("the offsets are %v", committed)
		}
		return err
	})
}

// awaitTasks waits until the running instances are the group's only members, all have tasks, and so many tasks read a topic.
func (s *spring) awaitTasks(topic string, tasks int) {
	s.T.Helper()
	s.await(fmt.Sprintf("%d tasks in %d instances read %s", tasks, len(s.instances), topic), func() error {
		groups, err := s.groups.DescribeGroups(s.T.Context(), s.id)
		if err != nil {
			return err
		}
		if group := groups[s.id]; group.State != "Stable" || len(group.Members) != len(s.instances) {
			return fmt.Errorf("the group is %s with %d members", group.State, len(group.Members))
		}
		var assigned []string
		for _, instance := range s.instances {
			assigned = append(assigned, lastAssigned(instance))
		}
		if slices.Contains(assigned, "") || strings.Count(" "+strings.Join(assigned, " "), " "+topic+"-") != tasks {
			return fmt.Errorf("the instances have %q", assigned)
		}
		return nil
	})
}

var assignment = regexp.MustCompile(`Assigned partitions: +\[(.*)\]`)

// lastAssigned returns the partitions that an instance has logged last. DescribeGroups shows only real ones.
func lastAssigned(instance jvm.Instance) (partitions string) {
	for _, match := range assignment.FindAllStringSubmatch(instance.Log(), -1) {
		partitions = match[1]
	}
	return partitions
}

// awaitPurge waits until Kafka has deleted records from each partition of a topic that has had any.
func (s *spring) awaitPurge(topic string) {
	s.await(topic+" is purged", func() error {
		starts := s.Offsets(s.Admin().ListStartOffsets, topic)[topic]
		for p, end := range s.EndOffsets(topic)[topic] {
			if end.Offset > 0 && starts[p].Offset == 0 {
				s.visit(2) // an instance purges only after a commit
				s.awaitCounts()
				return fmt.Errorf("partition %d begins at 0", p)
			}
		}
		return nil
	})
}
