package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

// standing is the mirror's claim to Kafka's group, from the weakest to the strongest.
type standing uint8

const (
	unguarded   standing = iota // members and other clients' commits stop the mirror
	followed                    // an empty group that is mirrored without --mirror-offsets=true: members stop it; see planChanges
	lapsed                      // the guard member is lost: only present members, and commits since the last look, stop it
	guarded                     // members have no partitions, so only commits that are ahead stop it
	handingOver                 // only those that are also known to be later, as after a restore: Kafka's members are about to start
	overwriting                 // nothing stops it: the group has run while Kafka took it for empty
)

// ErrInUse means that Kafka's group has members and no guard member, or a commit that the mirror must not overwrite.
var ErrInUse = errors.New("the group is in use on Kafka")

// errGuardPending means that Kafka's group has the daemon's own guard member, which is joining, leaving, or not resumed yet.
var errGuardPending = errors.New("the session of the guard member is not established")

// membersChanged reports the error of a write that has met a join or a leave in Kafka's group, usually the guard member's.
func membersChanged(err error) bool {
	causes := []error{errGuardPending, kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch, kerr.RebalanceInProgress}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

func (b *Bridge) guardOf(group string) (guardmember.Identity, bool) {
	if b.cfg.Guard == nil {
		return guardmember.Identity{}, false
	}
	return b.cfg.Guard(group)
}

func (m *Mirror) mirrors(group string) bool {
	if m.loop.HasApp(group) {
		return false
	}
	_, held := m.guardOf(group)
	return m.writing || held || m.cfg.Follows != nil && m.cfg.Follows(group)
}

func (m *Mirror) newJob(g *coordinator.LinkedGroup, final bool) *job {
	sender, held := m.guardOf(g.Name)
	held = held && !m.loop.HasApp(g.Name) // the guard member of a scaled application commits nothing
	if !held {
		sender = guardmember.Identity{Generation: -1}
	}
	j := &job{LinkedGroup: g, writing: held || final || m.mirrors(g.Name), sender: sender}
	j.authority = authorityOf(m.loop.Home(g.Name).Phase, held, termsOf(g).Claim)
	switch {
	case held && final:
		j.standing = handingOver
	case held:
		j.standing = guarded
	case final && j.authority == unknownAuthority:
		j.standing = lapsed
	case !final && !m.writing && !g.HasMembers:
		j.standing = followed
	}
	return j
}

type syncRequest struct {
	group     string
	overwrite bool
	abandoned <-chan struct{} // closed when the caller waits no longer
	done      chan error      // with a buffer
}

// Sync writes a group's present offsets to Kafka, as its guard member if it has one. Any error but [ErrInUse] is worth a retry.
func (m *Mirror) Sync(ctx context.Context, group string) error {
	return m.sync(ctx, syncRequest{group: group})
}

// Overwrite is [Mirror.Sync], but the guard member also replaces other clients' commits.
func (m *Mirror) Overwrite(ctx context.Context, group string) error {
	return m.sync(ctx, syncRequest{group: group, overwrite: true})
}

func (m *Mirror) sync(ctx context.Context, req syncRequest) error {
	req.done = make(chan error, 1)
	req.abandoned = ctx.Done()
	queue := m.syncs
	if m.Urgent(m.client()).direct {
		queue = m.urgentSyncs
	}
	select {
	case queue <- req:
	case <-ctx.Done():
	}
	select {
	case err := <-req.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// serveSyncs serves the given requests and those that wait, as one batch.
func (m *Mirror) serveSyncs(ctx context.Context, requests ...syncRequest) {
	for more := true; more && len(requests) < batchGroups; {
		select {
		case req := <-m.syncs:
			requests = append(requests, req)
		default:
			more = false
		}
	}
	if len(requests) == 0 {
		return
	}
	var names []string
	for _, req := range requests {
		if !slices.Contains(names, req.group) {
			names = append(names, req.group)
		}
	}
	m.locks.beginBatch()
	defer m.locks.endBatch()
	m.syncGroups(ctx, names, requests, false)
}

// serveUrgentSyncs serves each request by itself, beside the batches, until ctx ends.
func (m *Mirror) serveUrgentSyncs(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case req := <-m.urgentSyncs:
			running.Go(func() {
				if m.locks.lock(req.group, req.abandoned) {
					defer m.locks.unlock(req.group)
					m.syncGroups(ctx, []string{req.group}, []syncRequest{req}, true)
				}
			})
		case <-ctx.Done():
			return
		}
	}
}

// syncGroups responds to requests, whose distinct groups are names.
func (m *Mirror) syncGroups(ctx context.Context, names []string, requests []syncRequest, urgent bool) {
	groups, err := m.loop.Linked(ctx, names)
	if err != nil {
		for _, req := range requests {
			req.done <- err
		}
		return
	}
	jobs := m.newJobs(groups, true)
	for _, req := range requests {
		j := jobs[slices.Index(names, req.group)]
		j.urgent = urgent
		if req.overwrite && j.standing == handingOver {
			j.standing = overwriting
		}
	}
	m.batch(ctx, jobs)
	for _, req := range requests {
		req.done <- jobs[slices.Index(names, req.group)].syncError()
	}
}

// deletionWaits reports the error of a deletion in Kafka's group while that has a member, usually the guard member.
func deletionWaits(err error) bool {
	return errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.GroupSubscribedToTopic)
}

func (j *job) syncError() error {
	switch {
	case deletionWaits(j.err):
		return nil // the offsets are written, and the deletion has to wait for the guard member to leave
	case j.err == nil && len(j.want) > 0 && !j.Link.Mirrored:
		return ErrInUse
	}
	return j.err
}

// StableOffsets returns the offsets of Kafka's group, or UNSTABLE_OFFSET_COMMIT while an open transaction holds one. topics are those of
// the members, in which the group may have no offset yet. The mirror's own outdated offsets are left out.
func (b *Bridge) StableOffsets(ctx context.Context, group string, topics []string) ([]image.OffsetTopic, error) {
	client := b.Urgent(b.client())
	if err := offsetWalk(client.eachOffset).stable(ctx, group, topics); err != nil {
		return nil, err
	}
	g := client.readOffsets(ctx, group)
	if g.Err != nil {
		return nil, g.Err
	}
	if err := b.cfg.Directory.RefreshTopics(ctx, g.Offsets.Topics(), nil); err != nil {
		return nil, fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	own, err := b.linked(ctx, group)
	if err != nil {
		return nil, err
	}
	dropOutdated(own, b.covered(own), topics, g.Offsets)
	return b.withIDs(g.Offsets), nil
}

// DropDeleted deletes those offsets of an empty group that Kafka has had, and that are missing from its present ones.
func (b *Bridge) DropDeleted(ctx context.Context, group string, present []image.OffsetTopic) error {
	groups, err := b.loop.Linked(ctx, []string{group})
	if err != nil {
		return err
	}
	onKafka := make(Offsets)
	for _, t := range present {
		for _, p := range t.Partitions {
			onKafka[Partition{t.Name, p.Partition}] = Offset{At: p.Offset}
		}
	}
	gone := partitionsOf(groups[0].Link).deleted(ownOffsets(&groups[0]), onKafka)
	if len(gone) == 0 || groups[0].HasParks { // only these offsets lead to parked records
		return nil
	}
	deletion := &image.OffsetDelete{Group: group, Topics: gone.partitionSets()}
	return b.loop.Replicate(ctx, []image.Record{deletion})[0]
}
