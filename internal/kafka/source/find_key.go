package source

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/kafka/partitioner"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Bounds of the search for a key.
const (
	searchTime   = 3 * time.Second
	answerTime   = time.Second // is left to the caller, who has to report why a search has failed
	searchBytes  = 64 << 20
	searchFetch  = 256 << 10 // bytes of one Fetch
	searchWindow = 256       // offsets of each partition in the first round; each further round has four times as many
	// The web page repeats its query every few seconds, so the result of a search that read more than cheapSearch bytes is cached.
	cheapSearch  = 1 << 20
	searchKept   = time.Minute
	searchesKept = 64
)

var errSearchLimit = errors.New("the key is not among the newest records")

// KeyRecord is a record that has a key.
type KeyRecord struct {
	Partition int32
	Offset    int64
	timestamp int64
}

// KeyFinder finds the partitions of a key by reading records, because producers do not agree on a partitioner. It runs one search
// at a time. The zero value is ready for use.
type KeyFinder struct {
	init    sync.Once
	turn    chan struct{} // has an element during a search
	results map[keyQuery]keyResult
}

type keyQuery struct {
	topic [16]byte
	rule  order.Rule
	key   string
}

type keyResult struct {
	places []KeyRecord
	err    error
	at     time.Time
}

// Find returns one record with the key for each partition of a known topic or view in which it found the key, the newest first. If it
// found none, the error says why. It reads backwards from the log end offsets, and at the offsets in committed (by partition), where
// a stuck key would be. It begins reads for at most 64 MiB and 3 s (longer at slow brokers), and awaits the last one as long as ctx allows.
func (f *KeyFinder) Find(ctx context.Context, now time.Time, from *Source, logs *watch.Watch, topic string, rule order.Rule, key []byte, committed map[int32]int64) ([]KeyRecord, error) {
	bounded, cancel := context.WithTimeout(ctx, from.dir.Patience(searchTime))
	defer cancel()
	if deadline, ok := ctx.Deadline(); ok {
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-answerTime))
		defer cancel()
	}
	f.init.Do(func() { f.turn = make(chan struct{}, 1) })
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-bounded.Done():
		return nil, errors.New("other searches for keys have taken all the time")
	}
	d := from.dir
	id, partitions, _ := d.LookupName(topic)
	q := keyQuery{id, rule, string(key)}
	maps.DeleteFunc(f.results, func(_ keyQuery, r keyResult) bool { return now.Sub(r.at) > searchKept })
	if r, ok := f.results[q]; ok {
		return r.places, r.err
	}
	s := keySearch{source: from, reads: ctx, batches: new(split.Splitter), rule: rule, key: key, found: map[int32]KeyRecord{}}
	s.view = d.Views().Named(topic)
	if s.view == nil {
		s.view = &view.View{Topic: topic, TopicID: id, Partitions: max(partitions, 1), Factor: 1}
	}
	s.run(bounded, logs, committed)
	r := keyResult{at: now}
	r.places = slices.SortedFunc(maps.Values(s.found), func(a, b KeyRecord) int {
		return cmp.Or(cmp.Compare(b.timestamp, a.timestamp), cmp.Compare(a.Partition, b.Partition))
	})
	if len(r.places) == 0 {
		r.err = cmp.Or(s.err, errors.New("no record has the key"))
	}
	if s.read > cheapSearch && ctx.Err() == nil {
		if f.results == nil || len(f.results) >= searchesKept {
			f.results = map[keyQuery]keyResult{}
		}
		f.results[q] = r
	}
	return r.places, r.err
}

// keySearch is one search. A real topic is searched as its own view of factor 1.
type keySearch struct {
	source  *Source
	reads   context.Context // outlasts the search's own, so that a slow broker delivers the read that was begun
	batches *split.Splitter
	view    *view.View
	rule    order.Rule
	key     []byte // the value by which the rule orders

	found map[int32]KeyRecord // by real partition
	read  int                 // bytes
	err   error               // the first reason why records were left out
}

func (s *keySearch) run(ctx context.Context, w *watch.Watch, committed map[int32]int64) {
	partitions := likelyFirst(s.key, s.view.RealPartitions())
	logs, bounds := make([]fetch.Log, len(partitions)), make([]watch.Bounds, len(partitions))
	for p := range logs {
		logs[p] = fetch.Log{Topic: s.view.Topic, TopicID: s.view.TopicID, Partition: int32(p)}
	}
	w.BoundsOf(ctx, logs, watch.Need{Since: time.Now(), Start: true}, func(p int, b watch.Bounds) { bounds[p] = b })
	for window := int64(searchWindow); len(partitions) > 0 && len(s.found) == 0; window *= 4 {
		var unfinished []int32
		for _, p := range partitions {
			if err := kerr.ErrorForCode(bounds[p].Code); err != nil {
				s.err = cmp.Or(s.err, fmt.Errorf("cannot read partition %d of %s: %w", p, s.view.Topic, err))
				continue
			}
			start, end := bounds[p].Start, bounds[p].High
			from := max(start, end-window)
			err := s.search(ctx, logs[p], from, end)
			if at, ok := committed[s.view.PartitionFor(p, s.key, 0)]; ok && err == nil && window == searchWindow {
				err = s.search(ctx, logs[p], max(at, start), min(at+window, from))
			}
			bounds[p].High, s.err = from, cmp.Or(s.err, err)
			if err == nil && from > start {
				unfinished = append(unfinished, p)
			}
		}
		partitions = unfinished
	}
}

// fetch is a [scan.Fetch]. Its errors are final: the source has retried, and the other partitions need the time.
func (s *keySearch) fetch(ctx context.Context, q scan.Request) (scan.Response, error) {
	if s.read >= searchBytes || ctx.Err() != nil {
		return scan.Response{}, scan.Final(errSearchLimit)
	}
	r := s.source.FetchFromLeader(s.reads, cache.FetchRequest{Log: q.Log, Offset: q.Offset, MaxBytes: searchFetch})
	if r.Code != 0 && s.reads.Err() != nil {
		return scan.Response{}, scan.Final(cmp.Or(s.source.Trouble(q.Log), errors.New("the broker has not answered a Fetch in time")))
	}
	if r.Code != 0 {
		return scan.Response{}, scan.Final(kerr.ErrorForCode(r.Code))
	}
	s.read += len(r.Records)
	return scan.Response{Batches: r.Records}, nil
}

// search looks for the key at the offsets in [from, end) of a real partition.
func (s *keySearch) search(ctx context.Context, log fetch.Log, from, end int64) error {
	visit := func(r split.Record) {
		if value := s.rule.Value(r.Key, r.Header); value != nil && bytes.Equal(value, s.key) && r.Offset >= s.found[log.Partition].Offset {
			s.found[log.Partition] = KeyRecord{s.view.PartitionFor(log.Partition, r.Key, r.Offset), r.Offset, r.Timestamp}
		}
	}
	for page, err := range scan.Fetch(s.fetch).Scan(ctx, log, from, end, scan.ReadUncommitted) {
		if errors.Is(err, errSearchLimit) {
			return errSearchLimit
		}
		if err != nil {
			return err
		}
		s.batches.Begin(split.Input{Records: page.Batches})
		for more := true; more && s.reads.Err() == nil; {
			chunk, err := s.batches.Next()
			s.batches.EachRecord(visit)
			if err != nil {
				return fmt.Errorf("cannot read partition %d of %s: %w", log.Partition, log.Topic, err)
			}
			more = chunk.First < chunk.Next && chunk.Next < page.Next
		}
	}
	return nil
}

// likelyFirst returns all partitions. Those that the standard partitioners choose come first, as time may not suffice for all.
func likelyFirst(key []byte, partitions int32) []int32 {
	var all []int32
	seen := make([]bool, partitions)
	add := func(p int32) {
		if !seen[p] {
			all, seen[p] = append(all, p), true
		}
	}
	hashes := partitioner.HashesOf(key)
	for by := range hashes {
		add(hashes.Partition(partitioner.Standard(by), partitions))
	}
	for p := range partitions {
		add(p)
	}
	return all
}
