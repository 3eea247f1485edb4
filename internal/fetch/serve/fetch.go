package serve

import (
	"context"
	"sync"
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/quota"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/wire"
)

// mixedWait is how long a broker may hold its part of a fetch that the cache serves too. A request to the broker cannot be cancelled
// when the cache gets records, so the daemon polls the two in turns.
const mixedWait = 50 * time.Millisecond

// cachedFetch is a Fetch request that the gateway answers itself: lanes, virtual and filtered partitions from the cache, all others from
// the broker, in one response and with one wait.
type cachedFetch struct {
	conn      *Conn
	cfg       *Config // the service's
	clientID  string
	req       *kmsg.FetchRequest
	session   *session.Session // has all partitions, also those that an incremental request omits
	filter    *rackFilter      // nil: none
	arrived   time.Time
	scope     fence.Client
	fenced    bool // a part is refused because of the scope
	levelling bool // a part may end before its log

	topics     map[unique.Handle[session.Topic]]fetchTopic
	rights     rights
	failed     map[fetch.Log]bool // filtered partitions that the cache could not serve
	unfiltered int                // filtered partitions in direct

	limit      limitedFetch
	lanes      lanePlan
	parts      []cache.Part
	cached     []cachedPartition // by part
	laneStore  []cachedLane      // only spares allocations: after it has grown, parts point into the former array
	fromCache  *cache.Fetch
	direct     []kmsg.FetchRequestTopic // for the broker
	fromBroker *kmsg.FetchResponse      // nil if direct is empty

	room    room
	rotates bool // a cap applies, and no session gives the partitions their turns

	pieces [][]byte // of the encoded response
	buffer []byte   // for the pieces that are not records; its length stays 0
}

// cachedPartition is the gateway's side of a cache.Part.
type cachedPartition struct {
	*session.Partition
	lane             *cachedLane // nil: none
	passed           *fetch.Log  // the log of a lane that a bystander fetches; nil: the part is none
	preferredReplica int32       // -1: none
	marked           bool        // its batches get the mark of the scope
	listed           bool        // in the response
}

// cachedFetches recycles the slices and maps, which would be most of what an incremental fetch allocates.
var cachedFetches = sync.Pool{New: func() any {
	return &cachedFetch{topics: map[unique.Handle[session.Topic]]fetchTopic{}, failed: map[fetch.Log]bool{}}
}}

// maxRecycled bounds the partitions of a cachedFetch that is recycled.
const maxRecycled = 10_000

// serveFetch answers a request for the partitions of a session.
func (c *Conn) serveFetch(h wire.Header, req *kmsg.FetchRequest, s *session.Session, filter *rackFilter) (wire.Verdict, error) {
	if len(s.Partitions) == 0 {
		return wire.Verdict{Resp: req.ResponseKind()}, nil
	}
	f := cachedFetches.Get().(*cachedFetch)
	f.conn, f.cfg = c, &c.service.cfg
	f.clientID, f.req = h.ClientID, req
	f.session, f.filter = s, filter
	f.arrived = time.Now()
	f.room.lease = c.client.Lease()
	limit := c.service.quotas.Lookup(quota.Client{Broker: c.broker, User: c.client.User(), ID: h.ClientID})
	if err := f.read(limit.MaxBytes(int(req.MaxBytes))); err != nil {
		f.discard()
		f.release()
		return wire.Verdict{}, err
	}
	if resp := f.rejection(limit); resp != nil {
		f.discard()
		f.release()
		return wire.Verdict{Resp: resp}, nil
	}
	f.stopAtGrowth()
	f.endAtLevels()
	f.readdressSubscriptions()
	f.paceFenced()
	f.report()
	if f.fromBroker == nil {
		return wire.Verdict{Parts: &wire.Parts{Pieces: f.encode(), Done: f.release}}, nil
	}
	defer f.release()
	return wire.Verdict{Resp: f.merged()}, nil
}

func (f *cachedFetch) committed() bool { return f.req.IsolationLevel == 1 }

// read waits for the results of all partitions. The cache returns at most maxBytes, except for a first batch.
func (f *cachedFetch) read(maxBytes int) error {
	c, deadline := f.conn, f.arrived
	if f.req.MinBytes > 0 {
		deadline = deadline.Add(time.Duration(max(f.req.MaxWaitMillis, 0)) * time.Millisecond)
	}
	if f.filter != nil {
		f.refreshMetadata()
	}
	if c.reader == 0 {
		c.reader = c.service.readers.Add(1)
	}
	f.findLimit()
	marker, lacks := c.client.Format(f.req.Version)
	for { // each repetition gives the broker at least one more partition, or follows a new hold, leader epoch or ACL
		if err := f.plan(); err != nil {
			return err
		}
		if f.levelling {
			lacks = allCodecs
		}
		f.fromCache = f.cfg.Cache.Begin(cache.Request{
			Parts: f.parts, MinBytes: int(f.req.MinBytes), MaxBytes: f.capCache(maxBytes), Committed: f.committed(), Room: &f.room,
			Marker: marker, Reader: c.reader, Uncompressed: lacks, MaxLaneRecords: f.lanes.maxRecords,
			Fill: c.pacer.pace.NeedsFull(),
		})
		ctx, cancel := c.client.UntilClosed()
		diverted, err := f.await(ctx, f.lanes.until(deadline))
		cancel()
		if err != nil {
			return err
		}
		diverted = diverted || f.wholesFailed()
		if !diverted {
			f.awaitShare(deadline)
		}
		revoked, err := f.revoked()
		if err != nil {
			return err
		}
		if !diverted && !revoked && !f.lanesOutdated() {
			return nil
		}
		f.discard()
	}
}

// await waits until there is enough or the deadline has passed. It returns early if filtered parts must be diverted to the broker.
func (f *cachedFetch) await(ctx context.Context, deadline time.Time) (diverted bool, err error) {
	if f.direct == nil {
		f.fromCache.Await(ctx, deadline)
		return f.divertFailed(), nil
	}
	// The first turn does not wait for new records, and runs beside the cache's own requests to Kafka.
	turn, wait := mixedWait, time.Duration(0)
	if len(f.parts) == 0 {
		turn = max(time.Until(deadline), 0)
		wait = turn
	}
	f.fromCache.Start()
	for ; ; wait = max(min(turn, time.Until(deadline)), 0) {
		turnEnd := time.Now().Add(wait)
		if err := f.fetchFromBroker(wait); err != nil {
			return false, err
		}
		size, final := recordBytes(f.fromBroker)
		enough := func() bool { return final || size > 0 && size+f.fromCache.Size() >= int(f.req.MinBytes) }
		if enough() {
			turnEnd = time.Now()
			f.fromCache.Hurry()
		}
		due := f.fromCache.Await(ctx, turnEnd) // it waits if the broker has responded early
		if f.divertFailed() {
			return true, nil
		}
		if due || enough() || !time.Now().Before(deadline) || ctx.Err() != nil {
			f.fit(size)
			return false, nil //nolint:nilerr // A client that is still connected gets the partial result.
		}
		if f.room.lease.Size() > 0 { // nothing is held during the wait at the broker
			f.fromCache.Start()
			f.fromBroker = nil
			f.room.release()
		}
		if size > 0 && wait > 0 {
			turn *= 2 // each turn transfers these records again
		}
	}
}

// fit keeps the response within fetch.max.bytes if the broker has sent a first batch beyond its limit. The side with the first
// partition keeps its records, as at Kafka; the order of partitions rotates.
func (f *cachedFetch) fit(brokerSize int) {
	switch size := f.fromCache.Size(); {
	case size == 0 || brokerSize == 0 || brokerSize+size <= int(f.req.MaxBytes):
	case f.cached[0].Partition != f.session.Partitions[0] || !f.fromCache.HasRecords():
		f.fromCache.Shrink(int(f.req.MaxBytes) - brokerSize)
	default:
		for i := range f.fromBroker.Topics {
			for j := range f.fromBroker.Topics[i].Partitions {
				f.fromBroker.Topics[i].Partitions[j].RecordBatches = []byte{}
			}
		}
	}
}

// fetchFromBroker fetches f.direct on the client's own connection. It uses no session, since a turn's response may be dropped.
func (f *cachedFetch) fetchFromBroker(wait time.Duration) (err error) {
	req, size := *f.req, int32(f.fromCache.Size())
	req.Topics = f.direct
	req.SessionID = 0
	req.SessionEpoch = -1
	req.ForgottenTopics = nil
	if f.filter != nil {
		req.Rack = f.filter.Rack
	}
	req.MaxWaitMillis = int32((wait + time.Millisecond - 1).Milliseconds())
	req.MinBytes = max(1, req.MinBytes-size)
	if wait == 0 { // before KIP-1018, max_wait_ms is also the timeout of a read from tiered storage
		req.MinBytes, req.MaxWaitMillis = 0, f.req.MaxWaitMillis
	}
	req.MaxBytes = max(1, req.MaxBytes-size)
	capped := f.capBroker(&req)
	f.fromBroker, err = f.conn.client.FetchFromBroker(f.clientID, &req)
	f.room.broker = f.room.lease.Size()
	if err == nil && capped && !session.Incremental(f.req) && len(f.fromBroker.Topics) > 0 {
		f.fromBroker.Topics = asRequested(f.direct, f.fromBroker.Topics)
	}
	if err == nil && f.lanes.withheld {
		f.removeHeldRecords()
	}
	return err
}

// recordBytes returns the size of the records in a broker's response, and whether it has something else that the client must act on.
func recordBytes(resp *kmsg.FetchResponse) (size int, final bool) {
	final = resp.ErrorCode != 0 || resp.ThrottleMillis > 0
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			size += len(p.RecordBatches)
			final = final || hasException(p)
		}
	}
	return size, final
}

func hasException(p *kmsg.FetchResponseTopicPartition) bool {
	return p.ErrorCode != 0 || p.PreferredReadReplica >= 0 || p.DivergingEpoch.EndOffset >= 0
}

// discard drops results that will not be sent, so that they do not count as served.
func (f *cachedFetch) discard() {
	if f.fromCache != nil {
		f.fromCache.Shrink(0)
		f.fromCache.Release()
	}
	f.fromCache, f.fromBroker = nil, nil
	f.room.release()
}

// release ends the fetch. It may run on another goroutine, while the next request is being read.
func (f *cachedFetch) release() {
	if f.fromCache != nil {
		f.fromCache.Release()
	}
	if cap(f.parts) > maxRecycled || len(f.topics) > maxRecycled {
		return
	}
	clear(f.parts)
	clear(f.cached)
	clear(f.laneStore)
	clear(f.topics)
	clear(f.failed)
	clear(f.pieces)
	*f = cachedFetch{
		parts: f.parts[:0], cached: f.cached[:0], laneStore: f.laneStore[:0],
		topics: f.topics, failed: f.failed, pieces: f.pieces[:0], buffer: f.buffer,
	}
	cachedFetches.Put(f)
}
