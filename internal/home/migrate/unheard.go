package migrate

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Kafka Streams stops without leaving, so its group keeps its members for a session. Meanwhile it may be reset or started at Kafka.

const (
	// heartbeatWait is how long a patrol waits for a request of a member: some of the usual heartbeat intervals.
	heartbeatWait = 10 * time.Second
	heartbeatPoll = 50 * time.Millisecond
)

var errRanOnKafka = errors.New("the group has newer commits on Kafka, and takes them once its former members have expired")

// wasWritten reports whether Kafka has had offsets of the mirror. Otherwise a client there may have begun at the log end. l may be nil.
func wasWritten(l *image.Link) bool {
	return l != nil && slices.ContainsFunc(l.Topics, func(t image.LinkedTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p image.LinkedPartition) bool { return p.Sent >= 0 && p.Seen >= 0 })
	})
}

// commitsCount reports whether a group may take commits that Kafka has accepted before its stopped members expired.
func (b *Bridge) commitsCount(g coordinator.Standing) bool {
	return wasWritten(g.Link) || hasBaseline(g.Link) && b.loop.HasApp(g.Name)
}

// mayHaveMoved reports whether a client has begun to use Kafka's group, at the mirrored offsets of a group with members.
func (b *Bridge) mayHaveMoved(g coordinator.Standing, onKafka *Group) bool {
	if onKafka.Guarded || !b.commitsCount(g) || b.OnBothSides(g.Name) {
		return false
	}
	return onKafka.HasMembers || len(partitionsOf(g.Link).unexplained(onKafka.Offsets)) > 0
}

// awaitHeartbeats waits until a member of each group has sent a request, for at most heartbeatWait.
func (b *Bridge) awaitHeartbeats(ctx context.Context, groups []string) {
	for range heartbeatWait / heartbeatPoll {
		if !slices.ContainsFunc(groups, b.loop.Unheard) || !await.Sleep(ctx, heartbeatPoll) {
			return
		}
	}
}

// mayHaveStopped reports whether a group with members could have commits on Kafka that count. After a refused join, one request
// of a member ends that.
func (l *look) mayHaveStopped(g coordinator.Standing) bool {
	if l.loop.Unheard(g.Name) {
		return true
	}
	runs := l.OnBothSides(g.Name) || errors.Is(l.WaitsFor(g.Name), errRanOnKafka)
	return !runs && l.commitsCount(g) && !l.inDoubt(g)
}

// besideUnheard settles a join of a group whose members may be gone. If it has gone on or was reset at Kafka, the newcomer waits until they
// have expired or sent a request: only an empty group takes Kafka's offsets.
func (l *look) besideUnheard(ctx context.Context, g coordinator.Standing) error {
	if !hasBaseline(g.Link) {
		return nil
	}
	marked := l.loop.Unheard(g.Name) // marking it again could undo a heartbeat during the read
	onKafka := l.read(ctx, []coordinator.Standing{g})[g.Name]
	l.Bridge.hideVisitors(g, onKafka, l.requestedTopics(g.Name), true)
	own, err := l.linked(ctx, g.Name)
	if err != nil || onKafka.Guarded {
		return err
	}
	foreign := partitionsOf(g.Link).unexplained(partitionsOf(own.Link).unexplained(onKafka.Offsets)) // the mirror may have written meanwhile
	if stored := ownOffsets(own); isAhead(foreign, stored) || isAhead(stored, foreign) {
		if !marked {
			l.loop.MarkUnheard(g.Name)
		}
		return errRanOnKafka
	}
	return nil
}
