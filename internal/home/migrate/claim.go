package migrate

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

// termsOf returns the present terms of a group. Its link may not have noted a member or a commit yet.
func termsOf(own *coordinator.LinkedGroup) (t image.LinkTerms) {
	if own.Link != nil {
		t = own.Link.Terms
	}
	switch {
	case own.HasMembers || t.Claim == image.ClaimUnstated:
		t.Claim, t.CopiedCommit = image.ClaimFull, 0
	case t.Claim == image.ClaimNone && own.LastCommit > t.CopiedCommit:
		t.Claim, t.CopiedCommit = image.ClaimCommits, 0
	}
	return t
}

// termsAfter returns the terms of a group that goes on to serve a request.
func termsAfter(own *coordinator.LinkedGroup, use coordinator.Use) image.LinkTerms {
	t := termsOf(own)
	switch {
	case use.Joins():
		t.Claim, t.CopiedCommit = image.ClaimFull, 0
	case use == coordinator.ToCommit && t.Claim == image.ClaimNone:
		t.Claim, t.CopiedCommit = image.ClaimCommits, 0
	}
	return t
}

// isCopy reports whether the daemon's group is, or was until its deletion or expiry, only a copy of Kafka's.
func isCopy(own *coordinator.LinkedGroup) bool { return termsOf(own).Claim == image.ClaimNone }

// deletesAtKafka reports whether a deletion under a link, which may be nil, is to be mirrored.
func deletesAtKafka(l *image.Link) bool {
	return l == nil || l.Terms.Claim.DeletesAtKafka()
}

// EndClaim makes an empty group a copy of Kafka's, until a member joins it.
func (b *Bridge) EndClaim(ctx context.Context, group string) (err error) {
	if !b.cfg.Adopts() && !b.cfg.Mirrors() {
		return nil
	}
	for range lookAttempts {
		if err = b.endClaimOnce(ctx, group); !errors.Is(err, errLinkChanged) {
			break
		}
	}
	b.pace.update(b.cfg.Clock.Now(), group, func(p *paced) { *p = paced{touched: p.touched} }) // the next use changes the claim again
	return err
}

func (b *Bridge) endClaimOnce(ctx context.Context, group string) error {
	own, err := b.linked(ctx, group)
	if err != nil || own.HasMembers || !own.Exists && own.Link == nil || isCopy(own) {
		return err
	}
	next := successor(group, own.Link)
	next.Deleted = false
	carryOver(own, b.covered(own), next)
	next.Terms.Claim, next.Terms.CopiedCommit = image.ClaimNone, own.LastCommit
	next.Terms.Confirmed = 0
	return b.replicateOne(ctx, next)
}

// EndClaim asks the daemon for [Bridge.NoteCopy]. The request is a commit by a member that no group has. So it needs the rights of a
// commit in topic, which must exist, and changes nothing at Kafka.
func (c Client) EndClaim(ctx context.Context, group, topic string, id image.TopicID) error {
	sender := guardmember.Identity{MemberID: coordinator.CopierMemberID, Generation: math.MaxInt32}
	err := c.CommitAs(ctx, group, sender, Offsets{{Topic: topic}: {LeaderEpoch: -1, TopicID: id}})
	if err == nil || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return fmt.Errorf("cannot mark the daemon's group as a copy, so its deletion could reach Kafka: %w", err)
}
