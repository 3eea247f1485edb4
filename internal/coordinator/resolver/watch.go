package resolver

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// watchTopics periodically compares the topics of the image with Kafka's, while this node leads. Offsets are dropped only for a topic
// whose id Kafka has reported as unknown twice, some time apart, and by two brokers if there are two. Mere absence from a list of
// topics is never a reason to drop offsets.
func (r *Resolver) watchTopics() {
	for {
		fired, stop := r.cfg.Clock.NewTimer(r.cfg.TopicCheck)
		select {
		case <-r.ctx.Done():
			stop()
			return
		case <-fired:
		}
		if !r.cfg.Groups.Leading() {
			r.metadata.deleted.keep(func(image.TopicID) bool { return false })
			continue
		}
		r.checkTopics()
	}
}

func (r *Resolver) checkTopics() {
	known, held := r.cfg.Groups.AllTopics()
	if len(known)+len(held) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.TopicCheck)
	defer cancel()
	if err := r.refreshAll(ctx, topicNames(known, held)); err != nil {
		r.cfg.TopicFailed()
		r.cfg.Logger.Debug("cannot check for deleted topics", zap.Error(err))
		return
	}
	for _, t := range known {
		if now, ok := r.cfg.Topics.ByName(t.Name); ok && now != t {
			r.cfg.Groups.TopicSeen(now)
		}
	}
	checked := make(map[image.TopicID]bool, len(known)+len(held))
	for _, t := range slices.Concat(known, held) {
		if t.ID == (image.TopicID{}) || checked[t.ID] {
			continue
		}
		checked[t.ID] = true
		if err := r.checkTopic(ctx, t); err != nil {
			r.cfg.Logger.Debug("cannot check whether a topic was deleted", zap.String("topic", t.Name), zap.Error(err))
		}
	}
	r.metadata.deleted.keep(func(id image.TopicID) bool { return checked[id] })
}

// refreshAll refreshes topics in one request and, if that fails, in one request each: a single topic that the daemon may not describe
// must not hide the deletion of all others. It returns an error if all requests fail.
func (r *Resolver) refreshAll(ctx context.Context, names []string) error {
	err := r.cfg.Topics.Refresh(ctx, names, nil)
	if err == nil || len(names) == 1 {
		return err
	}
	responded := false
	for _, name := range names {
		if ctx.Err() != nil {
			break
		}
		if r.cfg.Topics.Refresh(ctx, []string{name}, nil) == nil {
			responded = true
		}
	}
	if responded {
		return nil
	}
	return err
}

func topicNames(lists ...[]Topic) []string {
	var names []string
	for _, list := range lists {
		for _, t := range list {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkTopic checks an id that Kafka did not return for any name, and drops it once it has been unknown for TopicGone.
func (r *Resolver) checkTopic(ctx context.Context, t Topic) error {
	if _, ok := r.cfg.Topics.ByID(t.ID); ok {
		r.metadata.deleted.forget(t.ID)
		return nil
	}
	gone, err := r.cfg.Topics.Gone(ctx, t.ID)
	if err != nil {
		return err // no evidence either way; an earlier result stands
	}
	if !gone {
		r.metadata.deleted.forget(t.ID)
		return nil
	}
	if r.suspect(t) < r.cfg.TopicGone {
		return nil
	}
	r.cfg.Groups.TopicGone(t)
	return nil
}
