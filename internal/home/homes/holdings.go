package homes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// The daemon's group assigns only the partitions that its guard member holds. The runner tells it which those are ([event.Hold]).
//
// A partition that is new to the group, because a topic has grown or a member has subscribed to another, takes these steps:
//
//  1. The guard member asks Kafka for it. A member there may have it, or get it first.
//  2. If it was created while Kafka's group has other members, its first offset is stored as its position. It may wait for long, and
//     auto.offset.reset=latest must not skip its records. A return passes the position on to Kafka.
//  3. Once the guard member holds it, the group takes the commit that another client has made for it on Kafka.
//  4. It is granted, and the group assigns it.
//
// A topic that the members have dropped is no longer granted before the guard member releases it. A group that runs without a guard member
// assigns everything, except the topics of the visitors that it has seen at Kafka.

// holdings is a runner's knowledge of the partitions that its group may assign.
type holdings struct {
	subscribed []string // by the last members; they may name views
	kept       []string // further topics, in which Kafka lacks progress

	granted map[string]event.Held // by real topic; nil: nothing since the group last ran without a guard member
	sizes   map[string]size       // of the real topics, before the partitions of step 2
	closed  []string              // the topics of visitors, while there is no guard member

	limited bool                  // the group may not be assigning everything
	sent    event.Holdings        // the last that the group has taken
	final   *guardmember.Holdings // if the guard member still has these, there is nothing to do
}

type size struct {
	id         image.TopicID
	partitions int32
}

func (h *holdings) topics() []string { return distinct(slices.Concat(h.subscribed, h.kept)) }

// withKept adds the topics that the guard member holds although no member subscribes to them.
func (h *holdings) withKept(spec guardmember.Spec) guardmember.Spec {
	spec.Topics = distinct(slices.Concat(spec.Topics, h.kept))
	return spec
}

// noteTopics follows the group's own topics, and completes the view. It reports whether they have changed.
func (r *runner) noteTopics(v *handover.View, unsettled []string) bool {
	h, subscribed := &r.holdings, v.Own.Spec.Topics
	switch {
	case len(subscribed) == 0 && h.subscribed == nil:
		subscribed = v.Record.Spec.Topics
	case len(subscribed) == 0, v.Guard.Contested, v.Record.Phase == home.Returning: // Kafka's members are to go on in all of them
		subscribed = distinct(slices.Concat(h.subscribed, subscribed))
	}
	changed := !slices.Equal(subscribed, h.subscribed) || !slices.Equal(unsettled, h.kept)
	h.subscribed, h.kept = subscribed, unsettled
	v.Topics = r.cfg.Directory.RealTopics(h.topics())
	if changed {
		h.final = nil
	}
	return changed
}

// followHoldings tells the group what it may assign. After an error the next observation tries again.
func (r *runner) followHoldings(ctx context.Context, v *handover.View) {
	h, phase, guard := &r.holdings, v.Record.Phase, r.pool.Holdings(r.group)
	h.limited = h.limited || phase.HasGuard()
	var err error
	switch {
	case phase == home.OnKafka:
		*h = holdings{limited: h.limited}
		err = r.openHoldings(ctx)
	case r.machine.Exposed(), guard == nil && (v.Guard.Held || !phase.HasGuard()):
		err = r.openHoldings(ctx)
	case guard != nil && (guard != h.final || v.Guard.Contested):
		err = r.grant(ctx, v, guard)
	}
	if err != nil && ctx.Err() == nil {
		r.warnings.Warn("a group cannot get its new partitions yet; will retry", zap.String("group", r.group), zap.Error(err))
	}
}

// openHoldings lets the group assign all partitions but the visitors'.
func (r *runner) openHoldings(ctx context.Context) error {
	h := &r.holdings
	h.granted, h.sizes = nil, nil
	h.final = nil
	open := event.Holdings{Open: true, Topics: make(map[string]event.Held)}
	for _, topic := range h.closed {
		open.Topics[topic] = event.Held{}
		for _, v := range r.cfg.Directory.Views().Of(topic) {
			open.Topics[v.Name] = event.Held{}
		}
	}
	r.publishWithheld(0)
	if !h.limited && open.Unlimited() {
		return nil
	}
	return r.send(ctx, open, nil)
}

// endHoldings leaves no limit behind when a machine stops.
func (r *runner) endHoldings(ctx context.Context) {
	r.holdings = holdings{limited: r.holdings.limited}
	if ctx.Err() == nil {
		_ = r.openHoldings(ctx) // it fails only at the end of the term, which ends the limit too
	}
}

// closeVisited takes a description of Kafka's group. A guard member will take the visitors' commits before it grants their topics.
func (r *runner) closeVisited(g *guardmember.Group) {
	if r.loop.Home(r.group).Phase != home.Unguarded {
		return
	}
	own := r.cfg.Directory.RealTopics(r.holdings.topics())
	for _, m := range g.Members {
		if !m.IsGuard() && m.Visits(own) {
			r.holdings.closed = distinct(slices.Concat(r.holdings.closed, m.Topics))
		}
	}
}

// grant takes steps 2 to 4.
func (r *runner) grant(ctx context.Context, v *handover.View, guard *guardmember.Holdings) error {
	h, d := &r.holdings, r.cfg.Directory
	// Before a start or a takeover, all of Kafka's offsets are taken anyway.
	starting := !v.Record.Phase.HasGuard() && !r.machine.StartsUnguarded()
	if h.granted == nil {
		h.granted, h.sizes = r.begun(), make(map[string]size)
	}
	own, shared := v.Topics, guard.Shared || v.Guard.Contested
	next, gained := h.gain(own, guard)
	starts, withheld := make(map[migrate.Partition]image.Position), 0
	for _, topic := range own {
		id, partitions, _ := d.LookupName(topic)
		for n := h.firstNew(topic, size{id, partitions}, len(next[topic].Partitions), shared); shared && n < partitions; n++ {
			if !(event.Holdings{Topics: h.granted}).Has(topic, id, n) {
				starts[migrate.Partition{Topic: topic, Number: n}] = startAt(topic, id, n, 0)
			}
		}
		withheld += max(0, int(partitions)-len(next[topic].Partitions))
	}
	var failed error
	if len(gained) > 0 && !starting {
		if failed = r.takeNews(ctx, gained, starts); failed != nil {
			next, _ = h.gain(own, &guardmember.Holdings{})
		}
	}
	list := slices.SortedFunc(maps.Values(starts), image.ComparePositions)
	named, steady := r.byNames(next)
	if err := r.send(ctx, named, list); err != nil {
		return err
	}
	h.granted, h.closed = next, nil
	if failed == nil && steady && !shared {
		h.final = guard
	}
	if !v.Guard.Contested {
		withheld = 0
	}
	r.publishWithheld(withheld)
	return failed
}

// begun returns the real partitions that an earlier leader has granted, or that the group has used without a guard member.
func (r *runner) begun() map[string]event.Held {
	var begun map[string][]int32
	r.loop.ReadImage(func(st *image.State) { begun = st.Group(r.group).Begun() })
	granted := make(map[string]event.Held)
	for name, partitions := range begun {
		if v := r.cfg.Directory.Views().Named(name); v != nil {
			partitions = slices.DeleteFunc(partitions, func(n int32) bool { return !v.Has(n) })
			for i, n := range partitions {
				partitions[i] = v.Real(n)
			}
			name = v.Topic
		}
		if id, _, _ := r.cfg.Directory.LookupName(name); !slices.Contains(r.holdings.closed, name) {
			granted[name] = event.Held{ID: id, Partitions: union(granted[name].Partitions, partitions)}
		}
	}
	return granted
}

// gain returns the partitions of some topics that are granted or held, and those of them that are not granted yet.
func (h *holdings) gain(topics []string, guard *guardmember.Holdings) (next map[string]event.Held, gained migrate.Offsets) {
	next, gained = make(map[string]event.Held), make(migrate.Offsets)
	for _, topic := range topics {
		next[topic] = h.granted[topic]
	}
	for _, held := range guard.Topics {
		before, own := next[held.Topic]
		if !own || len(held.Partitions) == 0 {
			continue
		}
		if before.ID != held.ID && before.ID != (image.TopicID{}) { // the topic was recreated
			before.Partitions = nil
		}
		for _, n := range held.Partitions {
			if _, has := slices.BinarySearch(before.Partitions, n); !has {
				gained[migrate.Partition{Topic: held.Topic, Number: n}] = migrate.Offset{TopicID: held.ID}
			}
		}
		next[held.Topic] = event.Held{ID: held.ID, Partitions: union(before.Partitions, held.Partitions)}
	}
	return next, gained
}

// firstNew returns the first partition of a topic that was created while the guard member may have had to share it.
func (h *holdings) firstNew(topic string, now size, held int, shared bool) int32 {
	known, seen := h.sizes[topic]
	switch granted := h.granted[topic].Partitions; {
	case !shared && held >= int(now.partitions):
		known = now
	case !seen && len(granted) > 0: // after an election
		known = size{now.id, granted[len(granted)-1] + 1}
	case !seen: // the topic is new to the group, which may not want its history
		known = now
	case known.id != now.id:
		known = size{id: now.id}
	}
	h.sizes[topic] = known
	return known.partitions
}

func startAt(topic string, id image.TopicID, partition int32, offset int64) image.Position {
	return image.Position{Topic: topic, ID: id, Partition: partition, Start: offset, Resume: offset, Exact: true, Since: time.Now().UnixMilli()}
}

// takeNews stores Kafka's commits of gained partitions. A range group accepts only an owner's commit, and opens a partition at its
// position instead. So each commit is also added to starts.
func (r *runner) takeNews(ctx context.Context, gained migrate.Offsets, starts map[migrate.Partition]image.Position) error {
	ctx, cancel := r.cfg.Directory.WithPatience(ctx, kafka.RequestTimeout, slack(&handover.Action{Op: handover.Copy}))
	defer cancel()
	news, err := r.mirror.News(ctx, r.group, gained.Topics())
	if err != nil {
		return fmt.Errorf("cannot read their offsets on Kafka: %w", err)
	}
	for p, o := range news {
		held, isGained := gained[p]
		switch {
		case !isGained:
			delete(news, p)
		case o.At < 0:
			return fmt.Errorf("the offset of %s-%d on Kafka is in an open transaction, or cannot be read", p.Topic, p.Number)
		default:
			o.TopicID = held.TopicID
			news[p], starts[p] = o, startAt(p.Topic, held.TopicID, p.Number, o.At)
		}
	}
	if len(news) == 0 {
		return nil
	}
	if err := r.mirror.DropOlder(ctx, r.group, news); err != nil {
		return err
	}
	topics := news.ByTopic()
	r.loop.SeeTopics(topics)
	var commit []image.Record
	r.loop.ReadImage(func(st *image.State) {
		if senders := st.Group(r.group).FirstCommitters(image.Position{}); len(senders) > 0 {
			commit = append(commit, &image.OffsetCommit{Group: r.group, Precondition: senders[0], CommitTime: time.Now().UnixMilli(), ExpireTime: -1, Topics: topics})
		}
	})
	for _, err := range r.loop.Replicate(ctx, commit) {
		if err != nil {
			return err
		}
	}
	r.cfg.Logger.Info("new partitions of the group begin at Kafka's offsets", zap.String("group", r.group), zap.Int("partitions", len(news)))
	return nil
}

// byNames returns granted partitions under the names to which members subscribe. steady is false if that can change by itself.
func (r *runner) byNames(granted map[string]event.Held) (named event.Holdings, steady bool) {
	named, steady = event.Holdings{Topics: maps.Clone(granted)}, true
	for _, name := range r.holdings.subscribed {
		v := r.cfg.Directory.Views().Named(name)
		switch {
		case v != nil: // it grows after its topic
			var held event.Held
			for n := range v.Size() {
				if _, has := slices.BinarySearch(granted[v.Topic].Partitions, v.Real(n)); has {
					held.Partitions = append(held.Partitions, n)
				}
			}
			named.Topics[name], steady = held, false
		case r.cfg.Directory.Denied(name): // no guard member can subscribe to it
			named.Topics[name], steady = event.Held{All: true}, false
		}
	}
	return named, steady
}

// send repeats an [event.Hold] until it has taken effect.
func (r *runner) send(ctx context.Context, next event.Holdings, starts []image.Position) error {
	h := &r.holdings
	if len(starts) == 0 && h.sent.Topics != nil && h.sent.Equal(next) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxGuardWait)
	defer cancel()
	h.limited, h.sent = true, event.Holdings{}
	for {
		pending, err := r.loop.Hold(ctx, r.group, next, starts)
		if err != nil {
			return err
		}
		if !pending {
			break
		}
		if !await.Sleep(ctx, guardPoll) {
			return ctx.Err()
		}
	}
	h.limited = !next.Unlimited() || r.loop.Home(r.group).Phase.HasGuard()
	if h.limited {
		h.sent = next
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.holdings = h.sent
	return nil
}

func (r *runner) publishWithheld(partitions int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.withheld = partitions
}

// explained returns the reason for a group's phase.
func (p published) explained() string {
	if p.withheld == 0 || p.reason == "" {
		return p.reason
	}
	return fmt.Sprintf("%s; its guard member does not hold %d new partitions, which are read at Kafka or wait", p.reason, p.withheld)
}

// awaitsDeletion reports whether a group or offsets of it were deleted. Kafka refuses that until the guard member has left.
func awaitsDeletion(st *image.State, group string) bool {
	link := st.Link(group)
	return st.Group(group) == nil || link != nil && link.Deleted
}

// guardLeaves is for [guardmember.Config].
func (d *Driver) guardLeaves(group string) bool {
	phase := d.loop.Home(group).Phase
	return phase == home.Returning || phase.AtKafka()
}

// awaitHoldings holds the SyncGroup of a group leader that has assigned a new partition, while the guard member asks Kafka for it.
// Otherwise the group would rebalance twice.
func (d *Driver) awaitHoldings(ctx context.Context, req *kmsg.SyncGroupRequest) {
	if len(req.GroupAssignment) == 0 || d.loop.Home(req.Group).Phase != home.Guarded || !d.pool.Status(req.Group).Held {
		return
	}
	var sets []image.PartitionSet
	for _, a := range req.GroupAssignment {
		assigned, _ := consumerproto.ReadAssignment(a.MemberAssignment)
		sets = append(sets, assigned...)
	}
	missing := unheld(sets, d.published(req.Group).holdings, func(string, int32) bool { return true })
	if len(missing) == 0 {
		return
	}
	began := time.Now()
	lookup, cancel := context.WithTimeout(ctx, maxGuardWait)
	defer cancel()
	if _, err := d.cfg.Directory.RefreshAllowed(lookup, missing); err != nil {
		return
	}
	exists := func(topic string, n int32) bool { // the leader may be shown lanes
		_, partitions, _ := d.cfg.Directory.LookupName(topic)
		return n < partitions
	}
	d.pool.Hurry(req.Group)
	for len(unheld(sets, d.published(req.Group).holdings, exists)) > 0 && d.mayGrantSoon(req.Group, time.Since(began)) {
		if !await.Sleep(ctx, 2*guardPoll) {
			return
		}
	}
}

// unheld returns the topics of the existing partitions that some holdings lack.
func unheld(sets []image.PartitionSet, h event.Holdings, exists func(topic string, n int32) bool) (topics []string) {
	for _, set := range sets {
		if slices.ContainsFunc(set.Partitions, func(n int32) bool { return !h.Has(set.Topic, image.TopicID{}, n) && exists(set.Topic, n) }) {
			topics = append(topics, set.Topic)
		}
	}
	return distinct(topics)
}

// mayGrantSoon wakes the runner of a group, and reports whether a request that has been held for some time is to wait for it.
func (d *Driver) mayGrantSoon(group string, held time.Duration) bool {
	if status := d.pool.Status(group); !status.Held || status.Contested || held >= maxGuardWait {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[group]
	if r == nil || r.syncIsDue(held) {
		return false
	}
	await.Signal(r.wake)
	return true
}

func union(a, b []int32) []int32 {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
