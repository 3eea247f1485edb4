package admin

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// PublishSummaries has the leader merge summaries of the logs behind views into the replicated ones. It retries across elections.
func (s *Server) PublishSummaries(ctx context.Context, news []*summary.Summary) error {
	store := s.store.Load()
	if store == nil {
		return ErrStarting
	}
	sorted, _ := new(summary.Image).With(news, func(fetch.Log, fetch.Rule) bool { return true })
	return s.toLeader(ctx, store, &request{Op: opSummaries, Summaries: summary.Append(nil, sorted)}).err()
}

func (s *Server) mergeSummaries(ctx context.Context, encoded []byte) error {
	news, err := summary.Decode(encoded)
	if err != nil {
		return err
	}
	return s.Summaries(ctx, news.Summaries)
}
