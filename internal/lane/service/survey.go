package service

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	// surveyTimeout bounds the wait for a daemon. A daemon that lags responds after two thirds of it, without the table.
	surveyTimeout = 2 * time.Second
	// surveyBytes bounds the client ids and hosts of one request, so that it fits into a frame of the peer port.
	surveyBytes = 256 << 10
)

// Survey implements coordinator.LaneSource.
func (svc *Service) Survey(ctx context.Context, s *event.Survey) {
	if s.Poll {
		found, known := svc.findDeadLetters(ctx, s)
		s.DeadLetters, s.DeadLettersUnknown = found, !known
		if len(s.Clients) == 0 {
			return
		}
	}
	var unconfirmed, lags atomic.Bool
	s.Producers = findProducers(ctx, s, func(ctx context.Context, part *Survey) []Surveyed {
		_, daemons := svc.goneDaemons()
		responses := svc.surveyAll(ctx, part)
		if slices.ContainsFunc(responses, func(r Surveyed) bool { return !r.Applied }) {
			lags.Store(true)
		}
		if len(responses) < daemons || lags.Load() {
			unconfirmed.Store(true)
		}
		return responses
	})
	if unconfirmed.Load() {
		s.Spread = event.SpreadUnconfirmed
	}
	if gone, _ := svc.goneDaemons(); len(gone) > 0 {
		s.Spread = event.SpreadToLiving
	}
	if s.Sequence > 0 {
		s.Unconfirmed = svc.unconfirmed(lags.Load())
	}
	if s.TakesDeadLetters {
		s.StaleProducers = svc.refreshProducers(ctx, s.ID)
	}
}

// findProducers returns the clients of s that any daemon reports as producers, in their order, and fills in their other results.
func findProducers(ctx context.Context, s *event.Survey, surveyAll func(context.Context, *Survey) []Surveyed) (producers []lane.Client) {
	produces := make([]bool, len(s.Clients))
	s.Refreshes = make([]lane.Refresh, len(s.Clients))
	s.Activity = make([]lane.Activity, len(s.Clients))
	var parts sync.WaitGroup
	for from := 0; ; {
		first, part := from, s.Clients[from:from+clientsThatFit(s.Clients[from:])]
		parts.Go(func() {
			for _, r := range surveyAll(ctx, &Survey{Topic: s.Topic, ID: s.ID, Sequence: s.Sequence, Clients: SurveyClients(part), Narrow: s.Narrow}) {
				for i := range min(len(part), len(r.Activity)) {
					s.Activity[first+i].Add(r.Activity[i])
				}
				for i := range min(len(part), len(r.Refreshes)) {
					s.Refreshes[first+i] = max(s.Refreshes[first+i], r.Refreshes[i])
				}
				for _, i := range r.Producers {
					produces[first+i] = true
				}
			}
		})
		if from += len(part); from == len(s.Clients) {
			break
		}
	}
	parts.Wait()
	for i, c := range s.Clients {
		if s.Activity[i].Signs.Has(lane.Shown) {
			s.ShownLately = append(s.ShownLately, c)
		}
		if produces[i] {
			producers = append(producers, c)
		}
	}
	return producers
}

// clientsThatFit returns how many of the first clients go into one request; at least one, if there is any.
func clientsThatFit(clients []lane.Client) int {
	const overhead = 20 // bytes of JSON
	size := 0
	for i, c := range clients {
		if size += len(c.ID) + len(c.Host) + overhead; size > surveyBytes && i > 0 {
			return i
		}
	}
	return len(clients)
}

// surveyAll sends a survey to all daemons at once, and returns the responses that arrive in time.
func (svc *Service) surveyAll(ctx context.Context, s *Survey) []Surveyed {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	responses := admin.AtAll(svc.node.Peers(), func(c *admin.Client) Surveyed {
		r, err := surveyAt(ctx, c, s)
		if err != nil {
			svc.cfg.Logger.Debug("a daemon did not respond to a survey of lanes", zap.Uint64("node", c.ID), zap.String("topic", s.Topic), zap.Error(err))
		}
		return r
	})
	own := svc.ownSurvey(ctx, s)
	return append([]Surveyed{own}, responses()...)
}

// ownSurvey is this daemon's response to a survey.
func (svc *Service) ownSurvey(ctx context.Context, s *Survey) (r Surveyed) {
	server, ok := svc.cfg.Gateway()
	if !ok {
		return r // no client has been served
	}
	awaitLaneTable(ctx, svc.node.Loop().LaneTables, s.ID, s.Sequence)
	r.Applied = s.Sequence > 0 && svc.saveChallenges(s.ID, s.Sequence)
	for i, c := range s.Clients {
		r.Refreshes = append(r.Refreshes, server.RefreshOf(c.Client()))
		r.Activity = append(r.Activity, server.Activity(c.Client(), s.Topic, s.ID))
		if server.ProducesInScope(c.Client(), s.Topic, s.ID, s.Narrow) {
			r.Producers = append(r.Producers, i)
		}
	}
	if s.Epoch != nil {
		r.Served = svc.cfg.Truncations.Served(fetch.Log{Topic: s.Topic, TopicID: s.ID, Partition: s.Epoch.Partition}, s.Epoch.Epoch)
	}
	return r
}

// awaitLaneTable waits until the table of a topic id has at least the sequence, or ctx ends.
func awaitLaneTable(ctx context.Context, tables func() (*lane.Tables, <-chan struct{}), id [16]byte, sequence uint64) {
	for sequence > 0 {
		all, replaced := tables()
		if t := all.ByID(id); t != nil && t.Sequence >= sequence {
			return
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return
		}
	}
}

// ServedAnywhere returns the highest offset up to which any daemon may have served lanes under a leader epoch or an earlier one.
func (svc *Service) ServedAnywhere(ctx context.Context, log fetch.Log, epoch int32) (offset int64) {
	stored := svc.node.Loop().VerifiedEnds(log.Topic, log.TopicID, log.Partition) // first: the leader recalls an end before it replaces it
	survey := &Survey{Topic: log.Topic, ID: log.TopicID, Epoch: &PartitionEpoch{Partition: log.Partition, Epoch: epoch}}
	for _, r := range svc.surveyAll(ctx, survey) {
		offset = max(offset, r.Served)
	}
	return svc.cfg.Truncations.Recall(ctx, log, epoch, offset, stored)
}
