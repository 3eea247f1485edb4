package migrate

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home/proof"
)

// takes reports whether a request would bring a group to the daemon, and so needs its proof. A stored group stays where it is. The
// exception is a mere copy of Kafka's group, if Kafka has had all of its offsets and could run it.
func (l *look) takes(ctx context.Context, g coordinator.Standing) bool {
	switch {
	case l.use == coordinator.ToDelete: // the daemon deletes its own copy
		return !g.Known()
	case !g.Exists:
		return true
	case !l.use.Starts() || g.Link == nil || deletesAtKafka(g.Link):
		return false
	}
	own, err := l.linked(ctx, g.Name)
	return err == nil && isCopy(own) && !own.HasParks && l.viewsOf(own) == nil && len(unmirrored(own, nil, nil)) == 0
}

// right is what the look's proof asks for. A read takes nothing, but must not miss the offsets of a topic that Kafka hides.
func (l *look) right() Right {
	if l.use.Reads() {
		return MayDescribe
	}
	return l.cfg.Right()
}

// readAndProve returns Kafka's groups. It makes Kafka the home of those that the daemon must not take, and then returns
// [coordinator.ErrOnKafka].
func (l *look) readAndProve(ctx context.Context, groups []coordinator.Standing) (map[string]*Group, error) {
	taken := slices.DeleteFunc(slices.Clone(groups), func(g coordinator.Standing) bool { return !l.takes(ctx, g) })
	missing := make(map[string]proof.MissingACL)
	onKafka := l.patiently(ctx, groups, func(ctx context.Context) map[string]*Group {
		var running sync.WaitGroup
		defer running.Wait()
		p := l.newProver()
		if len(taken) == 1 { // the request's topics need no round trip of their own; judge repeats a failure
			running.Go(func() { _ = p.judgeTopics(ctx, proof.TopicsOf(l.request, taken[0].Name), l.right()) })
		}
		onKafka := l.readNow(ctx, groups, len(taken) > 0 && !l.use.Reads())
		for _, g := range taken {
			theirs := onKafka[g.Name]
			if l.use.Reads() { // only the topics that it names count
				theirs = &Group{Err: theirs.Err}
			}
			err := p.judge(ctx, g.Name, theirs, proof.TopicsOf(l.request, g.Name), l.right())
			if acl, denied := errors.AsType[proof.MissingACL](err); denied {
				missing[g.Name] = acl
			} else if err != nil {
				onKafka[g.Name].Err = err
			}
		}
		return onKafka
	})
	return onKafka, l.leaveOnKafka(missing)
}

// leaveOnKafka stores the homes side by side, so that they share a sync, and a request for many groups is repeated only once.
func (l *look) leaveOnKafka(missing map[string]proof.MissingACL) error {
	if len(missing) == 0 {
		return nil
	}
	var storing sync.WaitGroup
	for group, acl := range missing {
		storing.Go(func() { l.cfg.Unproved(group, acl, proof.TopicsOf(l.request, group)) })
	}
	storing.Wait()
	for group, acl := range missing {
		if !l.cfg.AtKafka(group) { // a hand-over is under way, or this daemon no longer leads
			return l.postpone(group, acl)
		}
		l.pace.update(l.cfg.Clock.Now(), group, func(p *paced) { *p = paced{} })
	}
	return coordinator.ErrOnKafka
}
