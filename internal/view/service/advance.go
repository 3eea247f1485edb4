package service

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/starts"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// NewAdvancer returns the advancer of the offsets of views. It is used only once the daemon has its loop.
func (svc *Service) NewAdvancer() *coordinator.Advancer {
	svc.advancer = &coordinator.Advancer{
		Views:          svc.cfg.Directory.Views,
		Read:           func(read func(*image.State)) { svc.node.Loop().ReadImage(read) },
		Ready:          svc.node.Leads,
		Propose:        func(records []*image.OffsetRest) { svc.node.Loop().Advance(records) },
		ReadsCommitted: svc.cfg.Fetches.ReadsCommitted,
		MayCompact:     svc.cfg.Source.MayCompact,
		LeaderEpoch: func(log fetch.Log) int32 {
			_, epoch := svc.cfg.Source.Leader(log)
			return epoch
		},
		Apps: func() scale.Apps {
			apps, _ := svc.node.Loop().Apps()
			return apps
		},
		Now:             time.Now,
		LookUp:          svc.cfg.Cursors.LookUp,
		Starts:          &starts.Book{Inquire: svc.inquire, Now: time.Now},
		ProposeStarts:   func(records []*image.ViewStarts) { svc.node.Loop().StoreStarts(records) },
		SeparateOffsets: svc.cfg.SeparateOffsets,
		StartUnknown: func(group, view string) {
			svc.cfg.Logger.Warn("virtual partitions without an offset begin at the log start", zap.String("group", group), zap.String("view", view),
				zap.String("reason", "their real partition has a commit, and the daemon does not know where the group began"))
		},
	}
	return svc.advancer
}

// GroupInLog is [coordinator.Advancer.GroupInLog], by the commits that this daemon has applied.
func (svc *Service) GroupInLog(d *cache.Deletion) bool {
	return svc.advancer.GroupInLog(coordinator.ViewFetch{
		ClientID: d.Client.ID, View: d.Topic, Partition: d.Partition, Offset: d.Offset, LogStart: d.LogStart,
	})
}

// inquire is the Inquire of a [starts.Book].
func (svc *Service) inquire(ctx context.Context, in *readers.Inquiry) (replies []*readers.Reply, all bool) {
	replies = svc.cfg.Fetches.Inquire(ctx, in)
	_, daemons := svc.node.Membership()
	return replies, !svc.node.Clustered() || len(replies) >= len(daemons)
}
