package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/view"
)

// lookAttempts bounds the looks for one request. A look is repeated if the group's link changes meanwhile.
const lookAttempts = 3

var (
	errMembersOnKafka = errors.New("the group still has members on Kafka")
	errKafkaTimedOut  = errors.New("the last request to Kafka timed out")
	errLinkChanged    = errors.New("the group changed while Kafka's offsets were read")
)

// look is one request's comparison of its empty groups with Kafka's groups of the same names.
type look struct {
	*Bridge
	use     coordinator.Use
	request kmsg.Request                   // may be nil
	found   map[string][]image.OffsetTopic // for a read: Kafka's offsets that replace the daemon's
}

// Skips implements [coordinator.Adopter].
func (b *Bridge) Skips(group string, use coordinator.Use) bool {
	return b.pace.skips(b.cfg.Clock.Now(), group, use, b.loop.Stores(group))
}

// Look implements [coordinator.Adopter].
func (b *Bridge) Look(ctx context.Context, names []string, use coordinator.Use, request kmsg.Request) (map[string][]image.OffsetTopic, error) {
	l := &look{Bridge: b, use: use, request: request, found: make(map[string][]image.OffsetTopic)}
	run := func() (err error) {
		for range lookAttempts {
			if err = l.run(ctx, names); !errors.Is(err, errLinkChanged) {
				break
			}
		}
		return err
	}
	if use.Reads() {
		return l.found, run()
	}
	return nil, b.pace.exclusively(ctx, names, use, run)
}

func (l *look) run(ctx context.Context, names []string) error {
	for _, name := range names {
		switch {
		case !l.cfg.AtKafka(name):
		case l.use != coordinator.ToDelete: // the gateway has an old record
			return coordinator.ErrOnKafka
		default:
			if err := l.EndClaim(ctx, name); err != nil {
				return err
			}
		}
	}
	groups, err := l.loop.Standings(names)
	if err != nil {
		return err
	}
	var empty []coordinator.Standing
	for _, g := range groups {
		if err := l.followReset(ctx, g); err != nil {
			return l.postpone(g.Name, err)
		}
		_, guarded := l.guardOf(g.Name)
		exempt := guarded || l.loop.HasApp(g.Name)
		if !exempt && g.HasMembers && l.use == coordinator.ToJoin && l.mayHaveStopped(g) {
			if err := l.besideUnheard(ctx, g); err != nil {
				return l.postpone(g.Name, err)
			}
		}
		if exempt || g.HasMembers {
			l.pace.admitted(l.cfg.Clock.Now(), g.Name, l.use)
		} else {
			empty = append(empty, g)
		}
	}
	if empty == nil {
		return nil
	}
	onKafka, err := l.readAndProve(ctx, empty)
	if err != nil {
		return err
	}
	for _, g := range empty {
		if err := l.settle(ctx, g, onKafka[g.Name]); err != nil {
			return l.postpone(g.Name, err)
		}
		switch now := l.cfg.Clock.Now(); {
		case l.found[g.Name] != nil: // the reader's commit must take these offsets first
			l.pace.update(now, g.Name, func(p *paced) { p.commits = time.Time{} })
		case g.Exists || l.use.Starts():
			l.pace.admitted(now, g.Name, l.use)
		}
	}
	return nil
}

// patience is how long a look waits for Kafka, and for how long after a timeout the looks of its kind fail without asking.
type patience struct {
	timeout, backoff time.Duration
	slack            int // how often the patience for slow brokers is added to timeout
}

// patienceFor weighs the look against the other requests of the connection, which it blocks.
func patienceFor(use coordinator.Use, groups []coordinator.Standing) patience {
	switch {
	case use.Joins(): // the timeout may have been another broker's
		return patience{kafka.RequestTimeout, 0, phasePatience}
	case slices.ContainsFunc(groups, func(g coordinator.Standing) bool { return !g.Known() }):
		return patience{kafka.RequestTimeout, resolver.ShortBackoff, phasePatience}
	case use == coordinator.ToCommit:
		return patience{time.Second, outageBackoff, 1}
	}
	return patience{kafka.RequestTimeout, outageBackoff, 1}
}

// read returns Kafka's groups.
func (l *look) read(ctx context.Context, groups []coordinator.Standing) map[string]*Group {
	return l.patiently(ctx, groups, func(ctx context.Context) map[string]*Group { return l.readNow(ctx, groups, false) })
}

// patiently bounds a read of groups, and fails it at once soon after one has timed out.
func (l *look) patiently(ctx context.Context, groups []coordinator.Standing, read func(context.Context) map[string]*Group) map[string]*Group {
	kind := patienceFor(l.use, groups)
	if l.pace.backsOff(l.cfg.Clock.Now(), kind) {
		failed := make(map[string]*Group)
		for _, g := range groups {
			failed[g.Name] = &Group{Err: errKafkaTimedOut}
		}
		return failed
	}
	ctx, cancel := l.cfg.Directory.WithPatience(ctx, kind.timeout, kind.slack)
	defer cancel()
	onKafka := read(ctx)
	l.pace.ended(l.cfg.Clock.Now(), kind, ctx.Err() != nil)
	return onKafka
}

// readNow also asks for the daemon's rights on the groups if proves is set.
func (l *look) readNow(ctx context.Context, groups []coordinator.Standing, proves bool) map[string]*Group {
	var names []string
	for _, g := range groups {
		names = append(names, g.Name)
	}
	return reading{
		Client: Client{l.cfg.Directory.ClientFor(kafka.ForGroups)}, stable: l.use != coordinator.ToRead, proves: proves,
		queues: &l.queues, lookUp: l.refresh, owns: l.cfg.Owns, baselines: l.baselinesOf(groups),
	}.read(ctx, names)
}

func (l *look) refresh(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Directory.Patience(kafka.RequestTimeout))
	defer cancel()
	if err := l.cfg.Directory.RefreshTopics(ctx, topics, nil); err != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	return nil
}

// settle returns nil if the request may go on.
func (l *look) settle(ctx context.Context, g coordinator.Standing, onKafka *Group) error {
	if err := l.hideVisitors(g, onKafka); err != nil {
		return err
	}
	switch {
	case onKafka.HasMembers && !l.use.Reads():
		return l.besideMembers(ctx, g, onKafka)
	case onKafka.Err != nil:
		return l.blindly(ctx, g, onKafka.Err)
	case l.use == coordinator.ToResume, upToDate(g.Link, onKafka.Offsets) && len(onKafka.Offsets) == 0 && deletesAtKafka(g.Link):
		return nil
	case g.Known() || len(onKafka.Offsets) > 0:
		return l.take(ctx, g, onKafka)
	case l.use == coordinator.ToCommit: // it shares the commit's sync; the patrol replaces a lost link
		l.loop.Propose(&image.Link{Group: g.Name, Sequence: 1, Looked: true})
	case l.use.Joins():
		return l.replicateOne(ctx, &image.Link{Group: g.Name, Sequence: 1, Looked: true})
	}
	return nil
}

// besideMembers settles a request for a group that has members on Kafka.
func (l *look) besideMembers(ctx context.Context, g coordinator.Standing, onKafka *Group) error {
	own, err := l.linked(ctx, g.Name)
	if err != nil {
		return err
	}
	if g.Known() && !hasBaseline(own.Link) {
		if err := l.replicateOne(ctx, runningOnKafka(own, onKafka.Offsets)); err != nil {
			return err
		}
	}
	switch {
	case l.use == coordinator.ToDelete: // it concerns only the daemon's group
		return l.EndClaim(ctx, g.Name)
	case l.use != coordinator.ToResume && onKafka.Guarded && l.authority(own) == unknownAuthority:
		return fmt.Errorf("%w, which wait behind the guard member until this leader has resumed its session", errMembersOnKafka)
	case l.use != coordinator.ToResume && len(unmirrored(own, l.viewsOf(own), onKafka.Offsets)) > 0:
		return fmt.Errorf("%w, which lacks the daemon's offsets: stop them, or delete the daemon's group", errMembersOnKafka)
	case !onKafka.Guarded && l.cfg.OnKafka != nil && l.cfg.OnKafka(g.Name):
		return coordinator.ErrOnKafka
	case l.use == coordinator.ToResume: // the member is unknown here, and its next join waits
		return nil
	}
	return errMembersOnKafka
}

// blindly settles a request for which Kafka's group could not be read. Only a group that the daemon knows can go on.
func (l *look) blindly(ctx context.Context, g coordinator.Standing, cause error) error {
	now := l.cfg.Clock.Now()
	if errors.Is(cause, kerr.GroupAuthorizationFailed) {
		cause = proof.MissingACL("READ on the group " + g.Name)
	}
	switch {
	case errors.Is(cause, kerr.UnstableOffsetCommit):
		return fmt.Errorf("a transaction holds offsets of the group on Kafka: %w", cause)
	case !g.Known() || l.needsKafkasOffsets(ctx, g):
		return fmt.Errorf("cannot read the group on Kafka: %w", cause)
	case l.use.Reads(), l.use == coordinator.ToResume:
		return nil
	case l.use.Starts() && errors.Is(l.pace.waitsFor(now, g.Name), errMembersOnKafka):
		return errMembersOnKafka
	case l.use.Joins():
		l.pace.update(now, g.Name, func(p *paced) { p.blind = now })
	}
	l.warnings.Warn("the group goes on at the daemon's offsets: Kafka's group cannot be read", zap.String("group", g.Name), zap.Error(cause))
	l.metrics.blind.Inc()
	if g.Link != nil && !g.Link.Looked {
		return nil
	}
	// A commit on Kafka that a later look finds may be older than this request, and must not undo it.
	next := successor(g.Name, g.Link)
	next.Looked = false
	return l.replicateOne(ctx, next)
}

// needsKafkasOffsets reports whether a request would miss offsets of a known group that only Kafka still has.
func (l *look) needsKafkasOffsets(ctx context.Context, g coordinator.Standing) bool {
	if g.Link != nil && g.Link.Terms.Claim == image.ClaimNone && l.use.Joins() {
		if own, err := l.linked(ctx, g.Name); err != nil || isCopy(own) { // it may have gone on there
			return true
		}
	}
	if g.Link == nil || g.Link.Topics == nil && g.Exists || l.use == coordinator.ToResume || l.use == coordinator.ToDelete || l.use == coordinator.ToCommit && g.Exists {
		return false
	}
	own, err := l.linked(ctx, g.Name)
	return err != nil || isCopy(own) && !own.Exists || len(expiredHere(own, l.covered(own))) > 0
}

// take follows the deletions on Kafka. It stores the offsets that clients have committed there or that have expired only here, and then
// the new baseline. After a crash in between, the next look finds them equal on both sides. A read only returns them.
func (l *look) take(ctx context.Context, g coordinator.Standing, onKafka *Group) error {
	own, err := l.linked(ctx, g.Name)
	switch {
	case err != nil:
		return err
	case own.Link != g.Link && l.unaffected(own, g.Link, onKafka.Offsets):
		return nil
	case own.Link != g.Link: // the offsets may be the mirror's
		return errLinkChanged
	case l.use == coordinator.ToDelete && isCopy(own) && !own.Exists:
		return nil
	}
	gone, err := l.confirmedDeletion(ctx, own, onKafka)
	if err != nil {
		return err
	}
	if gone != nil {
		return cmp.Or(l.lockAndFollowDeletion(ctx, own, gone), errLinkChanged)
	}
	covered := l.covered(own)
	taken := l.restorable(ctx, own, covered, onKafka)
	maps.Copy(taken, toTake(own, l.viewsOf(own), onKafka.Offsets))
	unknown := slices.DeleteFunc(taken.Topics(), func(name string) bool { return slices.Contains(onKafka.lookedUp, name) })
	if err := l.refresh(ctx, unknown); err != nil {
		return err
	}
	topics := l.withIDs(taken)
	if l.use.Reads() {
		if topics != nil {
			l.found[g.Name] = topics
		}
		return nil
	}
	if topics != nil {
		if err := l.store(ctx, own, topics); err != nil {
			return err
		}
		l.metrics.adopted.Inc()
		l.cfg.Logger.Info("the group begins at Kafka's offsets", zap.String("group", g.Name), zap.Int("partitions", len(taken)))
		if l.cfg.Adopted != nil && l.use.Starts() {
			defer l.cfg.Adopted(g.Name)
		}
	}
	if l.use.Starts() {
		l.warnOfKept(own, covered, onKafka.Offsets)
	}
	next := rebasedFor(l.use, own, onKafka.Offsets, topics != nil && (l.use.Starts() || !g.Known()))
	maps.Copy(covered, taken)
	carryOver(own, covered, next)
	next.Terms = termsAfter(own, l.use)
	if topics != nil { // an earlier time would make the records below these offsets look like a restore
		confirm(next, l.cfg.Clock.Now())
	}
	if sameLink(own.Link, next) {
		return nil
	}
	return l.replicateOne(ctx, next)
}

// unaffected reports whether a look that began with an earlier link has nothing to do. The mirror changes the link of a busy group often.
func (l *look) unaffected(own *coordinator.LinkedGroup, earlier *image.Link, onKafka Offsets) bool {
	return upToDate(earlier, onKafka) && own.Link != nil && own.Link.Terms == termsAfter(own, l.use) && len(toRestore(own, l.covered(own), onKafka)) == 0
}

// store commits offsets in an empty group, and keeps the sequence of own.Link current.
func (l *look) store(ctx context.Context, own *coordinator.LinkedGroup, topics []image.OffsetTopic) error {
	adoption := &image.OffsetAdopt{Group: own.Name, CommitTime: l.cfg.Clock.Now().UnixMilli(), Topics: topics}
	if l.use == coordinator.ToDelete && isCopy(own) { // it stays a copy
		adoption.CommitTime = own.Link.Terms.CopiedCommit
	}
	var record image.Record = adoption.Commit()
	if !own.Exists && own.Link == nil {
		record, own.Link = adoption, &image.Link{Group: own.Name, Sequence: 1}
	}
	l.loop.SeeTopics(topics)
	return l.replicateOne(ctx, record)
}

func (b *Bridge) linked(ctx context.Context, group string) (*coordinator.LinkedGroup, error) {
	groups, err := b.loop.Linked(ctx, []string{group})
	if err != nil {
		return nil, err
	}
	return &groups[0], nil
}

func (b *Bridge) replicateOne(ctx context.Context, record image.Record) error {
	if err := b.loop.Replicate(ctx, []image.Record{record})[0]; err != nil {
		return fmt.Errorf("%w: %w", errLinkChanged, err)
	}
	return nil
}

func (b *Bridge) viewsOf(own *coordinator.LinkedGroup) (views []*view.View) {
	for _, t := range own.Offsets {
		if v := b.cfg.Directory.Views().WithID(t.ID); v != nil {
			views = append(views, v)
		}
	}
	return views
}

// postpone reports a request that the client has to repeat, and returns err.
func (l *look) postpone(group string, err error) error {
	now := l.cfg.Clock.Now()
	switch {
	case errors.Is(err, errLinkChanged), errors.Is(err, coordinator.ErrNotLeading):
		return err
	case errors.Is(err, coordinator.ErrOnKafka):
		l.pace.update(now, group, func(p *paced) { *p = paced{} })
		return err
	case l.use.Starts():
		l.pace.update(now, group, func(p *paced) { p.refused, p.refusal = now, err })
	}
	l.metrics.postponed.Inc()
	l.warnings.Warn("a group waits for Kafka's offsets", zap.String("group", group), zap.Error(err))
	return err
}
