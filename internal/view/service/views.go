package service

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// newRegistry creates this node's replica of the registry of views. Its log is attached later.
func (svc *Service) newRegistry() *registry.Registry {
	cfg := registry.Config{NodeID: svc.node.ID(), Publish: func(im *view.Image) { svc.cfg.Directory.SetViews(im) }, Fatal: svc.cfg.Fatal, Logger: svc.cfg.Logger.Named("views")}
	cfg.Unread = func(v *view.View, propose func() error) error {
		reader, err := svc.node.Loop().WhileUnread(v.Name, v.ID, propose)
		if errors.Is(err, coordinator.ErrStaged) {
			return fmt.Errorf("%w: group %s has offsets in a transaction that has not ended: let it end first", view.ErrRead, reader)
		}
		if reader != "" {
			return fmt.Errorf("%w: stop the members of group %s first", view.ErrRead, reader)
		}
		return err
	}
	if svc.node.Clustered() {
		cfg.Pass = svc.changeAtLeader
		cfg.Has = func(ctx context.Context, m raftstore.Member) (uint64, error) {
			report, err := svc.node.ClientOf(m.ID).Node(ctx)
			return report.Views, err
		}
	}
	return registry.New(cfg)
}

// viewStates returns the views as this daemon knows them.
func (svc *Service) viewStates() []httpapi.View {
	directory := svc.cfg.Directory
	im := svc.Registry.Image()
	out := make([]httpapi.View, len(im.Views))
	for i := range im.Views {
		v := &im.Views[i]
		out[i] = httpapi.View{
			View: v.Name, ID: view.IDText(v.ID), Topic: v.Topic, Factor: v.Factor, Partitions: v.Size(), Serves: true,
			TopicPartitions: v.RealPartitions(), Layout: v.Layout(), Grown: v.Growths != nil, Listed: v.Listed,
		}
		if err := directory.ViewState(v); err != nil {
			out[i].Serves, out[i].Problem = false, err.Error()
		} else {
			out[i].Warnings = svc.viewWarnings(directory, v)
		}
	}
	return out
}

// allViews returns the named views and those of scaled applications. Their names and ids may repeat.
func (svc *Service) allViews() *view.Image {
	return &view.Image{Views: append(svc.cfg.ScaledViews(), svc.Registry.Image().Views...)}
}

// Layout returns the layout of a view, and "" for any other topic.
func (svc *Service) Layout(topic string) string {
	if v := svc.cfg.Directory.Views().Named(topic); v != nil {
		return v.Layout()
	}
	return ""
}
