package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// calm is for how long no range may move for the group to count as settled: longer than the coordinator's pause between two
// decisions that take ranges from live workers.
const calm = 5 * time.Second

// settled waits until exactly these workers have each a part of the one partition, and nothing moves.
func settled(ctx context.Context, api, group string, workers []string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, fmt.Errorf("%d workers did not settle", len(workers)))
	defer cancel()
	var last []httpapi.Range
	var since time.Time
	for {
		ranges, err := rangesOf(ctx, api, group)
		same := err == nil && allOwn(ranges, workers) &&
			slices.EqualFunc(ranges, last, func(a, b httpapi.Range) bool { return a.Lo == b.Lo && a.Hi == b.Hi && a.Lease == b.Lease })
		last = ranges
		switch {
		case !same:
			since = time.Now()
		case time.Since(since) >= calm:
			return nil
		}
		if pause(ctx) != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// allOwn tells whether each of the workers has something, and nothing is on its way.
func allOwn(ranges []httpapi.Range, workers []string) bool {
	has := map[string]bool{}
	for _, r := range ranges {
		if r.State != "owned" {
			return false
		}
		has[r.Worker] = true
	}
	return len(has) == len(workers) && !slices.ContainsFunc(workers, func(w string) bool { return !has[w] })
}

// rangesOf asks the daemon who holds what of the one partition that the group consumes.
func rangesOf(ctx context.Context, api, group string) ([]httpapi.Range, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+api+"/v1/groups/"+url.PathEscape(group), nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var g httpapi.Group
	if err := json.NewDecoder(resp.Body).Decode(&g); err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK || g.Shared == nil || len(g.Shared.Partitions) != 1 {
		return nil, fmt.Errorf("the daemon says of group %s: %s, and not exactly one partition with ranges", group, resp.Status)
	}
	return g.Shared.Partitions[0].Ranges, nil
}
