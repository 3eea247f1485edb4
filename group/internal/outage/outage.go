// Package outage tells for how long Kafka has served a partition, so that an outage or a slow broker counts against no member. Its
// evidence is the leader's own lookups. It is pure, like all of package group; times are those of the group's clock.
package outage

import (
	"time"

	"github.com/coordinatord/coordinatord/group/internal/layout"
)

const (
	// After is the pause between two successful lookups from which those between them have failed.
	After = 5 * layout.LookupInterval
	// memberRoundTrips is about the number of requests from a new connection to a first fetch, or to the end of a transaction.
	memberRoundTrips = 8
)

// Service describes how Kafka has served the lookups of a partition. The zero value has seen none.
type Service struct {
	known          bool
	crawls         bool          // a lookup has taken as long as an outage, and none was quick since
	since, foundAt time.Duration // the first and the last result since an outage
	// slack is the time that a slow broker may have cost a member. It shrinks no faster than time passes, since the member's requests
	// outlast the slowness.
	slack time.Duration
}

// Note takes a successful lookup.
func (s *Service) Note(askedAt, now time.Duration) {
	took := now - askedAt
	recovered := s.crawls && took <= layout.LookupInterval
	s.crawls = s.crawls && !recovered || took > After
	if !s.known || recovered || askedAt-s.foundAt > After {
		s.since = now
	}
	s.slack = max(0, s.slack-(now-s.foundAt), memberRoundTrips*(took-layout.LookupInterval))
	s.known, s.foundAt = true, now
}

// ServedSince returns for how long after a time Kafka is known to have served; never less than 0.
func (s *Service) ServedSince(from time.Duration) time.Duration {
	return max(0, s.foundAt-max(from, s.since)-s.slack)
}
