package resolver

import (
	"time"

	"go.uber.org/zap"
)

// followTopics polls the topics that range, consumer and streams groups use, because such groups have no leading member that would
// watch them. The state machine learns of a new, grown or recreated topic within TopicFollow, also without commits.
func (r *Resolver) followTopics() {
	f := follower{unknown: make(map[string]struct{})}
	var due time.Time // of the next poll, which changes of subscriptions must not put off
	for {
		var fired <-chan time.Time
		stop := func() bool { return false }
		if r.cfg.Groups.AssignsAny() {
			now := r.cfg.Clock.Now()
			if due.IsZero() {
				due = now.Add(r.cfg.TopicFollow)
			}
			fired, stop = r.cfg.Clock.NewTimer(max(0, due.Sub(now)))
		}
		changed := false
		select {
		case <-r.ctx.Done():
			stop()
			return
		case <-r.cfg.Groups.SubscriptionsChanged():
			stop()
			changed = true
		case <-fired:
			due = time.Time{}
		}
		if r.cfg.Groups.Leading() {
			r.follow(&f, changed)
		}
	}
}

// follower remembers the topics that Kafka did not know, so that a subscription to very many of them is not requested at every poll.
type follower struct {
	unknown map[string]struct{}
	retryAt time.Time // when they are requested again
}

const (
	// unknownTopics is how many unknown topics lengthen the pause between requests for them by one interval.
	unknownTopics = 100
	// unknownPause bounds that pause. It equals the default metadata.max.age.ms of clients.
	unknownPause = 5 * time.Minute
)

// wanted returns the names to request: all subscribed ones or, after a change of subscriptions, only those that are not cached yet.
// Topics that Kafka has reported as unknown are skipped until f.next.
func (f *follower) wanted(now time.Time, subscribed []string, known func(string) bool, changed bool) []string {
	retry := !changed && !now.Before(f.retryAt)
	var names []string
	for _, name := range subscribed {
		_, unknown := f.unknown[name]
		switch {
		case known(name):
			if !changed {
				names = append(names, name)
			}
		case !unknown || retry:
			names = append(names, name)
		}
	}
	return names
}

// noteUnknown records the topics that are still unknown after a response. The more there are, the later they are requested again.
func (f *follower) noteUnknown(now time.Time, subscribed []string, known func(string) bool, every time.Duration) {
	clear(f.unknown)
	for _, name := range subscribed {
		if !known(name) {
			f.unknown[name] = struct{}{}
		}
	}
	f.retryAt = now.Add(min(every*time.Duration(len(f.unknown)/unknownTopics), unknownPause))
}

// follow refreshes the subscribed topics that are due, and reports changes to the coordinator.
func (r *Resolver) follow(f *follower, changed bool) {
	subscribed := r.cfg.Groups.Subscribed()
	known := func(name string) bool { _, ok := r.cfg.Topics.ByName(name); return ok }
	if requested := f.wanted(r.cfg.Clock.Now(), subscribed, known, changed); len(requested) > 0 {
		ctx, cancel := r.withPatience(r.cfg.MetadataTimeout)
		err := r.refreshAll(ctx, requested)
		cancel()
		if err != nil {
			r.cfg.TopicFailed()
			r.cfg.Logger.Debug("cannot refresh the subscribed topics", zap.Error(err))
		} else {
			f.noteUnknown(r.cfg.Clock.Now(), subscribed, known, r.cfg.TopicFollow)
			r.withdrawDeleted(requested)
		}
	}
	for _, name := range subscribed {
		now, ok := r.cfg.Topics.ByName(name)
		if known, knows := r.cfg.Image.ByName(name); ok && (!knows || known != now) {
			r.cfg.Groups.TopicSeen(now)
		}
	}
}

// withdrawDeleted revokes the partitions of topics that Kafka has just reported as unknown.
func (r *Resolver) withdrawDeleted(requested []string) {
	ctx, cancel := r.withPatience(r.cfg.MetadataTimeout)
	defer cancel()
	for _, name := range requested {
		// The cache also lacks a topic whose request failed, so this one needs a successful request of its own.
		t, _ := r.cfg.Image.ByName(name)
		if r.missing(t) && r.cfg.Topics.Refresh(ctx, []string{name}, nil) == nil && r.missing(t) && r.undisputed(ctx, t) {
			r.cfg.Groups.TopicSeen(withdrawn(t))
		}
	}
}
