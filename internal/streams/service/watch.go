package service

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const (
	scaleWatchEvery   = 2 * time.Second
	scaleWatchTimeout = 10 * time.Second
	witnessRetry      = 250 * time.Millisecond // until Kafka first lists its topics
	lostLogEvery      = time.Minute
)

// WatchWitnesses looks for applications whose scaling the replica lacks. A replica goes back only while its daemon is down, and a
// scaling passes it by only if its node was removed from the cluster. So a daemon with a leader stops looking once none is lost.
func (svc *Service) WatchWitnesses(ctx context.Context) {
	for svc.fence.witnessed.Load() == nil && !svc.ReadWitnesses(ctx) {
		if !await.Sleep(ctx, witnessRetry) {
			return
		}
	}
	var loggedAt time.Time
	mentioned := map[string]bool{}
	for await.Sleep(ctx, scaleWatchEvery) {
		if len(*svc.fence.witnessed.Load()) == 0 && !svc.cfg.Directory.Table().Isolated() {
			continue
		}
		caughtUp, _ := svc.node.CaughtUp()
		if !svc.ReadWitnesses(ctx) || !caughtUp || time.Since(loggedAt) < lostLogEvery {
			continue
		}
		loggedAt = time.Now()
		for _, w := range *svc.fence.witnessed.Load() {
			fields := []zap.Field{zap.String("application", w.Name), zap.Int32("factor", w.Factor), zap.String("witness", fence.Witness(w.Name, w.Factor))}
			switch {
			case svc.node.Loop().Stores(w.Name):
				svc.cfg.Logger.Error("the daemons have lost the scaling of an application, as after a restore of an older backup; it is stopped, "+
					"because its state does not fit its tasks and offsets: see docs/guides/cluster.md#scaled-applications-after-a-restore", fields...)
			case !mentioned[w.Name]:
				mentioned[w.Name] = true
				svc.cfg.Logger.Warn("another installation has scaled an application, or these daemons have lost the scaling of an application with its group; "+
					"it gets no tasks here: see docs/guides/cluster.md#scaled-applications-after-a-restore", fields...)
			}
		}
	}
}

// ReadWitnesses reports whether Kafka has listed its topics.
func (svc *Service) ReadWitnesses(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(scaleWatchTimeout))
	defer cancel()
	topics, err := svc.cfg.Directory.AllTopics(ctx)
	if err != nil {
		svc.cfg.Logger.Debug("cannot list Kafka's topics to find scaled applications", zap.Error(err))
		return false
	}
	lost, before := fence.Witnessed(topics), svc.Knowledge().Witnessed
	read := false // stays so while the daemon stops
	svc.node.Loop().ReadImage(func(st *image.State) {
		read = true
		lost = slices.DeleteFunc(lost, func(w *scale.App) bool { return !fence.Lost(st.App(w.Name), w.Factor) })
		for _, w := range lost {
			w.SparesDefaults = true
			w.ClientIDs = clientIDsOf(st.Group(w.Name))
			if known := before.Named(w.Name); known != nil { // its members expire
				w.ClientIDs = known.ClientIDs
			}
		}
	})
	if read {
		svc.fence.witnessed.Store(&lost)
	}
	return read
}

// clientIDsOf returns the client.id of each member of a group, which may be nil. They stand in for the scope of a lost record.
func clientIDsOf(group *image.Group) (ids []string) {
	if group == nil {
		return nil
	}
	for i := range group.Members {
		if _, base := scale.RoleOf(group.Members[i].Client.ID); base != "" {
			ids = append(ids, base)
		}
	}
	return ids
}

// watchInputs keeps the metadata of scaled inputs fresh, by which the gateway stops them.
func (svc *Service) watchInputs(ctx context.Context) {
	for await.Sleep(ctx, scaleWatchEvery) {
		views := svc.Knowledge().Views()
		var topics []string
		for i := range views {
			topics = append(topics, views[i].Topic)
		}
		if topics != nil {
			ctx, cancel := context.WithTimeout(ctx, scaleWatchTimeout)
			_ = svc.cfg.Directory.RefreshTopics(ctx, topics, nil) // the next round tries again
			cancel()
		}
	}
}
