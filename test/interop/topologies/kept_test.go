package topologies

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Applications with a kept sub-topology go through all that can follow a scaling, with the results of plain Kafka.
func TestKept(t *testing.T) {
	host := startHost(t)
	for _, row := range []struct {
		name, protocol, guarantee string
		play                      func(keptRun)
	}{
		{"source", "streams", "exactly_once_v2", keptRun.source},
		{"turns", "streams", "at_least_once", keptRun.turns},
		{"fixed-streams", "streams", "at_least_once", keptRun.fixedSize},
		{"fixed-classic", "classic", "exactly_once_v2", keptRun.fixedSize},
		{"announced", "classic", "at_least_once", keptRun.announced},
		{"merged", "classic", "at_least_once", keptRun.merged},
		{"grown-classic", "classic", "at_least_once", keptRun.grown},
		{"grown-streams", "streams", "exactly_once_v2", keptRun.grown},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			s := &scenario{protocol: row.protocol, guarantee: row.guarantee, encoding: "string", stores: "InMemory", partitions: 1}
			r := keptRun{newRun(t, host, "kept-"+row.name, s)}
			r.add(node{Op: "stream"}, node{Op: "to"})
			row.play(r)
			r.finish()
		})
	}
}

// A keptRun begins with an input, node 0, whose records are results.
type keptRun struct{ *run }

// source has composite keys before a repartition topic, and behind it windows that would drop most of a backlog from several writers.
func (r keptRun) source() {
	r.add(node{Op: "compositeKeys"}, node{Op: "to", From: 2}, node{Op: "selectKey"}, node{Op: "tumbling", From: 4, Grace: shortGrace})
	r.begin()
	flags := r.proposed(2, "--store=node5=window")
	require.Equal(r.T, []string{"--store=node5=window", "--store=node2=keep"}, flags)
	r.execute(scaling{factor: 2, killed: scale.Cut}, plan{flags: flags, tasks: r.tasksOf(map[int]int{0: 1, 5: 2})})
	require.Contains(r.T, r.describe(r.subject.id), "(kept: "+r.topicOf(0)+")")

	r.add(node{Op: "table"}, node{Op: "joinTable", With: 6}, node{Op: "to", From: 7})
	r.goesOn("with a new table in the kept part", 31, map[int]int{0: 1, 5: 2, 6: 1})
	r.reset()
	r.execute(scaling{factor: 4}, plan{flags: r.proposed(4, flags[0]), tasks: r.tasksOf(map[int]int{0: 1, 5: 4, 6: 1})})

	r.finish()
	out, err := r.Try("streams", "export", r.subject.id, "--to", r.Kafka.Bootstrap())
	require.Error(r.T, err)
	require.Contains(r.T, out, "would not start on Kafka")
	r.moveTo("--to", r.topicOf(0), "--to", r.topicOf(6))
	r.goesOn("after the move", 3, map[int]int{0: 1, 5: 1, 6: 1})
}

// turns keeps the part behind a repartition topic, and then the one before it.
func (r keptRun) turns() {
	r.add(node{Op: "process"}, node{Op: "repartition", From: 2, repartitioned: true}, node{Op: "process", From: 3}, node{Op: "to", From: 4})
	r.begin()
	require.Contains(r.T, r.streamsScale(r.subject.id, 2, "--store=node2=keep", "--store=node4=keep"), "leaves nothing to scale")
	r.execute(scaling{factor: 2}, plan{flags: []string{"--repartition=node3=keep"}, tasks: r.tasksOf(map[int]int{0: 2, 3: 1})})
	r.requirePurged(3)
	flags := []string{"--input=" + r.topicOf(0) + "=keep", "--repartition=node3=resize", "--store=node4=key-value"}
	r.execute(scaling{factor: 8, killed: scale.Copied}, plan{flags: flags, tasks: r.tasksOf(map[int]int{0: 2, 3: 4})})

	r.add(node{Op: "table"}, node{Op: "joinTable", With: 6}, node{Op: "to", From: 7}, node{Op: "table"}, node{Op: "joinTable", From: 3, With: 9}, node{Op: "to", From: 10})
	require.True(r.T, r.admit(nil))
	r.goesOn("with a new table in each part", 3, map[int]int{0: 2, 3: 4, 6: 2, 9: 4})
}

// beforeFixedSize scales a store before a repartition topic of two partitions, which has composite keys behind it.
func (r keptRun) beforeFixedSize() {
	r.add(node{Op: "process"}, node{Op: "fixedRepartition", From: 2, Partitions: 2}, node{Op: "compositeKeys", From: 3}, node{Op: "to", From: 4})
	r.begin()
	flags := r.proposed(2)
	require.Contains(r.T, flags, "--repartition=node3=keep")
	r.execute(scaling{factor: 2, killed: scale.Draining}, plan{flags: flags, tasks: r.tasksOf(map[int]int{0: 2, 3: 2})})
}

func (r keptRun) fixedSize() {
	r.beforeFixedSize()
	r.requirePurged(3)
	r.reset()
	r.execute(scaling{factor: 4}, plan{flags: r.proposed(4), tasks: r.tasksOf(map[int]int{0: 4, 3: 2})})
	r.finish()
	r.Must("streams", "export", r.subject.id, "--to", r.Kafka.Bootstrap())

	// The reference cannot start on the grown input, so its results are final.
	r.subject.settings["bootstrap.servers"] = r.Kafka.Bootstrap()
	r.subject.groups = r.Admin()
	r.subject.start(r.release)
	r.Until("it has its tasks on Kafka", func() error { return r.subject.status().runs(r.tasks) })
	r.Until("it has nothing to read there", r.subject.drained)
}

// announced adds a source with composite keys, which is kept ahead of its release.
func (r keptRun) announced() {
	r.beforeFixedSize()
	r.add(node{Op: "stream"}, node{Op: "compositeKeys", From: 6}, node{Op: "to", From: 7})
	require.Empty(r.T, r.streamsScale(r.subject.id, 2, "--input="+r.topicOf(6)+"=keep"))
	r.goesOn("with the new source", 3, map[int]int{0: 2, 3: 2, 6: 1})
	r.execute(scaling{factor: 4}, plan{flags: r.proposed(4), tasks: r.tasksOf(map[int]int{0: 4, 3: 2, 6: 1})})
	r.finish()
	r.moveTo("--to", r.topicOf(0), "--to", r.topicOf(6))
	r.goesOn("after the move", 3, map[int]int{0: 1, 3: 2, 6: 1})
}

// merged has a release that counts the records of a kept and a scaled input together. Kafka Streams compares sizes only for a join.
func (r keptRun) merged() {
	r.add(node{Op: "stream"}, node{Op: "to", From: 2})
	r.begin()
	r.execute(scaling{factor: 2}, plan{flags: r.proposed(2, "--input="+r.topicOf(0)+"=keep"), tasks: r.tasksOf(map[int]int{0: 1, 2: 2})})
	r.finish()
	former := r.release
	r.add(node{Op: "merge", With: 2}, node{Op: "tumbling", From: 4, Grace: longGrace})
	r.subject.start(r.release)
	r.Until("the release is told why it gets no tasks", func() error {
		if out := r.describe(r.subject.id); !strings.Contains(out, "in one sub-topology") {
			return errors.New(out)
		}
		return nil
	})
	require.Empty(r.T, r.subject.status().Assigned)
	r.release = former
	r.goesOn("after the rollback", 3, map[int]int{0: 1, 2: 2})
}

// grown has all its state behind a fixed size, so that its input can grow on Kafka.
func (r keptRun) grown() {
	r.add(node{Op: "fixedRepartition", Partitions: 2}, node{Op: "compositeKeys", From: 2}, node{Op: "to", From: 3})
	r.reference.settings["metadata.max.age.ms"] = 1000
	r.begin()
	r.execute(scaling{factor: 2}, plan{flags: r.proposed(2), tasks: r.tasksOf(map[int]int{0: 2, 2: 2})})
	grown, err := r.Admin().UpdatePartitions(r.T.Context(), 3, r.topicOf(0))
	require.NoError(r.T, err)
	require.NoError(r.T, grown.Error())
	r.Until("the reference has followed", func() error { return r.reference.status().runs(r.tasksOf(map[int]int{0: 3})) })
	r.partitions = 3
	r.producer = r.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	r.tasks = r.tasksOf(map[int]int{0: 6, 2: 2})
	r.resume("after the growth")
	r.execute(scaling{factor: 4}, plan{flags: r.proposed(4), tasks: r.tasksOf(map[int]int{0: 12, 2: 2})})
	r.finish()
	r.moveTo("--to", r.topicOf(0))
	r.goesOn("after the move", 3, map[int]int{0: 3, 2: 2})
}

// add numbers further nodes, for the next start.
func (r keptRun) add(nodes ...node) {
	for _, n := range nodes {
		n.ID, n.Named = len(r.nodes), true
		n.Keys = inputKeys
		r.nodes = append(r.nodes, n)
		r.createInputs([]node{n})
	}
	r.release = r.nodes
}

// topicOf returns the source or repartition topic of a node.
func (r keptRun) topicOf(id int) string {
	if r.nodes[id].isSource() {
		return r.input(r.nodes[id])
	}
	return fmt.Sprintf("%s-node%d-repartition", r.subject.id, id)
}

func (r keptRun) tasksOf(byNode map[int]int) tasks {
	byTopic := tasks{}
	for id, n := range byNode {
		byTopic[r.topicOf(id)] = n
	}
	return byTopic
}

// proposed returns the flags, and those that a dry run adds.
func (r keptRun) proposed(factor int, flags ...string) []string {
	out, refusal := r.streamsScaleOutput(r.subject.id, factor, append(slices.Clone(flags), "--dry-run", "--output=json")...)
	var report struct {
		Command string
		Missing []string `json:"missing_flags"`
	}
	require.NoError(r.T, json.Unmarshal([]byte(out), &report), refusal)
	require.NotEmpty(r.T, report.Command, refusal)
	text, _ := r.streamsScaleOutput(r.subject.id, factor, append(slices.Clone(flags), "--dry-run")...)
	require.Regexp(r.T, `(?s)SUB-TOPOLOGY +TASKS-BEFORE +TASKS-AFTER.*kept\)`, text)
	return append(flags, report.Missing...)
}

func (r keptRun) goesOn(moment string, rounds int, byNode map[int]int) {
	r.tasks = r.tasksOf(byNode)
	r.restartWithBacklog(rounds)
	r.compare(moment)
}

// reset deletes the state of both applications, as Kafka's tool does without --input-topics. Each part must get its tasks again.
func (r *pair) reset() {
	r.finish()
	for _, a := range []*application{r.subject, r.reference} {
		internal := func() []string {
			return slices.DeleteFunc(r.topics(r.T.Context(), a.id), func(topic string) bool { return !scale.IsInternalTopic(a.id, topic) })
		}
		deleted, err := r.Admin().DeleteTopics(r.T.Context(), internal()...)
		require.NoError(r.T, err)
		require.NoError(r.T, deleted.Error())
		r.Until("the topics are deleted", func() error {
			if left := internal(); len(left) > 0 {
				return fmt.Errorf("%q are left", left)
			}
			return nil
		})
		a.replaceDisk()
	}
	r.restartWithBacklog(3)
	r.compare("after the reset")
}

func (r keptRun) requirePurged(id int) {
	topic := r.topicOf(id)
	end := r.EndOffsets(topic)[topic][0].Offset
	r.Until("the kept repartition topic is purged", func() error {
		r.resume("before a purge") // a task purges only when it commits
		if start := r.Offsets(r.Admin().ListStartOffsets, topic)[topic][0].Offset; start < end {
			return fmt.Errorf("it begins at %d, before %d", start, end)
		}
		return nil
	})
}

func (r keptRun) moveTo(flags ...string) {
	id := r.prefix + "moved"
	r.Must(append([]string{"views", "move", "--streams", "--group", r.subject.id, "--application-id", id}, flags...)...)
	r.subject.id, r.subject.settings["application.id"] = id, id
}
