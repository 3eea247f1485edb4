package ranges_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

const (
	laneKeys = 200
	laneStep = 100 * time.Millisecond
)

// laneWorld has the topic t of one partition, a producer of 200 keys in turn, and eager consumers that know partition numbers only.
type laneWorld struct {
	*rangeWorld
	rate          int // records in each step
	keys          []int
	arrived       []time.Time
	processed     []int // how often, by offset
	consumers     []*plainConsumer
	refresh       lane.Refresh
	observe       func(*event.Survey)      // adds further results; may be nil
	delays        func(*event.Survey) bool // keeps a survey for a later lookup; may be nil
	producers     []lane.Client
	lossKnown     bool // lookups know the deleted records
	denied        bool
	batchTime     time.Duration // that a poll with any records takes
	rebalance     time.Duration // the rebalance timeout; 0: a minute
	topics        []string      // of the subscription, sorted; only t has records
	spreads       bool          // a classic leader assigns in turns
	cooperative   bool          // the consumers keep their numbers while they join
	compactedTo   int64         // no record is left below
	endedKey      int           // its records get the next key instead; 0: none
	slowKey       int           // takes two seconds; -1: none
	end           int64         // the log end offset that comes with a commit
	lastProcessed bool          // the consumers commit the offset of their last record, and resume after the committed one
	commitEpoch   int32         // the leader epoch of all commits
	validates     bool          // the consumers validate a fetched offset by its leader epoch

	unordered bool // a record may overtake one that was skipped
	joins     int
	idPrefix  string // of the client ids; default: c

	metadata   func(offset int64) string // of commits; nil: none
	unfinished int64                     // how far commits stay behind
	saved      grouptest.Copy
	gateway    *gateway // nil: the lanes are not fenced

	oldFrom, oldTo int64 // the offsets of an old message format, which no lane passes
}

type plainConsumer struct {
	w          *laneWorld
	client     image.Client
	id         string
	instance   *string
	generation int32
	waitsFor   event.ReqID
	count      int32 // of partitions: it reads Metadata only before a join
	positions  map[int32]int64
	owned      []int32 // by its last assignment, if it is cooperative
	mustJoin   bool
	handled    int
	readAt     time.Time
	beatAt     time.Time
	busyUntil  time.Time
	silent     bool // it never commits
	laneByLane bool // it ends the backlog of one number before it begins the next
	conduct
}

func newLaneWorld(t testing.TB, options ...func(*group.Config)) *laneWorld {
	t.Helper()
	cfg := rangeConfig()
	cfg.Lanes.Enabled = true
	w := &laneWorld{topics: []string{"t"}, refresh: lane.RefreshOnDemand, rate: 5, slowKey: -1, commitEpoch: -1, end: 1 << 40}
	for _, option := range options {
		option(&cfg)
	}
	w.rangeWorld = newRangeWorld(t, cfg, 1)
	w.logOf("t", 0)[1] = 0
	w.search = w.findBacklog
	if cfg.Lanes.Fenced {
		w.startGateway()
	}
	w.setMode(lane.On)
	return w
}

func (w *laneWorld) setMode(mode lane.Mode) event.SetLanesResult {
	req := w.Request("lanes")
	w.do(event.SetLanes{Req: req, Group: w.group, Mode: mode})
	return w.replies[req].(event.SetLanesResult)
}

func (w *laneWorld) table() *lane.Table { return w.Leader.Image().LaneTable("t") }

func slotOf(key int) uint32 { return uint32(key) * 2654435761 }

// next returns the offset of a range's first record from an offset on, or the log end offset.
func (w *laneWorld) next(r keyrange.Range, from int64) int64 {
	from = max(from, w.compactedTo)
	for from < int64(len(w.keys)) && !r.Has(slotOf(w.keys[from])) {
		from++
	}
	return from
}

func (w *laneWorld) lookUp() {
	var delayed []event.Survey
	defer func() { w.surveys = delayed }()
	for w.answer(); len(w.surveys) > 0; w.answer() {
		var l event.LanesLookedUp
		for _, s := range w.surveys {
			if w.delays != nil && w.delays(&s) {
				delayed = append(delayed, s)
			} else {
				l.Surveys = append(l.Surveys, s)
			}
		}
		w.surveys = nil
		for i := range l.Surveys {
			l.Surveys[i].Producers = w.producers
			if w.observe != nil {
				w.observe(&l.Surveys[i])
			}
			l.Surveys[i].Refreshes = slices.Repeat([]lane.Refresh{w.refresh}, len(l.Surveys[i].Clients))
		}
		w.Step(&l)
	}
}

func (w *laneWorld) findBacklog(b *event.Backlog) {
	if w.denied && b.CheckRead {
		b.Code = image.TopicAuthorizationFailed
		return
	}
	if b.Topic != "t" {
		return
	}
	if b.WantsProfile && b.Partition == 0 {
		var records []balance.Record
		for at := max(0, min(int(b.ProfileFrom), len(w.keys)-1024)); at < len(w.keys); at++ {
			records = append(records, balance.Record{Offset: int64(at), Slot: slotOf(w.keys[at]), Weight: 1})
		}
		b.Profile = balance.NewProfile(records, int64(len(w.keys)))
	}
	for i := 0; i < len(b.Ranges) && b.Partition == 0; i++ {
		r, end := &b.Ranges[i], int64(len(w.keys))
		r.Next = keyrange.Position{Offset: w.next(r.Range, r.From), LeaderEpoch: -1}
		r.Pending = r.Next.Offset < end
		if start := w.logOf("t", 0)[0]; w.lossKnown {
			r.Lost = r.Next.Offset < start
		} else if r.From < start {
			r.Next.Offset, r.Pending = r.From, false
		}
		if r.Pending {
			r.Age = max(0, w.Now.Sub(w.arrived[r.Next.Offset].Truncate(time.Second).Add(time.Second))) + w.lookupTime
		}
		if at := w.next(r.Range, r.From+1); r.WantsAgeAfter && at < end {
			r.AgeAfter = max(0, w.Now.Sub(w.arrived[at].Truncate(time.Second).Add(time.Second))) + w.lookupTime
		}
		for at := r.Next.Offset; at < end && !r.ManyKeys; at = w.next(r.Range, at+1) {
			r.ManyKeys = w.keys[at] != w.keys[r.Next.Offset]
		}
	}
}

func (w *laneWorld) run(d time.Duration) {
	w.T.Helper()
	for end := w.Now.Add(d); w.Now.Before(end); {
		for range w.rate {
			w.keys, w.arrived, w.processed = append(w.keys, len(w.keys)%laneKeys), append(w.arrived, w.Now), append(w.processed, 0)
			if key := &w.keys[len(w.keys)-1]; *key == w.endedKey && *key > 0 {
				*key++
			}
		}
		w.logOf("t", 0)[1] = int64(len(w.keys))
		for _, c := range w.consumers {
			c.step()
			w.lookUp()
		}
		w.pass(laneStep)
		w.lookUp()
	}
}

// add starts consumers, each with a client id of its own.
func (w *laneWorld) add(n int) {
	for range n {
		w.Fresh++
		c := &plainConsumer{w: w, client: image.Client{ID: fmt.Sprint(cmp.Or(w.idPrefix, "c"), w.Fresh), Host: "/h"}}
		w.consumers = append(w.consumers, c)
		c.join()
	}
}

// keep makes all but the first n consumers leave.
func (w *laneWorld) keep(n int) {
	for _, c := range w.consumers[n:] {
		c.commit()
		w.do(event.Leave{Req: w.Request("leave"), Group: w.group, Members: []event.LeaveMember{{MemberID: c.id}}})
	}
	w.consumers = w.consumers[:n]
}

func (c *plainConsumer) join() {
	w := c.w
	w.joins++
	c.mustJoin = false
	if c.positions != nil && c.app != nil && c.app.keepsPosition {
		c.kept = c.positions
	}
	c.positions, c.waitsFor = nil, w.Request("join")
	c.readMetadata()
	assignor, subscription := "range", &event.Subscription{Topics: w.topics, Cooperative: w.cooperative}
	if w.cooperative {
		assignor = "cooperative-sticky"
		subscription.Owned = []image.PartitionSet{{Topic: "t", Partitions: c.owned}}
	}
	w.do(event.Join{
		Req: c.waitsFor, Version: 3, Group: w.group, MemberID: c.id, InstanceID: c.instance, Client: c.client, SessionTimeout: 45 * time.Second,
		RebalanceTimeout: cmp.Or(w.rebalance, time.Minute), ProtocolType: "consumer", FreshID: fmt.Sprint(w.joins), Subscription: subscription,
		Protocols: []image.Protocol{{Name: assignor, Metadata: grouptest.Subscription(0, w.topics...)}},
	})
}

func (c *plainConsumer) step() {
	w := c.w
	switch r := w.replies[c.waitsFor].(type) {
	case event.JoinResult:
		if r.Code != image.None {
			c.join()
			return
		}
		c.id, c.generation, c.waitsFor = r.MemberID, r.Generation, w.Request("sync")
		s := event.Sync{Req: c.waitsFor, Group: w.group, MemberID: c.id, Generation: c.generation}
		if r.Leader == c.id && w.spreads {
			s.Assignments = roundRobin(r, c.count)
		} else if r.Leader == c.id { // it takes all that it sees
			all := consumerproto.PartitionSet{Topic: "t"}
			for p := range c.count {
				all.Partitions = append(all.Partitions, p)
			}
			s.Assignments = []image.Assignment{{MemberID: c.id, Bytes: consumerproto.EncodeAssignment([]consumerproto.PartitionSet{all})}}
		}
		w.do(s)
	case event.SyncResult:
		if !c.loadsState(r) {
			c.assigned(r)
			c.resume()
		}
	case nil:
		if c.waitsFor == 0 && !w.Now.Before(c.busyUntil) {
			c.poll()
		} else if c.waitsFor == 0 && w.batchTime > 0 {
			c.beat() // in the background
		}
	}
}

func (c *plainConsumer) assigned(r event.SyncResult) {
	if r.Code != image.None {
		c.join()
		return
	}
	c.waitsFor, c.positions, c.beatAt = 0, make(map[int32]int64), c.w.Now.Add(time.Second)
	clear(c.fetchedAt)
	var numbers []int32
	if sets, _ := consumerproto.ReadAssignment(r.Assignment); len(sets) > 0 && sets[0].Topic == "t" {
		numbers = sets[0].Partitions
	}
	for i := 0; r.Shared != nil && len(r.Shared.Topics) > 0 && r.Shared.Topics[0].Topic == "t" && i < len(r.Shared.Topics[0].Partitions); i++ {
		numbers = append(numbers, r.Shared.Topics[0].Partitions[i].Partition)
	}
	if c.w.cooperative {
		c.mustJoin = slices.ContainsFunc(c.owned, func(n int32) bool { return !slices.Contains(numbers, n) })
		c.owned = numbers
	}
	for _, n := range numbers {
		known := n < c.count || n < c.w.Leader.Image().Topic("t").Partitions
		require.True(c.w.T, known || c.w.refresh == lane.RefreshThrottled, "%s was given a number that its Metadata lacks", c.id)
		if position, ok := c.kept[n]; ok {
			c.positions[n] = position
			continue
		}
		at := c.startOf(n)
		if c.w.validates && at.LeaderEpoch >= 0 && at.LeaderEpoch < c.w.epochs["t-0"] {
			at.Offset = min(at.Offset, c.w.epochEnd)
		}
		if c.w.lastProcessed {
			at.Offset++
		}
		c.positions[n] = max(0, at.Offset)
	}
	c.kept = nil
}

func (w *laneWorld) committed(number int32) int64 { return w.fetched(number).Offset }

func (w *laneWorld) fetched(number int32) event.FetchedPartition { return w.fetchedBy(nil, number) }

func (w *laneWorld) fetchedBy(clientID *string, number int32) event.FetchedPartition {
	req := w.Request("fetch")
	w.do(event.Fetch{Req: req, ClientID: clientID, ClientHost: "/h", Groups: []event.FetchGroup{{Group: w.group, Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{number}}}}}})
	return w.replies[req].(event.FetchResult).Groups[0].Topics[0].Partitions[0]
}

// poll commits the last poll, obeys the coordinator, and processes up to 50 records, or up to one of the slow key.
func (c *plainConsumer) poll() {
	w := c.w
	c.commitAtPoll()
	if w.batchTime == 0 || w.Now.After(c.busyUntil) {
		c.beat()
	}
	if c.mustJoin {
		c.join()
		return
	}
	for range 50 {
		number, offset := c.nextRecord()
		if offset < 0 {
			return
		}
		if l, isLane := w.table().Lane(number); isLane {
			w.gateway.serve(w.gateway.fetch(c, lane.Client(c.client), l, c.positions[number]), offset+1)
		}
		c.positions[number] = offset + 1
		w.processed[offset]++
		c.handled++
		c.busyUntil = w.Now.Add(w.batchTime)
		if offset >= laneKeys && w.keys[offset] == w.keys[offset-laneKeys] && !w.unordered {
			require.NotZero(w.T, w.processed[offset-laneKeys], "offset %d overtook the one before it of its key", offset)
		}
		if w.keys[offset] == w.slowKey {
			c.busyUntil = w.Now.Add(2 * time.Second)
			return
		}
	}
}

func (c *plainConsumer) beat() {
	if w := c.w; !w.Now.Before(c.beatAt) {
		req := w.Request("beat")
		c.beatAt = w.Now.Add(time.Second)
		w.do(event.Heartbeat{Req: req, Group: w.group, MemberID: c.id, Generation: c.generation})
		c.mustJoin = w.replies[req] != (event.HeartbeatResult{})
	}
}

// nextRecord returns the consumer's next record; -1 if there is none.
func (c *plainConsumer) nextRecord() (number int32, offset int64) {
	w := c.w
	offset = -1
	for n, position := range c.positions {
		if w.refresh == lane.RefreshThrottled && n >= c.count {
			c.readMetadata()
			continue
		}
		l, isLane := w.table().Lane(n)
		end := int64(len(w.keys))
		if !isLane {
			l = lane.Lane{Partition: n, Range: keyrange.Whole()}
		} else if at, held := w.table().HeldAt(lane.Client(c.client), l, w.Now.UnixMilli()); held {
			end = min(end, at)
		}
		if w.table().Withholds(lane.Client(c.client), n, position, w.Now.UnixMilli()) {
			end = 0
		}
		if isLane && w.gateway.fetch(c, lane.Client(c.client), l, position).Admission != mark.Admitted {
			end = 0
		}
		if isLane && position < w.oldTo {
			end = min(end, w.oldFrom)
		}
		if at := w.next(l.Range, position); c.fetches(n) && l.Partition == 0 && at < end && (offset < 0 || (at < offset) != c.laneByLane) {
			number, offset = n, at
		}
	}
	return number, offset
}

func (c *plainConsumer) commit() {
	if !c.silent && len(c.positions) > 0 && (c.w.batchTime == 0 || c.handled > 0) {
		c.commitOffsets(c.positions)
	}
}

// commitEvent returns a commit as package protocol translates it.
func (c *plainConsumer) commitEvent(offsets map[int32]int64) *event.Commit {
	w := c.w
	ev := &event.Commit{Req: w.Request("commit"), Version: 8, Group: w.group, MemberID: c.id, Generation: c.generation, Retention: -1}
	ev.Topics = []image.OffsetTopic{{Name: "t", ID: w.id}}
	for _, n := range slices.Sorted(maps.Keys(offsets)) {
		p, ranges := image.OffsetPartition{Partition: n, Offset: offsets[n], LeaderEpoch: w.commitEpoch}, event.PartitionRanges{}
		if w.lastProcessed {
			p.Offset--
		}
		if w.metadata != nil {
			p.Offset = max(0, p.Offset-w.unfinished)
			p.Metadata = w.metadata(p.Offset)
		}
		if l, ok := w.table().Lane(n); ok {
			entry := keyrange.CommitRange{Range: l.Range, Position: keyrange.Position{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch}}
			p.Partition, ranges = l.Partition, event.PartitionRanges{Lane: true, Number: n, Form: image.CommitFine, Entries: []keyrange.CommitRange{entry}}
			ranges.LogEnd = keyrange.Position{Offset: int64(len(w.keys)), LeaderEpoch: w.epochs["t-0"]}
		}
		ev.Topics[0].Partitions, ev.Ranges, ev.Ends = append(ev.Topics[0].Partitions, p), append(ev.Ranges, ranges), append(ev.Ends, w.end)
	}
	w.gateway.beforeCommit(ev)
	return ev
}

// commitOffsets sends a commit, which must succeed.
func (c *plainConsumer) commitOffsets(offsets map[int32]int64) {
	w, ev := c.w, c.commitEvent(offsets)
	w.do(ev)
	r := w.replies[ev.Req].(*event.CommitResult)
	code := cmp.Or(append([]image.Code{r.Code}, r.Partitions...)...)
	if w.gateway != nil && code == image.RebalanceInProgress { // a mark is lost
		w.gateway.refusals++
		return
	}
	require.Equal(w.T, image.None, code)
}

// finish stops the producer, lets the consumers end, and returns how many records came twice. None may be lost.
func (w *laneWorld) finish() (repeats int) {
	w.T.Helper()
	w.rate, w.slowKey = 0, -1
	w.run(15 * time.Second)
	require.Equal(w.T, -1, slices.Index(w.processed, 0), "the first lost offset")
	require.EqualValues(w.T, len(w.keys), w.committed(0), "the lag returns to 0")
	for _, n := range w.processed {
		repeats += n - 1
	}
	return repeats
}

func (w *laneWorld) working() (n int) {
	for _, c := range w.consumers {
		n += min(1, len(c.positions))
	}
	return n
}

func (w *laneWorld) describe() event.DescribedGroup {
	req := w.Request("describe")
	w.do(event.Describe{Req: req, Groups: []string{w.group}})
	return w.replies[req].(event.DescribeResult).Groups[0]
}
