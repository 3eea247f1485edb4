package homes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/position"
)

// inspect reads Kafka's offsets before the gateways' notes, so that these have the commits that it finds.
func (r *runner) inspect(ctx context.Context, topics []string, result *handover.Result) error {
	unknown := slices.DeleteFunc(slices.Clone(topics), func(name string) bool { _, _, ok := r.cfg.Directory.LookupName(name); return ok })
	// Kafka omits the offsets of a hidden topic. After a grant they would pass for commits that have bypassed the gateways.
	if err := r.checkTopics(ctx, unknown); err != nil {
		return err
	}
	in := &result.Inspection
	in.At, in.Limits = time.Now(), r.cfg.Limits()
	offsets, err := kadm.NewClient(r.client().Client).FetchOffsets(ctx, r.group)
	if err != nil {
		return fmt.Errorf("cannot read the group's offsets on Kafka: %w", err)
	}
	if err := r.cfg.Directory.RefreshTopics(ctx, offsets.Partitions().Topics(), nil); err != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	members, err := r.queryMembers(ctx, r.group)
	if err != nil {
		return err
	}
	result.Sightings = members.sightings()
	var committers transit.Member
	if i := slices.IndexFunc(members.list, func(m transit.Member) bool { return m.ID == transit.Committers }); i >= 0 {
		committers = members.list[i]
	}
	for _, o := range offsets.Sorted() {
		if o.Err != nil || o.At < 0 || position.Marked(o.At, &o.Metadata) || len(topics) > 0 && !slices.Contains(topics, o.Topic) {
			continue
		}
		c := handover.Commit{Topic: o.Topic, Number: o.Partition, Offset: o.At, Metadata: len(utf16.Encode([]rune(o.Metadata)))}
		id, _, _ := r.cfg.Directory.LookupName(o.Topic)
		if age, ok := committers.CommitAge(o.Topic, id, o.Partition); ok {
			c.Passed = time.Now().Add(-age)
		}
		in.Commits = append(in.Commits, c)
	}
	return nil
}

// checkTopics fails unless the guard member may commit offsets of the topics. A view stands for its topic.
func (r *runner) checkTopics(ctx context.Context, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	topics = slices.Clone(topics)
	for i, name := range topics {
		if v := r.cfg.Directory.Views().Named(name); v != nil {
			topics[i] = v.Topic
		}
	}
	rights, err := r.client().ListTopicRights(ctx, topics...)
	if err == nil && len(rights.Unreadable) > 0 {
		return fmt.Errorf("the daemon's user lacks %s: %w", rights.MissingACL(), kerr.TopicAuthorizationFailed)
	}
	return err
}

// isRefusal reports whether Kafka would answer the same request in the same way again.
func isRefusal(err error) bool {
	return slices.ContainsFunc([]error{kerr.GroupMaxSizeReached, kerr.InvalidSessionTimeout}, func(refusal error) bool { return errors.Is(err, refusal) })
}

// sessionsOf returns the session timeouts that Kafka has granted the members of a group, as far as the gateways remember them.
func (c Config) sessionsOf(ctx context.Context, group string) (sessions []time.Duration) {
	for _, m := range c.QueryMembers(ctx, []string{group})[group] {
		if m.Session > 0 && !slices.Contains(sessions, m.Session) {
			sessions = append(sessions, m.Session)
		}
	}
	return sessions
}

// maxJoinDelay bounds the guess of the brokers' initial rebalance delay.
const maxJoinDelay = 5 * time.Minute

// timeoutOf adds the brokers' initial rebalance delay to the time for the join of an empty group.
func (r *runner) timeoutOf(a *handover.Action) time.Duration {
	if a.Op != handover.Join || len(a.Remove) > 0 {
		return a.Timeout
	}
	if delay, known := r.cfg.Directory.GroupSettings().InitialDelay(); known {
		return a.Timeout + delay
	}
	return a.Timeout + r.joinDelay
}

// join also guesses a delay that the brokers hide: it doubles the time after each timeout.
func (r *runner) join(ctx context.Context, a *handover.Action) error {
	// A guard member that cannot commit would keep newcomers waiting for ever. A takeover has checked that before its revocation.
	if r.loop.Home(r.group).Phase == home.Unguarded {
		if err := r.checkTopics(ctx, a.Spec.Topics); err != nil {
			return err
		}
	}
	if err := r.checkMembers(); err != nil {
		return err
	}
	err := r.pool.Join(ctx, r.group, r.holdings.withKept(r.kind.guardSpec(a.Spec)), a.Remove)
	if err != nil && ctx.Err() != nil {
		r.joinDelay = min(2*r.joinDelay+a.Timeout, maxJoinDelay)
	}
	return err
}
