package migrate

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// NoteCopy ends the claim of a group that has just been copied, and adds the copied offsets to its baseline. The daemon's offsets can rise
// without a commit, by retention or a skip, and a later look would then take the export for a reset. It implements [coordinator.Adopter].
func (b *Bridge) NoteCopy(ctx context.Context, group string) (err error) {
	if err = b.EndClaim(ctx, group); err != nil || !b.cfg.Adopts() && !b.cfg.Mirrors() {
		return err
	}
	ctx, cancel := b.cfg.Directory.WithPatience(ctx, kafka.RequestTimeout, phasePatience)
	defer cancel()
	for range lookAttempts {
		if err = b.rebaseOnCopy(ctx, group); !errors.Is(err, errLinkChanged) {
			break
		}
	}
	return err
}

func (b *Bridge) rebaseOnCopy(ctx context.Context, group string) error {
	own, err := b.linked(ctx, group)
	if err != nil || own.HasMembers || !hasBaseline(own.Link) {
		return err
	}
	onKafka := Client{b.cfg.Directory.ClientFor(kafka.ForGroups)}.Read(ctx, group)[group]
	switch {
	case errors.Is(onKafka.Err, kerr.GroupAuthorizationFailed): // no look can take its offsets either
		return nil
	case onKafka.Err != nil:
		return onKafka.Err
	}
	if next := withCopied(own, b.covered(own), onKafka.Offsets); !sameLink(own.Link, next) {
		return b.replicateOne(ctx, next)
	}
	return nil
}

// withCopied returns the group's next link, whose baseline has the offsets that are equal on both sides. Any other remains a client's
// commit, unless it stands for a view: the export raises those to the log start, and they advance by themselves while it runs.
func withCopied(own *coordinator.LinkedGroup, covered, onKafka Offsets) *image.Link {
	stored, linked, next := ownOffsets(own), partitionsOf(own.Link), successor(own.Name, own.Link)
	for p, o := range linked.unexplained(onKafka) {
		if mine, ok := covered[p]; !ok || mine.At != o.At && stored.has(p) {
			continue
		}
		l := image.LinkedPartition{Seen: o.At, Sent: -1}
		if next.Mirrored {
			l.Sent = o.At
		}
		linked[p] = l
	}
	next.Topics = linked.link(own.Name).Topics
	return next
}
