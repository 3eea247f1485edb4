package topologies

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// mergeRefusals are the true reasons for which the tasks of a generated application cannot be merged.
var mergeRefusals = []string{"have emitted final results (onWindowClose) up to different times", "is versioned", "which has no changelog"}

// undo takes the subject to plain Kafka. If its tasks cannot be merged, it is rewound.
func (r *run) undo() {
	r.Until("the application has committed", r.subject.drained)
	r.subject.stop()
	if !r.rewinds {
		refusal := r.streamsUndo()
		if refusal == "" {
			r.tally.add("undone", "merged")
			r.startAtKafka()
			r.resume("after streams undo")
			return
		}
		i := slices.IndexFunc(mergeRefusals, func(reason string) bool { return strings.Contains(refusal, reason) })
		require.GreaterOrEqual(r.T, i, 0, refusal)
		r.tally.add("merge refused", mergeRefusals[i])
	}
	r.rewind()
}

// streamsUndo runs the command, answers its questions truly, and returns its refusal; "" if it has succeeded.
func (r *run) streamsUndo(flags ...string) (refusal string) {
	var out string
	var err error
	r.Until("the sessions have ended", func() error {
		out, err = r.Try(append([]string{"streams", "undo", r.subject.id, "--to", r.Kafka.Bootstrap()}, flags...)...)
		if strings.Contains(out, "its group has members") {
			return errors.New(out)
		}
		return nil
	})
	r.T.Logf("%s streams undo %q: %s", time.Now().Format(time.TimeOnly), flags, out)
	if err == nil {
		return ""
	}
	answers := slices.Clone(flags)
	for line := range strings.Lines(out) {
		if strings.Contains(line, "--assume-wiped-disks") {
			r.subject.replaceDisk()
			answers = append(answers, "--assume-wiped-disks")
		} else if _, rest, asks := strings.Cut(line, "Add --accept-state-loss "); asks {
			stores, _, _ := strings.Cut(rest, " ")
			for store := range strings.SplitSeq(stores, ",") {
				require.True(r.T, r.nodes[nodeID(store)].isUnlogged(), line)
				if r.nodes[nodeID(store)].is("cache") {
					answers = append(answers, "--accept-state-loss="+store)
				}
			}
		} else if strings.Contains(line, "add --assume-read-committed") {
			if r.subject.settings["processing.guarantee"] == "exactly_once_v2" {
				answers = append(answers, "--assume-read-committed")
			}
		} else if _, rest, asks := strings.Cut(line, "add --assume-removed "); asks { // no rollback follows a merge
			answers = append(answers, "--assume-removed="+strings.TrimSpace(rest))
		} else if _, rest, asks := strings.Cut(line, "if it is this application's, add "); asks { // no other id begins with the subject's
			flag, value, _ := strings.Cut(strings.TrimSpace(rest), " ")
			answers = append(answers, flag+"="+strings.TrimSuffix(value, ", window or session")) // only a growth needs the true kind
		} else if _, rest, asks := strings.Cut(line, "has a fixed size. If not, add --repartition "); asks {
			stem, _, _ := strings.Cut(rest, "=")
			answers = append(answers, "--repartition="+stem+"=resize") // a scaled part has no fixed size
		}
	}
	slices.Sort(answers)
	if answers = slices.Compact(answers); len(answers) > len(flags) {
		return r.streamsUndo(answers...)
	}
	return out
}

// startAtKafka lets the subject's next start use Kafka itself, where it has the tasks of the reference.
func (r *run) startAtKafka() {
	r.subject.settings["bootstrap.servers"], r.subject.settings["group.protocol"] = r.Kafka.Bootstrap(), "classic"
	r.subject.groups = r.reference.groups
	r.tasks = tasks{}
	for topic, n := range r.reference.status().tasks() {
		r.tasks[strings.Replace(topic, r.reference.id, r.subject.id, 1)] = n
	}
}

// rewind also rolls the release back. The subject must then end as an application that has only ever had the first release, on plain Kafka.
// It writes its results since the first scaling again, so those from before that and the new ones together must be complete.
func (r *run) rewind() {
	flags := []string{"--rewind"}
	for _, n := range slices.Concat(r.releases[0], r.release) {
		if n.isOwnTopic() {
			flags = withFlag(flags, "--own-topic="+r.subject.ownTopic(n))
		}
		if n.is("unloggedCount") { // no backup has that state, and the command says so
			r.ignored = append(r.ignored, n.resultPrefixes()...)
		}
	}
	for _, n := range replayedOtherwise(r.releases[0]) {
		r.ignored = append(r.ignored, n.resultPrefixes()...)
	}
	require.Empty(r.T, r.streamsUndo(flags...))
	r.tally.add("undone", "rewound")
	r.release = r.releases[0]
	r.reference.stop()
	r.reference = r.newApplication("fresh", r.Kafka.Bootstrap(), "classic")
	r.reference.createOwnTopics(r.release)
	if has(r.releases[1], "globalTable") { // see deploy
		r.subject.replaceDisk()
	}
	earlier := r.subject.read()
	r.subject.results = results{}
	r.reference.start(r.work.topology())
	r.Produce(r.producer, r.nextRounds(2))
	r.Until("the fresh application has caught up", r.reference.drained)
	r.startAtKafka()
	r.subject.start(r.work.topology())
	r.Until("the rewound application has caught up", func() error { return errors.Join(r.subject.status().runs(r.tasks), r.subject.drained()) })
	require.NotEmpty(r.T, r.subject.read())
	for key := range maps.Keys(r.reference.read()) {
		if _, again := r.subject.results[key]; !again && earlier[key] != 0 {
			r.subject.results[key] = earlier[key]
		}
	}
	r.compare("after streams undo --rewind")
}

// replayedOtherwise returns the nodes for which a replay on plain Kafka is no reference. A task that joins a repartitioned stream with a
// table reads the table to its end while the repartition topic is still empty, so early records meet other rows than they did live.
func replayedOtherwise(release []node) (nodes []node) {
	for _, n := range release {
		follows := slices.ContainsFunc(nodes, func(earlier node) bool { return earlier.ID == n.From || earlier.ID == n.With })
		if follows || n.repartitioned && n.is("joinTable", "leftJoinTable") {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
