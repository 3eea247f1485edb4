package twin

import (
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// The topics and views of a run.
const (
	topicName = "orders"
	twinName  = "twin"
	// In the model, the group of a reader of lenientView always has another part of the partition inside the log, and that of strictView
	// never. Real daemons go by the commits that the readers happen to have made.
	lenientView = "orders.view"
	strictView  = "orders.strict"
)

const daemonCount = 3

// Kafka's error codes.
const (
	codeOutOfRange      = int16(1)
	codeUnknownTopic    = int16(3)
	codeNoLeader        = int16(5)
	codeNotLeader       = int16(6)
	codeNetwork         = int16(13) // also stands for a lost connection
	codeFencedEpoch     = int16(74)
	codeUnknownEpoch    = int16(75)
	codeOffsetNotServed = int16(78)
)

// retriable tells whether clients answer an error by refreshing their metadata and asking again.
func retriable(code int16) bool {
	switch code {
	case codeUnknownTopic, codeNoLeader, codeNotLeader, codeNetwork, codeFencedEpoch, codeUnknownEpoch, codeOffsetNotServed:
		return true
	}
	return false
}

// client says who asks which daemon about which view.
type client struct {
	id        uint64
	daemon    int
	view      string
	software  string // the name in ApiVersions; "": none, so the client gets no end markers
	committed bool   // read_committed
}

// request is a Fetch request for partitions of a view that have one leader.
type request struct {
	client
	wait               time.Duration
	minBytes, maxBytes int32
	partitions         []requestPartition
	lanes              []lane // by partitions, which are real ones then; nil: the request is for no lanes

	// Only in the model:
	optional    bool             // partitions without records may be omitted, as in a fetch session
	ranges      []keyrange.Range // the filter of a request for real partitions; nil: the request is for the view
	writing     time.Duration    // how long the response takes to be written
	laneRecords int              // the limit that the gateway derives from the reader's pace
}

// rangesOf returns the key ranges that a request of a worker, or one for lanes, selects in one of its partitions.
func (r *request) rangesOf(i int) []keyrange.Range {
	if r.lanes != nil {
		return []keyrange.Range{r.lanes[i].slots}
	}
	return r.ranges
}

type requestPartition struct {
	partition int32
	offset    int64
	epoch     int32 // the current leader epoch; -1: none
	maxBytes  int32
}

// response is the part of a Fetch response for one partition.
type response struct {
	code                int16
	high, stable, start int64
	records             []byte
	aborted             []abortedTxn
	omitted             bool
}

type abortedTxn struct{ producer, first int64 }

// position is an offset with the leader epoch of the batch before it, -1 if that is not known.
type position struct {
	offset int64
	epoch  int32
}

// cluster is Kafka. Each method returns once all running brokers show its effect, and fails the test if it cannot be done.
type cluster interface {
	// produce appends a batch whose offsets begin at 0, and returns its base offset.
	produce(topic string, partition int32, b batch) int64
	endTxn(topic string, partition int32, producer int64, commit bool)
	deleteRecords(topic string, partition int32, offset int64)
	// compact compacts both topics up to their ends; no transaction is open. It may call roll, which writes a new key to each partition.
	compact(roll func())
	// elect gives a real partition and its partitions of the twin a new leader with the same log.
	elect(partition int32)
	// stopFollower stops the followers of all partitions, and electFollower makes them the leaders: the records since then are lost.
	stopFollower()
	electFollower(seed uint64)
	// grow adds the partitions of the layout that the topics lack.
	grow(l *layout)
	// leader returns the leader of a real partition and its epoch.
	leader(partition int32) (broker, epoch int32)
	fetchTwin(partition int32, offset int64, committed bool, maxBytes int32) response
}

// daemons are the daemons as clients and operators see them.
type daemons interface {
	// split divides the partitions of the topic, which is still empty, into lanes.
	split(partitions int) []lane
	// fetch returns the responses in the order of the request. It may run beside the other methods.
	fetch(broker int32, r *request) []response
	// metadata returns the leader epoch of each partition of the view; nil if the daemon does not answer.
	metadata(c client) []int32
	listOffset(c client, broker, partition int32, latest bool) (offset int64, code int16)
	// epochEnd is OffsetForLeaderEpoch.
	epochEnd(c client, broker, partition, current, epoch int32) (offset int64, code int16)
	commit(c client, group string, offsets map[int32]position)
	// committed is OffsetFetch, for partitions of the view or with nil for all topics. It omits partitions without an offset.
	committed(c client, group string, partitions []int32) map[int32]position
	// restart ends a daemon and starts it again; how is opRestart, opKill, opReplace or opKillAll.
	restart(daemon int, how kind)
	// passedGaps returns how many gaps a daemon has let readers pass without a proof since it started.
	passedGaps(daemon int) uint64
}

// form has the numbers in which the two forms of the test differ.
type form struct {
	budgeted bool // partitions take turns in a fetch that exceeds the memory for responses
	// exact says that time is virtual, so the oracle also has upper bounds for waits.
	exact bool
	// largeBatch and cache are in bytes.
	largeBatch, cache int
	waits             []time.Duration // choices for fetch.max.wait.ms
	pauses            []time.Duration
	// idle is long enough for replication and for the daemon to advance committed offsets.
	idle time.Duration
	// replication is the time after which the daemons must have replicated the summary of a read.
	replication time.Duration
	// recovery is the time after an election, a growth or a restart in which retriable errors are allowed.
	recovery time.Duration
}
