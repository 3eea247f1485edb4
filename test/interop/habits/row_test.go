package habits

import (
	"cmp"
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	patience = flag.Duration("patience", testbed.Patience, "how long a group may take for one step before it counts as stalled")
	long     = flag.Bool("long", false, "add the row that waits a quarter of an hour for the scope to end")
)

func TestMain(m *testing.M) {
	options := kafkaOptions()
	options.Properties["group.consumer.heartbeat.interval.ms"] = "1000"
	options.Properties["group.consumer.min.heartbeat.interval.ms"] = "1000"
	testbed.Main(m, options)
}

func kafkaOptions() realkafka.Options {
	return realkafka.Options{Heap: "512m", Properties: testbed.Properties(map[string]string{"log.index.size.max.bytes": "65536"})}
}

// A row is an application with one habit, and the concessions that lanes get for it. By default there are none.
type row struct {
	name  string
	short bool // it also runs with -short
	app   application
	play  func(*group) // default: cycle

	partitions  int32                            // default: 1
	groupPrefix string                           // of the group's name
	enable      []string                         // options of `lanes enable`
	enablesLate bool                             // play switches lanes on
	fromLatest  bool                             // the application skips the records from before its start
	joinsTopics bool                             // its assignor gives one member the same partition of all topics
	bed         func(*testing.T) testbed.Options // for a Kafka other than the shared one
	prepare     func(*testbed.Bed, []*side)      // runs once the topics exist

	// uncommitted is how many offsets the application may be ahead of its commit at a revocation. Kafka repeats these when a partition moves.
	uncommitted int
	// staysSplit means that the lanes need not merge.
	staysSplit bool
	// reason matches the note with which the group may stay whole, or become whole again.
	reason string
	// repeatsWith matches the warning that must stand if lanes repeat records, for habits that the daemon cannot see beforehand.
	repeatsWith string
}

func TestHabits(t *testing.T) {
	install(t)
	for _, r := range table() {
		if r.short || !testing.Short() {
			t.Run(r.name, r.run)
		}
	}
}

func (r row) run(t *testing.T) {
	t.Parallel()
	var o testbed.Options
	if r.bed != nil {
		o = r.bed(t)
	}
	r.partitions = cmp.Or(r.partitions, 1)
	o.Topic.Partitions = r.partitions
	o.Producer = []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())}
	bed := testbed.Start(t, o)
	lanes := newSide(bed, &r, o.User, true)
	control := newSide(bed, &r, o.User, false)
	if r.prepare != nil {
		r.prepare(bed, []*side{control, lanes})
	}
	var playing sync.WaitGroup
	playing.Go(func() { t.Run("kafka", control.run) })
	playing.Go(func() { t.Run("lanes", lanes.run) })
	playing.Wait()

	t.Logf("%s | Kafka: %v | lanes: %v", r.name, control.outcome, lanes.outcome)
	if !t.Failed() {
		r.compare(t, control.outcome, lanes.outcome)
	}
}

// An outcome sums the verdicts on the groups of one side.
type outcome struct {
	records, lost, reordered int
	repeated                 int           // beyond those of a rebalance
	excused                  int           // repeats of a rebalance or a restore
	working                  int           // members with work, when the row's group was last scaled out
	notes                    string        // of the row's group, before its last member left
	drain                    time.Duration // of a large backlog; 0 if the row has none
	unfinished               bool          // a stall or a crash has ended the play
	examples                 []string
}

func (o outcome) String() string {
	if o.unfinished {
		return fmt.Sprintf("unfinished, %d of %d records not processed, %d repeated", o.lost, o.records, o.repeated)
	}
	return fmt.Sprintf("%d at work, %d records, %d lost, %d reordered, %d repeated and %d excused", o.working, o.records, o.lost, o.reordered, o.repeated, o.excused)
}

func (r row) compare(t *testing.T, control, lanes outcome) {
	require.Zero(t, control.lost+control.reordered, "the application is not correct on Kafka: %q", control.examples)
	if lanes.notes != "" {
		t.Log("notes:", lanes.notes)
	}
	// Kafka needs one or two batches, so a smaller factor would measure chance.
	assert.LessOrEqual(t, lanes.drain, 4*control.drain, "lanes drain a backlog more slowly")
	assert.Zero(t, lanes.lost+lanes.reordered, "lanes lose or reorder records: %q", lanes.examples)
	if lanes.repeated > control.repeated {
		assert.True(t, matches(r.repeatsWith, lanes.notes), "lanes repeat more than a rebalance: %q", lanes.examples)
	}
}
