package service

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

const (
	// A profile is renewed after profileLife, and dropped when no group has wanted it for profileKept.
	profileLife = 3 * time.Second
	profileKept = 30 * time.Second
	// profileBatch bounds the logs that are sampled at once, and so the processor time of a round.
	profileBatch = 16
	// profileOffsets is the least part of a log's end that is sampled: a short backlog says little about the keys to come.
	profileOffsets = 1024
)

// profiles has the profiles of the logs with a backlog, for all groups. They are made in the background: no lookup waits for a sample.
type profiles struct {
	mu      sync.Mutex
	known   map[lag.Profiled]datedProfile
	running bool
}

type datedProfile struct {
	*balance.Profile // nil: the log could not be read
	at               time.Time
}

// fill adds the known profiles to the results that want them, and renews those that are old.
func (ps *profiles) fill(meter *lag.Meter, results []event.Backlog) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	maps.DeleteFunc(ps.known, func(_ lag.Profiled, p datedProfile) bool { return time.Since(p.at) > profileKept })
	due := make(map[lag.Profiled]int64)
	for i := range results {
		b := &results[i]
		if !b.WantsProfile || b.Code != 0 {
			continue
		}
		log, from := lag.Profiled{Log: logOfGroup(&b.GroupPartition), Order: b.Order}, max(0, min(b.ProfileFrom, b.Limit-profileOffsets))
		b.Profile = ps.known[log].Profile
		if other, listed := due[log]; listed {
			due[log] = min(from, other)
		} else if len(due) < profileBatch && time.Since(ps.known[log].at) > profileLife*time.Duration(1+len(ps.known)/profileBatch) {
			due[log] = from
		}
	}
	if len(due) > 0 && !ps.running {
		ps.running = true
		go ps.renew(meter, due)
	}
}

func (ps *profiles) renew(meter *lag.Meter, due map[lag.Profiled]int64) {
	ctx, cancel := context.WithTimeout(context.Background(), profileKept)
	defer cancel()
	found := meter.Profiles(ctx, due)
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.known == nil {
		ps.known = make(map[lag.Profiled]datedProfile)
	}
	for log := range due {
		ps.known[log] = datedProfile{found[log], time.Now()}
	}
	ps.running = false
}
