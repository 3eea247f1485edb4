package topologies

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var patience = flag.Duration("patience", 3*time.Minute, "the longest wait for an application or a command")

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Brokers: 1, Properties: testbed.Properties(nil)})
}

// A rig is a daemon beside the shared Kafka.
type rig struct {
	testbed.Operator
	knowledge func() []string // returns flags for each streams scale; may be nil
}

func newRig(bed *testbed.Bed) rig {
	return rig{Bed: bed, Patience: *patience, Pause: 2 * testbed.Interval}
}

// streamsScale runs the command, and returns its error message; "" if it has succeeded.
func (r rig) streamsScale(id string, factor int, flags ...string) string {
	r.T.Helper()
	_, refusal := r.streamsScaleOutput(id, factor, flags...)
	return refusal
}

func (r rig) streamsScaleOutput(id string, factor int, flags ...string) (output, refusal string) {
	r.T.Helper()
	ctx, cancel := context.WithTimeout(r.T.Context(), *patience)
	defer cancel()
	var stderr strings.Builder
	cmd := r.scaleCommand(ctx, id, factor, flags...)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err == nil {
		return string(stdout), ""
	}
	require.EqualError(r.T, err, "exit status 1", "%q: %s", cmd.Args, &stderr)
	_, message, _ := strings.Cut(stderr.String(), "cannot scale "+id+":")
	require.NotEmpty(r.T, message, "%q: %s", cmd.Args, &stderr)
	return string(stdout), strings.TrimSpace(message)
}

// scaleCommand uses the binary that the daemon runs.
func (r rig) scaleCommand(ctx context.Context, id string, factor int, flags ...string) *exec.Cmd {
	args := append([]string{"streams", "scale", id, "--factor", fmt.Sprint(factor), "--bootstrap", r.Daemons.Bootstrap()}, flags...)
	if r.knowledge != nil {
		args = append(args, r.knowledge()...)
	}
	return exec.CommandContext(ctx, r.Daemons.Nodes[0].Bin, args...)
}

// killScaling starts the command, and kills it at the beginning of a phase.
func (r rig) killScaling(at scale.Phase, id string, factor int, flags ...string) {
	r.T.Helper()
	command := testbed.StartStepper(r.T, "streams scale", r.scaleCommand(r.T.Context(), id, factor, flags...), r.T.Logf)
	reached := command.RunUntil(*patience, func() bool { return strings.Contains(command.Printed, "phase: "+at.String()) })
	require.True(r.T, reached, "the command has ended before the phase %s: %s", at, command.Printed)
	command.Kill()
}

// describe returns what groups describe prints.
func (r rig) describe(id string) string {
	out, err := r.Run("groups", "describe", id, "--http", r.Daemons.Nodes[0].HTTP)
	require.NoError(r.T, err, out)
	return out
}

// results has the last value of each entry of a table, and the number of times that each record of a stream was written.
type results map[string]int64

// equal returns an error that shows the first differences, if there are any.
func (got results) equal(want results) error {
	var differences []string
	for key, value := range want {
		if have, ok := got[key]; !ok {
			differences = append(differences, key+" is missing")
		} else if have != value {
			differences = append(differences, fmt.Sprintf("%s has %d, not %d", key, have, value))
		}
	}
	for key := range got {
		if _, ok := want[key]; !ok {
			differences = append(differences, key+" is extra")
		}
	}
	if len(differences) == 0 {
		return nil
	}
	slices.Sort(differences)
	return fmt.Errorf("%d differences in %d results: %q", len(differences), len(want), differences[:min(len(differences), 8)])
}

// An output is a topic of results, with one partition.
type output struct {
	rig
	topic   string
	reader  *kgo.Client
	next    int64
	results results
	decode  func(results, *kgo.Record) // for records of another form than Composer.java writes; may be nil
	delayed map[string]time.Time       // the event times of the results that may come late
}

func (r rig) newOutput(topic string) *output {
	r.CreateTopic(topic, testbed.Topic{})
	reader := testbed.NewClient(r.T, r.Kafka.Bootstrap(), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	return &output{rig: r, topic: topic, reader: reader, results: results{}, delayed: map[string]time.Time{}}
}

// read returns the committed results, after the transactions that are open now have ended.
func (o *output) read() results {
	o.T.Helper()
	end := o.EndOffsets(o.topic)[o.topic][0].Offset
	ctx, cancel := context.WithTimeout(o.T.Context(), *patience)
	defer cancel()
	for o.next < end {
		fetches := o.reader.PollFetches(ctx)
		require.NoError(o.T, fetches.Err(), "%s is read up to %d of %d", o.topic, o.next, end)
		fetches.EachRecord(o.add)
	}
	return maps.Clone(o.results)
}

func (o *output) add(r *kgo.Record) {
	o.next = r.Offset + 1
	switch key := string(r.Key); {
	case r.Attrs.IsControl():
	case o.decode != nil:
		o.decode(o.results, r)
	case strings.HasPrefix(key, "record "):
		o.results[key]++
		if strings.HasPrefix(key, "record with a delay") {
			o.delayed[key] = r.Timestamp
		}
	case r.Value == nil:
		delete(o.results, key)
	default:
		o.results[key] = int64(binary.BigEndian.Uint64(r.Value))
	}
}
