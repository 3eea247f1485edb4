package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
	views "github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// featureViews is the key under which a daemon says, among its settings, that it knows records of views. A release that does not
// know the key takes no notice of it, and does not say it.
const featureViews = "feature.views"

// featureRest says the same of records that move offsets on. Only a leader of v0.2.0 asks for it; see featureSummaries.
const featureRest = "feature.offset-rest"

// newViews makes this node's part of the registry of views; its log comes later.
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
		cfg.Behind = func() []string { return p.without(featureViews) }
		cfg.BehindGrowth = func() []string { return p.without(featureViewGrowth) }
		cfg.Has = func(ctx context.Context, m raftstore.Member) (uint64, error) {
			report, err := p.clientOf(m.ID).Node(ctx)
			return report.Views, err
		}
	}
	return views.New(cfg)
}

// without names the members of the cluster that have not said that they know a kind of record: they would stop at the first of it.
func (p *process) without(feature string) (behind []string) {
	im, _ := p.nodes.Image()
	for _, m := range p.store.Load().Members() {
		n, announced := im.Node(m.ID)
		switch {
		case !announced:
			behind = append(behind, fmt.Sprintf("node %d, which has not said what it runs,", m.ID))
		case !slices.ContainsFunc(n.Settings, func(s nodes.Setting) bool { return s.Key == feature }):
			behind = append(behind, fmt.Sprintf("node %d (release %s)", m.ID, n.Release))
		}
	}
	return behind
}

// Views implements httpapi.Source.
func (p *process) Views() ([]httpapi.View, bool) {
	directory := p.shown.Load()
	if directory == nil || p.store.Load() == nil {
		return nil, false
	}
	im := p.views.Image()
	out := make([]httpapi.View, len(im.Views))
	for i := range im.Views {
		v := &im.Views[i]
		out[i] = httpapi.View{
			View: v.Name, ID: view.IDText(v.ID), Topic: v.Topic, Factor: v.Factor, Partitions: v.Size(), Serves: true,
			TopicPartitions: v.RealPartitions(), Layout: v.Layout(), Grown: v.Growths != nil, FailOnDataLoss: v.FailOnDataLoss,
		}
		if err := directory.ViewState(v); err != nil {
			out[i].Serves, out[i].Problem = false, err.Error()
		} else {
			out[i].Warnings = p.viewWarnings(directory, v)
		}
	}
	return out, true
}
