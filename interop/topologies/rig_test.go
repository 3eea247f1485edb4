package topologies

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

var patience = flag.Duration("patience", 3*time.Minute, "the longest wait for an application or a command")

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Brokers: 1, Properties: testbed.Properties(nil)})
}

// A rig is a daemon beside the shared Kafka.
type rig struct{ *testbed.Bed }

// until repeats a check until it returns nil. Unlike with Await, the check may fail the test at once.
func (r rig) until(event string, check func() error) {
	r.T.Helper()
	deadline := time.Now().Add(*patience)
	for err := check(); err != nil; err = check() {
		require.True(r.T, time.Now().Before(deadline), "waited in vain until %s: %v", event, err)
		time.Sleep(2 * testbed.Interval)
	}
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
	return exec.CommandContext(ctx, r.Daemons.Nodes[0].Bin, args...)
}

func (r rig) command(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.T.Context(), *patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, testbed.Binary(), args...).CombinedOutput()
	return string(out), err
}

func (r rig) succeeds(args ...string) string {
	out, err := r.command(args...)
	require.NoError(r.T, err, out)
	return out
}

// offsets calls one of the methods of the admin client that list offsets.
func (r rig) offsets(list func(context.Context, ...string) (kadm.ListedOffsets, error), topics ...string) (listed kadm.ListedOffsets) {
	r.T.Helper()
	r.until("Kafka lists offsets", func() (err error) {
		listed, err = list(r.T.Context(), topics...)
		return errors.Join(err, listed.Error())
	})
	return listed
}

func createLog(t *testing.T, dir, name string) *os.File {
	file, err := os.Create(filepath.Join(dir, name+".log"))
	require.NoError(t, err)
	t.Cleanup(func() { file.Close() })
	return file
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
	delayed map[string]time.Time // the event times of the results that may come late
}

func (r rig) newOutput(topic string) *output {
	r.CreateTopic(topic, testbed.Topic{})
	reader := testbed.NewClient(r.T, r.Kafka.Bootstrap(), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	return &output{rig: r, topic: topic, reader: reader, results: results{}, delayed: map[string]time.Time{}}
}

// read returns the committed results, after the transactions that are open now have ended.
func (o *output) read() results {
	o.T.Helper()
	end := o.offsets(o.Admin().ListEndOffsets, o.topic)[o.topic][0].Offset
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
