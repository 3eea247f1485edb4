package service

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/fetches"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/homes"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
)

// reread is the Reread of migrate.Config.
func (svc *Service) reread(ctx context.Context, group string, clientIDs []string, since time.Time, questions []migrate.Rereading) []bool {
	answers, inquiry := make([]bool, len(questions)), new(readers.Inquiry)
	for _, q := range questions {
		for _, id := range clientIDs {
			inquiry.Traces = append(inquiry.Traces, readers.TraceQuery{
				ClientID: readers.ClientOf(id, ""), Topic: q.Log.Topic, ID: q.Log.TopicID, Number: q.Log.Partition,
				Within: time.Since(since) + fetches.Timeout,
			})
		}
	}
	namesakes, err := countNamesakes(ctx, svc.node.Loop(), homes.StartQuery{Group: group, Spec: home.Spec{ClientIDs: clientIDs}})
	replies := svc.cfg.Fetches.Inquire(ctx, inquiry)
	if err != nil || slices.Contains(replies, nil) {
		return answers
	}
	for i, q := range questions {
		e := rereadingEvidence{Rereading: q}
		for _, reply := range replies {
			for _, trace := range reply.Traces[i*len(clientIDs):][:len(clientIDs)] {
				e.add(&trace, reply.Sent.Sub(since))
			}
		}
		answers[i] = e.suffices(namesakes[migrate.Partition{Topic: q.Log.Topic, Number: q.Log.Partition}])
	}
	return answers
}

// rereadingEvidence sums up the fetches of a partition under the members' client ids. Fetch names no group, so some may be another
// reader's.
type rereadingEvidence struct {
	migrate.Rereading
	witnesses []readers.Run // they have gone back far enough
	followers []readers.Run // they have begun further on, and not beyond the commit
	listed    readers.Listed
	partial   bool
}

// add takes one trace. A request that is older than within may be from before the restore.
func (e *rereadingEvidence) add(trace *readers.Trace, within time.Duration) {
	e.partial = e.partial || trace.Covered == 0
	e.listed.Add(trace.Listed)
	wentBack := func(m readers.Mark) bool { return m.Age < within && m.Offset <= e.From }
	for _, run := range trace.Runs {
		switch {
		case run.Misdated:
			e.partial = true
		case wentBack(run.First) || wentBack(run.Resumed):
			e.witnesses = append(e.witnesses, run)
		case run.Resumed.Offset > e.From && run.Resumed.Offset <= e.Commit:
			e.followers = append(e.followers, run)
		}
	}
}

// suffices reports whether the fetches cover all offsets up to the commit. Each namesake, a member of another group with one of the
// client ids, may be a witness. A follower may be a later owner or a new connection, but also a consumer that has reset to the log end.
func (e *rereadingEvidence) suffices(namesakes int) bool {
	if e.partial || len(e.witnesses) <= namesakes || len(e.followers) > 0 && e.listed.Other {
		return false
	}
	var reached int64
	for _, run := range e.witnesses {
		reached = max(reached, run.Last.Offset)
	}
	slices.SortFunc(e.followers, func(a, b readers.Run) int { return cmp.Compare(a.Resumed.Offset, b.Resumed.Offset) })
	for _, run := range e.followers {
		if run.Resumed.Offset > reached || run.Resumed.Offset < run.First.Offset {
			return false
		}
		reached = max(reached, run.Last.Offset)
	}
	return reached >= e.Commit
}
