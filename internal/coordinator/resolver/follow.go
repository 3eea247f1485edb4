package resolver

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// followTopics polls the topics that range and consumer groups subscribe to, since no member leads such a group and watches them. The machine
// learns of a new, grown or recreated topic within TopicFollow, also without commits.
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

// follower remembers the topics that Kafka did not know, so that a subscription to very many of them is not asked about each
// time.
type follower struct {
	unknown map[string]struct{}
	next    time.Time // when they are asked for again
}

const (
	// unknownTopics is how many unknown topics lengthen the pause between questions about them by one interval.
	unknownTopics = 100
	// unknownPause bounds that pause. It equals the default metadata.max.age.ms of clients.
	unknownPause = 5 * time.Minute
)

// wanted returns the names to ask for: all that are subscribed to, or, after a change of subscriptions, only those that are
// not known yet. What Kafka has called unknown waits for its time.
func (f *follower) wanted(now time.Time, subscribed []string, known func(string) bool, changed bool) []string {
	again := !changed && !now.Before(f.next)
	var names []string
	for _, name := range subscribed {
		_, unknown := f.unknown[name]
		switch {
		case known(name):
			if !changed {
				names = append(names, name)
			}
		case !unknown || again:
			names = append(names, name)
		}
	}
	return names
}

// noteUnknown notes which topics Kafka does not know after an answer. The more there are, the later they are asked for again.
func (f *follower) noteUnknown(now time.Time, subscribed []string, known func(string) bool, every time.Duration) {
	clear(f.unknown)
	for _, name := range subscribed {
		if !known(name) {
			f.unknown[name] = struct{}{}
		}
	}
	f.next = now.Add(min(every*time.Duration(len(f.unknown)/unknownTopics), unknownPause))
}

// follow asks once for the topics that are subscribed to, as far as it is time for them.
func (r *Resolver) follow(f *follower, changed bool) {
	subscribed := r.cfg.Groups.Subscribed()
	known := func(name string) bool { _, ok := r.cfg.Topics.ByName(name); return ok }
	if asked := f.wanted(r.cfg.Clock.Now(), subscribed, known, changed); len(asked) > 0 {
		ctx, cancel := context.WithTimeout(r.ctx, r.cfg.AskTimeout)
		err := r.askForAll(ctx, asked)
		cancel()
		if err != nil {
			r.cfg.TopicFailed()
			r.cfg.Logger.Debug("subscribed topics could not be asked for", zap.Error(err))
		} else {
			f.noteUnknown(r.cfg.Clock.Now(), subscribed, known, r.cfg.TopicFollow)
			r.withdrawDeleted(asked)
		}
	}
	for _, name := range subscribed {
		now, ok := r.cfg.Topics.ByName(name)
		if known, knows := r.cfg.Image.ByName(name); ok && (!knows || known != now) {
			r.cfg.Groups.TopicSeen(now)
		}
	}
}

// withdrawDeleted takes from their members the topics that Kafka has just called unknown.
func (r *Resolver) withdrawDeleted(asked []string) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.AskTimeout)
	defer cancel()
	for _, name := range asked {
		// The cache also lacks a topic about which Kafka has said nothing, so its answer for this one is needed.
		t, _ := r.cfg.Image.ByName(name)
		if r.missing(t) && r.cfg.Topics.Ask(ctx, []string{name}, nil) == nil && r.missing(t) && r.undisputed(ctx, t) {
			r.cfg.Groups.TopicSeen(withdrawn(t))
		}
	}
}
