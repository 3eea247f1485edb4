package views

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A reader is a client that prints the lines of package member, and "position" lines with a partition and an offset.
type reader struct {
	rig     *rig
	name    string // also that of its group, if it has one
	process *testbed.Process
	stdout  testbed.Output
}

func (r *rig) start(name string, cmd *exec.Cmd) *reader {
	r.T.Helper()
	rd := &reader{rig: r, name: name}
	cmd.Stdout = &rd.stdout
	rd.process = testbed.StartProcess(r.T, name, cmd)
	return rd
}

// inProcess returns a reader for a client that runs in the test itself. Of its process there is only the error output.
func (r *rig) inProcess(name string) *reader {
	return &reader{rig: r, name: name, process: new(testbed.Process)}
}

// join starts a driver as the only member of a new group.
func (r *rig) join(client, variant string, args ...string) *reader {
	r.T.Helper()
	group := r.groupOf(client, args)
	cmd := pods.Driver(r.T, client, variant).Command(r.Daemons.Bootstrap(), r.view, group, group, "")
	cmd.Args = slices.Insert(cmd.Args, insertAt(cmd), args...)
	return r.start(group, cmd)
}

func (r *rig) groupOf(client string, args []string) string {
	return r.GroupID(strings.ReplaceAll(strings.Join(append([]string{client}, args...), "_"), "=", "_"))
}

// insertAt returns where a driver takes further options: kcat wants them before its topic.
func insertAt(cmd *exec.Cmd) int {
	if cmd.Args[0] == "kcat" {
		return len(cmd.Args) - 1
	}
	return len(cmd.Args)
}

// joinWithDefaults starts a member that begins at offset 0, and goes to the log end after an offset out of range if its client does so by default.
func (r *rig) joinWithDefaults(admin *kadm.Client, client string, args ...string) *reader {
	r.T.Helper()
	var offsets kadm.Offsets
	for p := range int32(r.size) {
		offsets.AddOffset(r.view, p, 0, -1)
	}
	r.Await("the group has offsets", func(c *assert.CollectT) {
		require.NoError(c, admin.CommitAllOffsets(r.T.Context(), r.groupOf(client, args), offsets))
	})
	return r.join(client, "defaults", args...)
}

// java starts a Java consumer without a group, at an offset for each partition. An offset out of range ends it.
func (r *rig) java(offsets []int64, settings ...string) *reader {
	r.T.Helper()
	program, err := suite.Java(r.T.Context(), "test/interop/views/testdata/Assigned.java")
	require.NoError(r.T, err)
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(offsets), "[]"), " ", ",")
	return r.start("java", exec.Command(program[0], slices.Concat(program[1:], []string{r.view, list, "bootstrap.servers=" + r.Daemons.Bootstrap()}, settings)...))
}

// recordFormat makes kcat print the lines of package member.
const recordFormat = `{"event":"record","partition":%p,"offset":%o,"key":"%k"}\n`

// kcat starts kcat as a consumer without a group.
func (r *rig) kcat(args ...string) *reader {
	r.T.Helper()
	return r.start("kcat", exec.Command("kcat", append([]string{
		"-C", "-u", "-b", r.Daemons.Bootstrap(), "-t", r.view, "-f", recordFormat,
	}, args...)...))
}

// lines returns the whole lines of an event that the reader has printed.
func (rd *reader) lines(event string) (lines []member.Line) {
	for text := range bytes.Lines([]byte(rd.stdout.String())) {
		var l member.Line
		if json.Unmarshal(text, &l) == nil && l.Event == event {
			lines = append(lines, l)
		}
	}
	return lines
}

// keys returns the keys of the records that the reader has printed, in that order.
func (rd *reader) keys() (keys []string) {
	for _, l := range rd.lines("record") {
		if l.Key == nil {
			l.Key = new("(null)")
		}
		keys = append(keys, *l.Key)
	}
	return keys
}

func keysOf(records []*kgo.Record) (keys []string) {
	for _, record := range records {
		keys = append(keys, string(record.Key))
	}
	return keys
}

// without returns the keys that are not among others.
func without(keys, others []string) []string {
	set := make(map[string]bool, len(others))
	for _, key := range others {
		set[key] = true
	}
	return slices.DeleteFunc(keys, func(key string) bool { return set[key] })
}

// awaitRecords waits until each reader has had all the records.
func (r *rig) awaitRecords(records []*kgo.Record, readers ...*reader) {
	r.T.Helper()
	r.Await("the records are read", func(c *assert.CollectT) {
		for _, rd := range readers {
			if missing := without(keysOf(records), rd.keys()); len(missing) > 0 {
				c.Errorf("%s lacks %d of %d records", rd.name, len(missing), len(records))
			}
		}
	})
}

// awaitPosition waits until each reader has printed a position, and returns when the last one did, by its clock.
func (r *rig) awaitPosition(partition int32, offset int64, readers ...*reader) (at time.Time) {
	r.T.Helper()
	r.Await(fmt.Sprintf("offset %d of partition %d is reached", offset, partition), func(c *assert.CollectT) {
		for _, rd := range readers {
			lines := rd.lines("position")
			if i := slices.IndexFunc(lines, func(l member.Line) bool { return l.Partition == partition && l.Offset == offset }); i >= 0 {
				at = time.UnixMicro(lines[i].Time)
			} else {
				c.Errorf("%s has not reached it", rd.name)
			}
		}
	})
	return at
}

// wait waits until the reader has ended by itself, and returns how.
func (rd *reader) wait() error {
	rd.rig.T.Helper()
	ctx, cancel := context.WithTimeout(rd.rig.T.Context(), testbed.Patience)
	defer cancel()
	select {
	case <-rd.process.Done():
	case <-ctx.Done():
		require.FailNow(rd.rig.T, rd.name+" does not end", "it has read %d records", len(rd.keys()))
	}
	return rd.process.Err()
}

// all waits until the reader has ended with status 0, and returns its keys.
func (rd *reader) all() []string {
	rd.rig.T.Helper()
	require.NoError(rd.rig.T, rd.wait())
	return rd.keys()
}
