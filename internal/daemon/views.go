package daemon

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
	views "github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// newViews creates this node's replica of the registry of views. Its log is attached later.
func (p *process) newViews() *views.Registry {
	cfg := views.Config{NodeID: p.cfg.NodeID, Publish: func(im *view.Image) { p.directory.SetViews(im) }, Fatal: p.die, Logger: p.log.Named("views")}
	cfg.Unread = func(v *view.View, propose func() error) error {
		reader, err := p.loop.Load().WhileUnread(v.Name, v.ID, propose)
		if errors.Is(err, coordinator.ErrStaged) {
			return fmt.Errorf("%w: group %s has offsets in a transaction that has not ended: let it end first", view.ErrRead, reader)
		}
		if reader != "" {
			return fmt.Errorf("%w: stop the members of group %s first", view.ErrRead, reader)
		}
		return err
	}
	if p.cfg.clustered() {
		cfg.Pass = func(ctx context.Context, c views.Change) error { return p.admin.ChangeViews(ctx, c) }
		cfg.Behind = func() []string { return p.membersWithout(featureViews) }
		cfg.BehindGrowth = func() []string { return p.membersWithout(featureViewGrowth) }
		cfg.Has = func(ctx context.Context, m raftstore.Member) (uint64, error) {
			report, err := p.clientOf(m.ID).Node(ctx)
			return report.Views, err
		}
	}
	return views.New(cfg)
}

// viewStates returns the views as this daemon knows them; false while it is starting.
func (p *process) viewStates() ([]httpapi.View, bool) {
	directory := p.sharedDirectory.Load()
	if directory == nil || p.store.Load() == nil {
		return nil, false
	}
	im := p.views.Image()
	out := make([]httpapi.View, len(im.Views))
	for i := range im.Views {
		v := &im.Views[i]
		out[i] = httpapi.View{
			View: v.Name, ID: view.IDText(v.ID), Topic: v.Topic, Factor: v.Factor, Partitions: v.Size(), Serves: true,
			TopicPartitions: v.RealPartitions(), Layout: v.Layout(), Grown: v.Growths != nil, FailOnDataLoss: v.FailOnDataLoss, Listed: v.Listed,
		}
		if err := directory.ViewState(v); err != nil {
			out[i].Serves, out[i].Problem = false, err.Error()
		} else {
			out[i].Warnings = p.viewWarnings(directory, v)
		}
	}
	return out, true
}
