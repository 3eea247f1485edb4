package lanelogs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// driver is a client of package suite with its options.
type driver struct {
	client, variant string
	args, env       []string
}

// group is a group whose members all use one driver.
type group struct {
	driver
	name    string
	members []*testbed.Process
	started int      // members so far
	pipe    *os.File // the standard output of all members, if they are kcat

	mu       sync.Mutex
	received []delivery
}

// delivery is a record that a member has handed to its application.
type delivery struct {
	record
	member int
	number int32
	micros int64 // since 1970, by the member; the time of reading for kcat, which prints none
}

// record identifies a record: no test writes a key to two partitions.
type record struct {
	key    string
	offset int64
}

func identify(records []*kgo.Record) map[record]bool {
	set := make(map[record]bool, len(records))
	for _, r := range records {
		set[record{string(r.Key), r.Offset}] = true
	}
	return set
}

// receive adds a line that a member has printed, if it is a record.
func (g *group) receive(from int, text []byte) {
	line := struct {
		member.Line
		Member int `json:"member"` // only in a shared pipe
	}{Member: from}
	if json.Unmarshal(text, &line) != nil || line.Event != "record" {
		return
	}
	d := delivery{record{"(null)", line.Offset}, line.Member, line.Partition, cmp.Or(line.Time, time.Now().UnixMicro())}
	if line.Key != nil {
		d.key = *line.Key
	}
	g.add(d)
}

func (g *group) add(d delivery) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.received = append(g.received, d)
}

func (g *group) deliveries() []delivery {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.received)
}

// ordered returns the deliveries in the order in which the members have had them.
func (g *group) ordered() []delivery {
	return slices.SortedStableFunc(slices.Values(g.deliveries()), func(a, b delivery) int { return cmp.Compare(a.micros, b.micros) })
}

// split starts a group with lanes for each driver, and returns once all members read lanes. options are those of `lanes enable`.
func (r *rig) split(members int, drivers []driver, options ...string) {
	r.T.Helper()
	for _, d := range drivers {
		if !regexp.MustCompile(*clients).MatchString(d.client) {
			continue
		}
		g := &group{driver: d, name: r.GroupID(fmt.Sprint(d.client, "-", len(r.groups)))}
		r.groups = append(r.groups, g)
		r.lanes(append([]string{"enable", g.name, testbed.OrderByKey}, options...)...)
		r.join(g, members)
	}
	require.NotEmpty(r.T, r.groups, "-clients leaves this test no client")
	r.awaitLanes(firstLane)
}

// join starts further members.
func (r *rig) join(g *group, members int) {
	r.T.Helper()
	c := pods.Driver(r.T, g.client, g.variant)
	for range members {
		g.started++
		name, number := fmt.Sprint(g.name, "-", g.started), g.started
		cmd := c.Command(r.Daemons.Bootstrap(), r.Topic, g.name, name, "")
		at := len(cmd.Args)
		if g.client == "kcat" {
			at-- // before the topic
		}
		cmd.Args, cmd.Env = slices.Insert(cmd.Args, at, g.args...), append(cmd.Env, g.env...)
		cmd.Stdout = testbed.Lines(func(line []byte) { g.receive(number, line) })
		if g.client == "kcat" {
			cmd = r.withSharedPipe(g, number, cmd)
		}
		g.members = append(g.members, testbed.StartProcess(r.T, name, cmd))
	}
}

// withSharedPipe returns a kcat command that writes whole lines to its group's pipe. kcat prints no times, so only the pipe can order the
// records of two members.
func (r *rig) withSharedPipe(g *group, number int, kcat *exec.Cmd) *exec.Cmd {
	if g.pipe == nil {
		reader, writer, err := os.Pipe()
		require.NoError(r.T, err)
		g.pipe = writer
		var reading sync.WaitGroup
		reading.Go(func() {
			_, err := io.Copy(testbed.Lines(func(line []byte) { g.receive(0, line) }), reader)
			assert.NoError(r.T, err)
		})
		r.T.Cleanup(func() { // after the members have been killed
			assert.NoError(r.T, writer.Close())
			reading.Wait()
			assert.NoError(r.T, reader.Close())
		})
	}
	args := slices.DeleteFunc(kcat.Args, func(arg string) bool { return arg == "-u" }) // which writes each field by itself
	format := slices.Index(args, "-f") + 1
	args[format] = strings.Replace(args[format], "{", fmt.Sprintf(`{"member":%d,`, number), 1)
	cmd := exec.Command("stdbuf", append([]string{"-oL"}, args...)...)
	cmd.Env, cmd.Stdout = kcat.Env, g.pipe
	return cmd
}

// joinInProcess starts a group with two members of franz-go.
func (r *rig) joinInProcess(options ...kgo.Opt) *group {
	g, ctx := &group{name: r.GroupID("g")}, r.T.Context()
	r.groups = append(r.groups, g)
	var polling sync.WaitGroup
	for i := range 2 {
		client := testbed.NewClient(r.T, r.Daemons.Bootstrap(), append(options, kgo.ClientID(fmt.Sprint("member-", i)), kgo.ConsumerGroup(g.name),
			kgo.ConsumeTopics(r.Topic), kgo.HeartbeatInterval(testbed.Interval), kgo.AutoCommitInterval(testbed.Interval), kgo.FetchMaxWait(testbed.Interval))...)
		polling.Go(func() {
			for fetches := client.PollFetches(ctx); ctx.Err() == nil; fetches = client.PollFetches(ctx) {
				fetches.EachError(func(_ string, number int32, err error) { r.T.Errorf("member %d, partition %d: %v", i, number, err) })
				g.mu.Lock()
				for _, got := range fetches.Records() {
					g.received = append(g.received, delivery{record{string(got.Key), got.Offset}, i, got.Partition, time.Now().UnixMicro()})
				}
				g.mu.Unlock()
			}
		})
	}
	r.T.Cleanup(polling.Wait)
	return g
}

func (g *group) hasHadLanes() bool {
	return slices.ContainsFunc(g.deliveries(), func(d delivery) bool { return d.number >= firstLane })
}

// leave stops members of each group, in an orderly way.
func (r *rig) leave(members int) {
	r.T.Helper()
	ctx, cancel := context.WithTimeout(r.T.Context(), testbed.Patience)
	defer cancel()
	var stopping sync.WaitGroup
	for _, g := range r.groups {
		for _, process := range g.members[:members] {
			stopping.Go(func() { assert.NoError(r.T, process.Stop(ctx), g.name) })
		}
		g.members = g.members[members:]
	}
	stopping.Wait()
}

// awaitLanes writes records until each member has had one by a number from first on, and forgets them once they are all committed.
func (r *rig) awaitLanes(first int32) {
	r.T.Helper()
	r.probe("each member reads a lane", func(g *group) bool {
		readers := map[int]bool{}
		for _, d := range g.deliveries() {
			if d.number >= first {
				readers[d.member] = true
			}
		}
		return len(readers) == len(g.members)
	})
}

// probe writes records until a condition holds for all groups, and forgets them once they are all committed.
func (r *rig) probe(event string, holds func(*group) bool) {
	r.T.Helper()
	r.Await(event, func(c *assert.CollectT) {
		r.write("probe", spread, 1)
		for _, g := range r.groups {
			assert.True(c, holds(g), g.name)
		}
	})
	r.awaitLowWatermark()
	r.forget()
}

func (r *rig) forget() {
	for _, g := range r.groups {
		g.mu.Lock()
		g.received = nil
		g.mu.Unlock()
	}
}

// expect is expectIn for all groups.
func (r *rig) expect(records []*kgo.Record) {
	r.T.Helper()
	for _, g := range r.groups {
		r.expectIn(g, records)
	}
}

// expectIn waits until a group has had the records, and checks that it has had each key in order, and no other record of these keys. It
// returns how many came more than once.
func (r *rig) expectIn(g *group, records []*kgo.Record) (repeats int) {
	r.T.Helper()
	r.Await(g.name+" has all records", func(c *assert.CollectT) {
		missing := identify(records)
		for _, d := range g.deliveries() {
			delete(missing, d.record)
		}
		for example := range missing {
			require.Fail(c, fmt.Sprintf("%d of %d records are missing, such as %+v", len(missing), len(records), example))
		}
	})
	expected, seen, last := identify(records), map[record]bool{}, map[string]int64{}
	for r := range expected {
		last[r.key] = -1
	}
	for _, d := range g.ordered() {
		switch before, ours := last[d.key]; {
		case !ours:
			require.Regexp(r.T, `^[a-z]+\d+-\d+$`, d.key, "%s has handed a marker to its application", g.name)
		case seen[d.record]:
			repeats++
		default:
			require.True(r.T, expected[d.record], "%s has had %+v, which is not in the log", g.name, d)
			require.Greater(r.T, d.offset, before, "%s has had %+v out of order", g.name, d)
			seen[d.record], last[d.key] = true, d.offset
		}
	}
	return repeats
}

// requireLanes checks that all records since forget came by lanes, so that a test cannot pass with whole partitions.
func (r *rig) requireLanes() {
	r.T.Helper()
	for _, g := range r.groups {
		for _, d := range g.deliveries() {
			require.GreaterOrEqual(r.T, d.number, int32(firstLane), "%s has had %+v by no lane", g.name, d)
		}
	}
}
