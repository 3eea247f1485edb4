package serve

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/rate"
)

// This file keeps the responses to a limited group within this daemon's share of the rate; see package rate. For each fetch, the steps are:
//
//  1. All its lanes and whole partitions are paced, whatever their backlog, and the share lowers the limit of the pace.
//  2. The fetch waits for records as any other does, so one at the end of the log holds nothing of the share.
//  3. awaitShare then holds the response until it is the connection's turn. If that does not come soon, it is sent without its records.
//
// The pace is told of a response only after that wait, and so does not take it for the consumer's work.
//
// The broker still answers for a whole partition that the cache cannot serve, since its errors are the real ones. It sends whole batches,
// so it is asked for one at a time.

const (
	// A response waits for its turn as long as the client would wait for records, within these bounds. Without the lower one a client that
	// does not wait would fetch in a tight loop. The upper one keeps the response fresh, and within every client's request timeout.
	minShareWait = 250 * time.Millisecond
	maxShareWait = time.Second
)

// limitedFetch is the part of a fetch that concerns a rate limit.
type limitedFetch struct {
	bucket *rate.Bucket // nil: the fetch is not limited
	// binds says that the share allows fewer records than the pace, which therefore learns nothing of its own limit.
	binds bool
	// bypasses says that the cache has failed to serve a whole partition.
	bypasses bool
}

// findLimit decides whether the fetch is limited.
func (f *cachedFetch) findLimit() {
	c := f.conn
	group := c.limitedGroup(f.clientID, func(yield func(turnKey) bool) {
		for _, p := range f.session.Partitions {
			if !yield(turnKey{p.Topic, p.Request.Partition}) {
				return
			}
		}
	})
	if group == "" {
		return
	}
	f.limit.bucket = f.cfg.Rates.Bucket(group)
	c.pacer.wholes.groups = nil
	for i, p := range f.session.Partitions {
		if i == 0 || p.Topic != f.session.Partitions[i-1].Topic {
			c.learnTopic(p.Topic.Value())
		}
	}
}

// limitByShare lowers the records of the response to what the share allows.
func (f *cachedFetch) limitByShare() {
	if f.limit.bucket != nil {
		most := f.limit.bucket.Most(&f.conn.limited.reader)
		f.limit.binds = most < f.lanes.maxRecords
		f.lanes.maxRecords = min(f.lanes.maxRecords, most)
	}
}

// askForOneBatch limits a request for the broker's part. A broker sends the first batch that it finds whatever its size, so the partitions
// take turns at being the first.
func (f *cachedFetch) askForOneBatch(req *kmsg.FetchRequest) {
	req.MinBytes = min(req.MinBytes, 1)
	f.rotates = f.session.ID == 0
	req.Topics = f.conn.rotation.order(req.Topics)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			t.Partitions[i].PartitionMaxBytes = 1
		}
	}
}

// awaitShare waits until the results may be sent, or else empties them.
func (f *cachedFetch) awaitShare(deadline time.Time) {
	if f.limit.bucket == nil {
		return
	}
	records, full := 0, false
	for p := range f.eachPaced {
		records += p.LaneRecords
		full = full || p.Limited
	}
	for p := range f.eachFromBroker {
		records += countRecords(p.RecordBatches)
	}
	if records == 0 {
		return
	}
	ctx, cancel := f.conn.client.UntilClosed()
	defer cancel()
	ctx, end := context.WithTimeout(ctx, min(max(time.Until(deadline), minShareWait), maxShareWait))
	defer end()
	if f.limit.bucket.Take(ctx, &f.conn.limited.reader, records, full && f.limit.binds) {
		return
	}
	f.fromCache.Shrink(0)
	for p := range f.eachFromBroker {
		p.RecordBatches, p.AbortedTransactions = []byte{}, nil
	}
}

func (f *cachedFetch) eachFromBroker(yield func(*kmsg.FetchResponseTopicPartition) bool) {
	for i := 0; f.fromBroker != nil && i < len(f.fromBroker.Topics); i++ {
		for j := range f.fromBroker.Topics[i].Partitions {
			if !yield(&f.fromBroker.Topics[i].Partitions[j]) {
				return
			}
		}
	}
}

// countRecords returns the records of the whole batches in a broker's response. A message of an older format counts as one.
func countRecords(batches []byte) (records int) {
	const lengthAt, magicAt, countAt, headerSize = 8, 16, 57, 61
	for len(batches) > magicAt {
		size := lengthAt + 4 + int64(binary.BigEndian.Uint32(batches[lengthAt:]))
		if size > int64(len(batches)) {
			break
		}
		if size >= headerSize && batches[magicAt] == 2 {
			records += max(int(int32(binary.BigEndian.Uint32(batches[countAt:]))), 0)
		} else {
			records++
		}
		batches = batches[size:]
	}
	return records
}

// reportLimited notes the results of a response that is about to be sent, and looks for proof that they were not for the group.
func (f *cachedFetch) reportLimited(now time.Time) {
	c, l, bucket := f.conn, &f.conn.limited, f.limit.bucket
	if bucket == nil {
		return
	}
	var contested []rate.Place
	sender := c.client.Sender(f.clientID)
	for i := range f.parts {
		p := &f.parts[i]
		if p.LaneRecords == 0 {
			continue
		}
		at := rate.Place{ClientID: sender.ID, Host: sender.Host, Topic: p.Topic, Number: p.Partition, Generation: l.generation}
		shared := bucket.Served(&l.reader, at, p.Offset, p.After())
		if !p.Lane.Whole { // the daemon advances the offsets of lanes itself, so they prove nothing
			continue
		}
		if shared {
			contested = append(contested, at)
		}
		topic := f.cached[i].Topic.Value() // so that a wait for the rate is not taken for a record that hangs
		c.Notes.Served(topic.Name, topic.ID, f.committed(), p.Partition, p.Reached(), 0, now)
	}
	if contested != nil && bucket.Disowns(&l.reader, contested, f.cfg.Rates.Committed(l.group, contested)) {
		if l.strangerTo == nil {
			l.strangerTo = make(map[string]int32)
		}
		l.strangerTo[l.group] = l.generation
	}
}
