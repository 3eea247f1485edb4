package suite

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxFaults bounds the faults that one check lists.
const maxFaults = 10

// A viewLog reads the topic behind a view from Kafka itself, past the daemon, so that it can say what each virtual partition holds.
type viewLog struct {
	client     *kgo.Client
	admin      *kadm.Client
	topic      string
	partitions int32
	factor     int32
	committed  bool            // aborted records do not count
	logs       [][]*kgo.Record // by partition: all that it has, the ends of transactions too
}

func newViewLog(kafka, topic string, partitions, factor int32, committed bool) (*viewLog, error) {
	from := map[int32]kgo.Offset{}
	for p := range partitions {
		from[p] = kgo.NewOffset().AtStart()
	}
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(kafka, ",")...),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.KeepControlRecords(), // then the last offset of a log is that of a record
	)
	if err != nil {
		return nil, err
	}
	return &viewLog{
		client: client, admin: kadm.NewClient(client), topic: topic, partitions: partitions, factor: factor, committed: committed,
		logs: make([][]*kgo.Record, partitions),
	}, nil
}

func (l *viewLog) close() { l.client.Close() }

// read reads on up to the present end of the topic and returns what the view has. It also waits for the markers of open transactions:
// Kafka answers EndTxn before it writes them.
func (l *viewLog) read(ctx context.Context) (*viewContent, error) {
	listed, err := l.admin.ListEndOffsets(ctx, l.topic)
	if err == nil {
		err = listed.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("list offsets of %s: %w", l.topic, err)
	}
	for {
		whole := true
		for p, log := range l.logs {
			end, _ := listed.Lookup(l.topic, int32(p))
			whole = whole && int64(len(log)) >= end.Offset
		}
		if whole {
			if c := contentOf(l.logs, l.factor, l.committed); !c.undecided {
				return c, nil
			}
		}
		fetches := l.client.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil, fmt.Errorf("read %s: %w", l.topic, ctx.Err())
		}
		// Errors pass: a broker may be dead.
		fetches.EachRecord(func(r *kgo.Record) { l.logs[r.Partition] = append(l.logs[r.Partition], r) })
	}
}

// A viewContent is what a view shows: the records of each virtual partition, in order.
type viewContent struct {
	records [][]*kgo.Record // by virtual partition
	hidden  map[recordID]bool
	where   map[recordID]int32 // the virtual partition of a record, by its real partition and offset
	real    int32              // partitions

	undecided bool // some records are of a transaction that may still be aborted
}

// contentOf divides the logs of a topic. The rule is told with the partitioner of a producer: a key lies where a topic with as many
// partitions as the view would have it.
func contentOf(logs [][]*kgo.Record, factor int32, committed bool) *viewContent {
	partitions := int32(len(logs))
	c := &viewContent{
		records: make([][]*kgo.Record, partitions*factor), hidden: map[recordID]bool{}, where: map[recordID]int32{}, real: partitions,
	}
	keyed := kgo.StickyKeyPartitioner(nil).ForTopic("")
	for p, log := range logs {
		hidden := map[*kgo.Record]bool{}
		open := map[int64][]*kgo.Record{} // by producer: what its transaction has written
		for _, r := range log {
			switch {
			case r.Attrs.IsControl():
				if committed && len(r.Key) >= 4 && binary.BigEndian.Uint16(r.Key[2:]) == 0 { // an abort
					for _, r := range open[r.ProducerID] {
						hidden[r] = true
					}
				}
				delete(open, r.ProducerID)
			case r.Attrs.IsTransactional():
				open[r.ProducerID] = append(open[r.ProducerID], r)
			}
		}
		c.undecided = c.undecided || committed && len(open) > 0
		for _, r := range log {
			id := recordID{int32(p), r.Offset}
			switch {
			case r.Attrs.IsControl():
				continue
			case hidden[r]:
				c.hidden[id] = true
				continue
			}
			v := int32(p) + partitions*int32(r.Offset%int64(factor))
			if r.Key != nil {
				v = int32(keyed.Partition(r, int(partitions*factor)))
			}
			c.where[id] = v
			c.records[v] = append(c.records[v], r)
		}
	}
	return c
}

// ends is how many records each virtual partition has.
func (c *viewContent) ends() map[int32]int64 {
	out := map[int32]int64{}
	for v, records := range c.records {
		out[int32(v)] = int64(len(records))
	}
	return out
}

// below is how many records of a virtual partition lie below an offset.
func (c *viewContent) below(v int32, offset int64) int64 {
	if v < 0 || int(v) >= len(c.records) {
		return 0
	}
	n, _ := slices.BinarySearchFunc(c.records[v], offset, func(r *kgo.Record, offset int64) int { return int(r.Offset - offset) })
	return int64(n)
}

// read is nil when nothing is left behind the committed offsets.
func (c *viewContent) read(committed map[int32]int64) error {
	for v, records := range c.records {
		if n := c.below(int32(v), committed[int32(v)]); n < int64(len(records)) {
			return fmt.Errorf("partition %d: committed %d, behind which %d of %d records are left", v, committed[int32(v)], int64(len(records))-n, len(records))
		}
	}
	return nil
}

// numbered returns the entries with numbers in the place of offsets: how many records of the virtual partition lie below. So numbered,
// the partition of a view has no holes, and is judged as any other. The error is a record that the view should not have
// shown there.
func (c *viewContent) numbered(entries []entry) ([]entry, error) {
	var faults []error
	out := make([]entry, 0, len(entries))
	for _, e := range entries {
		switch e.line.Event {
		case "committed":
			offsets := map[int32]int64{}
			for v, o := range e.line.Offsets {
				offsets[v] = c.below(v, o)
			}
			e.line.Offsets = offsets
		case "record":
			v, o := e.line.Partition, e.line.Offset
			if err := c.check(v, o, e.line.Key); err != nil {
				if len(faults) < maxFaults {
					faults = append(faults, fmt.Errorf("%s got offset %d of partition %d, %w", e.member, o, v, err))
				}
				continue
			}
			e.line.Offset = c.below(v, o)
		}
		out = append(out, e)
	}
	return out, errors.Join(faults...)
}

// check is nil when a virtual partition has a record of this offset and key.
func (c *viewContent) check(v int32, offset int64, key *string) error {
	id := recordID{v % c.real, offset}
	right, ok := c.where[id]
	switch {
	case c.hidden[id]:
		return errors.New("which was aborted")
	case !ok:
		return errors.New("where the topic has no record")
	case right != v:
		return fmt.Errorf("which is in partition %d", right)
	}
	r := c.records[v][c.below(v, offset)]
	// Some clients tell of an empty key as of none.
	if key == nil && len(r.Key) > 0 || key != nil && (r.Key == nil || *key != string(r.Key)) {
		return fmt.Errorf("with another key than %q", r.Key)
	}
	return nil
}

// again is an error when a member read a record again, or left some out, though it had not been given the partition anew in between.
// Members that never say what they are given are not judged.
func again(entries []entry) error {
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, byTime)
	type reader struct {
		member    string
		partition int32
	}
	tells, next := map[string]bool{}, map[reader]int64{}
	var faults []error
	for _, e := range entries {
		switch r := (reader{e.member, e.line.Partition}); e.line.Event {
		case "assigned":
			tells[e.member] = true
			for r := range next {
				if r.member == e.member {
					delete(next, r)
				}
			}
		case "record":
			if n, ok := next[r]; ok && n != e.line.Offset && tells[e.member] && len(faults) < maxFaults {
				faults = append(faults, fmt.Errorf("%s went from record %d of partition %d to %d without a rebalance", e.member, n-1, r.partition, e.line.Offset))
			}
			next[r] = e.line.Offset + 1
		}
	}
	return errors.Join(faults...)
}
