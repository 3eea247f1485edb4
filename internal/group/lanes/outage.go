package lanes

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Time in which Kafka does not serve a partition counts against no member. The leader's own lookups show that time.

const (
	// outageAfter is the pause between two successful lookups from which those between them have failed.
	outageAfter = 5 * layout.LookupInterval
	// memberRoundTrips is about the number of requests from a new connection to a first fetch, or to the end of a transaction.
	memberRoundTrips = 8
)

// kafkaService describes how Kafka has served the lookups of a partition. The zero value has seen none.
type kafkaService struct {
	known          bool
	crawls         bool          // a lookup has taken as long as an outage, and none was quick since
	since, foundAt time.Duration // the first and the last result since an outage
	// slack is the time that a slow broker may have cost a member. It shrinks no faster than time passes, since the member's requests
	// outlast the slowness.
	slack time.Duration
}

// note takes a successful lookup.
func (s *kafkaService) note(askedAt, now time.Duration) {
	took := now - askedAt
	recovered := s.crawls && took <= layout.LookupInterval
	s.crawls = s.crawls && !recovered || took > outageAfter
	if !s.known || recovered || askedAt-s.foundAt > outageAfter {
		s.since = now
	}
	s.slack = max(0, s.slack-(now-s.foundAt), memberRoundTrips*(took-layout.LookupInterval))
	s.known, s.foundAt = true, now
}

// servedSince returns for how long after a time Kafka is known to have served; never less than 0.
func (s *kafkaService) servedSince(from time.Duration) time.Duration {
	return max(0, s.foundAt-max(from, s.since)-s.slack)
}

// servedSince is [kafkaService.servedSince] for a partition. All time counts if the daemon does not look it up, or may not.
func (ws *Watcher) servedSince(key layout.Key, from time.Duration) time.Duration {
	if w := ws.watchAt(key); w != nil && !ws.denied[topicKey{key.Topic, key.ID}] {
		return w.service.servedSince(from)
	}
	return ws.leader.Now - from
}

// excuseOwner puts off the warnings about the owner of a lane: a client waits for a silent daemon until its request times out.
func (ws *Watcher) excuseOwner(pi *image.PartitionImage, r keyrange.Range) {
	if mb := ws.host.Owner(pi.SoleOwner(r).Worker); mb != nil {
		mb.sinceBusy = new(progress.Clock)
	}
}

// mayLackFetch reports whether a lane of a partition, or all of it, may have a backlog that its owner has not fetched.
func (ws *Watcher) mayLackFetch(pi *image.PartitionImage) bool {
	w := ws.watchAt(layout.KeyOf(pi))
	if w == nil {
		return ws.copartitions[layout.KeyOf(pi)] != nil
	}
	for r := range layout.UnparkedCut(pi) {
		mb, b := ws.host.Owner(pi.SoleOwner(r).Worker), w.backlogs.of(r)
		if (mb == nil || mb.Plain) && !b.atEnd && !b.Reading.Fetched {
			return true
		}
	}
	return false
}
