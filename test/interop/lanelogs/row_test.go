package lanelogs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const viewFactor = 4

var (
	onlyCells = flag.String("cells", "", "a regular expression: only these cells of the table run, such as lane-restart")
	patience  = flag.Duration("patience", testbed.Patience, "how long a row of the table waits for a cell")
)

// A row of the table is one partition with two independent daemons, and the groups that read it. The rig's daemon stays up.
type row struct {
	*rig
	restarted *testbed.Bed // its daemon is down while the log changes
	view      string
	cells     []*cell  // the controls come first
	written   []*entry // a record's value is its index
}

// An entry is a record that was written.
type entry struct {
	*kgo.Record
	fate fate
}

// A fate says whether groups must get a record.
type fate int

const (
	required  fate = iota
	optional       // Kafka deleted it before all groups could read it
	forbidden      // aborted, or not below the last stable offset
)

func setFate(entries []*entry, f fate) {
	for _, e := range entries {
		e.fate = f
	}
}

// newRow starts the daemons, and no member yet. options are those of plain members.
func newRow(t *testing.T, o testbed.Options, options ...kgo.Opt) *row {
	t.Helper()
	o.Args = []string{
		"--lanes-groups=.*-lane.*", "--lag-interval=1s", "--group.keyrange.isolation=read_committed", "--group.keyrange.rebalance.pause.ms=500",
	}
	o.Dir = testbed.LogDir(t) // A cell fails minutes after its cause, which the end of a log no longer shows.
	r := &row{rig: startRig(t, o)}
	o.Dir = testbed.LogDir(t)
	r.restarted = r.WithOtherDaemons(o)
	r.view = r.Topic + ".view"
	r.views("create", r.view, "--of", r.Topic, "--factor", strconv.Itoa(viewFactor))
	controls := make(map[bool]*cell)
	for _, resumed := range []bool{false, true} {
		controls[resumed] = &cell{reader: onKafka, resumed: resumed, options: options, bootstrap: cmp.Or(o.Via, r.Kafka.Bootstrap())}
		r.add(controls[resumed])
	}
	for _, reader := range []reader{onTopic, onView, onLanes, onRanges} {
		for _, bed := range []*testbed.Bed{r.Bed, r.restarted} {
			for _, resumed := range []bool{false, true} {
				r.add(&cell{reader: reader, resumed: resumed, options: options, bootstrap: bed.Daemons.Bootstrap(), bed: bed, control: controls[resumed]})
			}
		}
	}
	t.Cleanup(func() { leave(r.cells) })
	return r
}

func (r *row) add(c *cell) {
	c.name = string(c.reader)
	if c.bed == r.restarted {
		c.name += "-restart"
	}
	if c.resumed {
		c.name += "-resumed"
	}
	if c.reader != onKafka && !regexp.MustCompile(*onlyCells).MatchString(c.name) {
		return
	}
	c.group = r.Topic + "-" + c.name
	c.topic = r.Topic
	if c.reader == onView {
		c.topic = r.view
	}
	r.cells = append(r.cells, c)
}

func (r *row) cellsWith(holds func(*cell) bool) []*cell {
	return slices.DeleteFunc(slices.Clone(r.cells), func(c *cell) bool { return !holds(c) })
}

// views runs a subcommand of `coordinatord views` against both daemons.
func (r *row) views(args ...string) {
	r.T.Helper()
	for _, bed := range []*testbed.Bed{r.Bed, r.restarted} {
		bed.Command(r.T, append([]string{"views"}, args...)...)
	}
}

// send writes so many rounds over the first keys of the row. One key leaves all other lanes, ranges and virtual partitions quiet.
func (r *row) send(producer *kgo.Client, keys, rounds int) []*entry {
	r.T.Helper()
	return r.sendRecords(producer, recordsOf(0, "k", keys, rounds))
}

func (r *row) sendRecords(producer *kgo.Client, records []*kgo.Record) []*entry {
	r.T.Helper()
	first := len(r.written)
	for _, record := range records {
		record.Value = strconv.AppendInt(nil, int64(len(r.written)), 10)
		r.written = append(r.written, &entry{Record: record})
	}
	r.Produce(producer, records)
	return slices.Clone(r.written[first:])
}

// replace writes the first records after a truncation, which must have left the log end at an offset.
func (r *row) replace(from int64, rounds int) {
	r.T.Helper()
	entries := r.send(r.Direct, spread, rounds)
	require.Equal(r.T, from, entries[0].Offset, "the log was not truncated")
}

// begin brings all groups to rest, with the partition shared among their members.
func (r *row) begin() {
	r.T.Helper()
	r.joinAll()
	r.share()
	r.rest("before the change")
}

func (r *row) joinAll() {
	for _, c := range r.cells {
		if c.failure == nil {
			c.join()
		}
	}
}

// change changes the log, while one daemon is dead and the resumed groups have no members.
func (r *row) change(apply func()) {
	r.T.Helper()
	leave(r.cellsWith(func(c *cell) bool { return c.resumed }))
	r.restarted.Daemons.Kill()
	apply()
	if !r.restarted.Daemons.Nodes[0].Running() {
		require.NoError(r.T, r.restarted.Daemons.Start(r.T.Context()))
	}
	r.joinAll()
}

// end checks that all groups settle and still share the partition, and reports.
func (r *row) end() {
	r.T.Helper()
	r.rest("after the change")
	r.share()
	r.rest("at the end")
	r.report()
}

// report stops the members, and judges each cell in a subtest.
func (r *row) report() {
	leave(r.cells)
	for _, c := range r.cells {
		r.T.Run(c.name, func(t *testing.T) {
			if c.failure == nil {
				c.failure = r.judge(c).Err()
			}
			if c.failure != nil {
				lines := strings.Split(c.log.String(), "\n")
				t.Errorf("%v\nthe end of the members' log:\n%s", c.failure, strings.Join(lines[max(0, len(lines)-30):], "\n"))
			}
		})
	}
}

// await repeats a check of each cell until it passes, or the cell fails for lack of patience. A failed control ends the row.
func (r *row) await(step string, eachRound func(), check func(context.Context, *cell) error) {
	r.T.Helper()
	waiting := r.cellsWith(func(c *cell) bool { return c.failure == nil })
	begun := time.Now()
	for len(waiting) > 0 && time.Since(begun) < *patience {
		eachRound()
		lab.Pause(r.T.Context(), heartbeat)
		ctx, cancel := context.WithTimeout(r.T.Context(), *patience)
		var checking sync.WaitGroup
		for _, c := range waiting {
			checking.Go(func() { c.failure = check(ctx, c) })
		}
		checking.Wait()
		cancel()
		last := waiting[0]
		waiting = slices.DeleteFunc(waiting, func(c *cell) bool { return c.failure == nil })
		if len(waiting) == 0 {
			r.T.Logf("%s: %.0f s, for %s", step, time.Since(begun).Seconds(), last.name)
		}
	}
	for _, c := range waiting {
		c.failure = fmt.Errorf("%s: %w", step, c.failure)
		require.NotEqual(r.T, onKafka, c.reader, "%s fails without the daemon: %v\n%s", c.name, c.failure, &c.log)
	}
	leave(waiting)
}

// share writes records until each member has had a new one, so that no cell passes with a whole partition.
func (r *row) share() {
	r.T.Helper()
	from := len(r.written)
	r.await("sharing the partition", func() { r.send(r.Direct, spread, 1) }, func(_ context.Context, c *cell) error {
		members := make(map[string]bool)
		for _, call := range c.processed() {
			if r.indexOf(call) >= from && (c.reader != onLanes || call.Partition >= firstLane) {
				members[call.member] = true
			}
		}
		if len(members) < c.size() {
			return fmt.Errorf("%d of %d members get records", len(members), c.size())
		}
		return nil
	})
}

// rest waits until each group has processed and committed all required records, and has no lag.
func (r *row) rest(step string) {
	r.T.Helper()
	var last *entry
	for _, e := range r.written {
		if e.fate == required {
			last = e
		}
	}
	r.await(step, func() {}, func(ctx context.Context, c *cell) error {
		if v := r.judge(c); len(v.Lost) > 0 {
			return v.Err()
		}
		stable, high, err := r.logEnds(ctx)
		if err != nil {
			return err
		}
		if err := c.checkCommitted(ctx, last.Offset+1, stable); err != nil {
			return err
		}
		if c.reader == onKafka {
			return nil
		}
		return checkLag(ctx, c.bed, c.group, high-stable)
	})
}

// logEnds returns the last stable offset and the high watermark.
func (r *rig) logEnds(ctx context.Context) (stable, high int64, err error) {
	stables, errStable := r.Admin().ListCommittedOffsets(ctx, r.Topic)
	highs, errHigh := r.Admin().ListEndOffsets(ctx, r.Topic)
	return stables[r.Topic][0].Offset, highs[r.Topic][0].Offset, errors.Join(errStable, errHigh, stables.Error(), highs.Error())
}

// checkCommitted checks the offsets that tools see, against inclusive bounds.
func (c *cell) checkCommitted(ctx context.Context, lowest, highest int64) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...)) // an older one may hold on to a dead coordinator
	if err != nil {
		return err
	}
	defer admin.Close()
	offsets, err := admin.FetchOffsets(ctx, c.group)
	if err != nil {
		return err
	}
	partitions := int32(1)
	if c.reader == onView {
		partitions = viewFactor
	}
	for p := range partitions {
		if at := offsets[c.topic][p].At; at < lowest || at > highest {
			return fmt.Errorf("the committed offset of partition %d is %d, not from %d to %d", p, at, lowest, highest)
		}
	}
	return nil
}

// checkLag checks that an autoscaler sees a lag of at most so many records.
func checkLag(ctx context.Context, bed *testbed.Bed, group string, most int64) error {
	_, body, err := bed.Daemons.Nodes[0].Get(ctx, httpapi.GroupPath(group)+"/lag")
	if err != nil {
		return err
	}
	var lag httpapi.RecordLag
	if json.Unmarshal(body, &lag) != nil || lag.LagRecords == nil || *lag.LagRecords > most {
		return fmt.Errorf("the lag is unknown or above %d: %s", most, strings.Join(strings.Fields(string(body)), " "))
	}
	return nil
}

// indexOf returns the index in written of a processed record, or -1 if no such record was written at its offset.
func (r *row) indexOf(c call) int {
	i, err := strconv.Atoi(string(c.Value))
	if err != nil || i >= len(r.written) || r.written[i].Offset != c.Offset {
		return -1
	}
	return i
}

// counts returns how often a group has processed each record, by index.
func (r *row) counts(calls []call) map[int]int {
	counts := make(map[int]int)
	for _, call := range calls {
		counts[r.indexOf(call)]++
	}
	return counts
}

// judge asks the oracle. Kafka reuses offsets after a truncation, so the oracle's offsets count the records that the group had to get, in
// the order of writing. A group may repeat the records that its control repeats.
func (r *row) judge(c *cell) *oracle.Verdict {
	calls := c.processed()
	own := r.counts(calls)
	control := r.counts(cmp.Or(c.control, c).processed())
	var keys []*string
	var indexes []int // by the oracle's offset
	for i, e := range r.written {
		if e.fate == required || e.fate == optional && own[i] > 0 {
			keys = append(keys, new(string(e.Key)))
			indexes = append(indexes, i)
		}
	}
	evidence := oracle.Evidence{Keys: map[int32][]*string{0: keys}, Explain: func(_, again *oracle.HandlerCall) oracle.Cause {
		if control[indexes[again.Offset]] > 1 {
			return "as on Kafka"
		}
		return oracle.Unexplained
	}}
	for instant, call := range calls {
		offset, expected := slices.BinarySearch(indexes, r.indexOf(call))
		if !expected {
			offset = -1
		}
		evidence.HandlerCalls = append(evidence.HandlerCalls, oracle.HandlerCall{
			Member: call.member, Lease: call.lease, Offset: int64(offset), Key: new(string(call.Key)),
			Begun: int64(instant), Ended: int64(instant), Done: true,
		})
	}
	return evidence.Judge()
}
