package homes

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
)

// maxSurveyed bounds the groups of one survey.
const maxSurveyed = 256

type surveyRequest struct {
	group string
	seen  chan map[string]home.Sighting // with a buffer
}

func (d *Driver) survey(ctx context.Context, group string) (map[string]home.Sighting, error) {
	req := surveyRequest{group, make(chan map[string]home.Sighting, 1)}
	select {
	case d.surveys <- req:
	case <-ctx.Done():
	}
	select {
	case seen := <-req.seen:
		return seen, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serveSurveys asks the gateways once for all groups that wait.
func (d *Driver) serveSurveys(ctx context.Context) {
	for {
		select {
		case first := <-d.surveys:
			d.surveyAll(ctx, d.waitingSurveys(first))
		case <-ctx.Done():
			return
		}
	}
}

func (d *Driver) waitingSurveys(requests ...surveyRequest) []surveyRequest {
	for len(requests) < maxSurveyed {
		select {
		case req := <-d.surveys:
			requests = append(requests, req)
		default:
			return requests
		}
	}
	return requests
}

func (d *Driver) surveyAll(ctx context.Context, requests []surveyRequest) {
	groups := make([]string, len(requests))
	for i, req := range requests {
		groups[i] = req.group
	}
	began := time.Now()
	members := d.cfg.Survey(ctx, groups)
	for _, req := range requests {
		seen := make(map[string]home.Sighting)
		for _, m := range members[req.group] {
			seen[m.ID] = home.Sighting{At: began.Add(-m.Age), Released: m.Released}
		}
		req.seen <- seen
	}
}
