package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/raftstore"
)

// sealTimeout bounds the wait for a daemon to store the record of an application.
const sealTimeout = 4 * time.Second

// scaleAdmin implements gateway.ScaleAdmin on any node.
type scaleAdmin struct{ p *process }

// ScaleStatus implements gateway.ScaleAdmin.
func (s scaleAdmin) ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error) {
	if !s.p.cfg.clustered() {
		return scaler(s).ScaleStatus(ctx, q)
	}
	if err := s.p.allKnowScale(); err != nil && !s.p.loop.Load().HasApp(q.Name) { // an older leader could not name the nodes
		return scale.Status{}, err
	}
	return s.p.admin.ScaleStatus(ctx, q)
}

// ChangeScale implements gateway.ScaleAdmin.
func (s scaleAdmin) ChangeScale(ctx context.Context, c *scale.Change, user string) error {
	if !s.p.cfg.clustered() {
		return scaler(s).ChangeScale(ctx, c, user)
	}
	return s.p.admin.ChangeScale(ctx, c, user)
}

func (p *process) allKnowScale() error {
	if outdated := p.membersWithout(featureScale); outdated != nil {
		return scale.Refusef("every daemon must know streams scale: upgrade or remove %s first", strings.Join(outdated, " and "))
	}
	return nil
}

// scaler implements admin.Scaler and scaling.Cluster, once the log is open.
type scaler struct{ p *process }

// ScaleStatus implements admin.Scaler.
func (s scaler) ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error) {
	status, err := s.p.loop.Load().ScaleStatus(ctx, q)
	return status, asNotLeader(err)
}

// ChangeScale implements admin.Scaler.
func (s scaler) ChangeScale(ctx context.Context, c *scale.Change, user string) error {
	return asNotLeader(s.p.scaling.Change(ctx, c, user))
}

// asNotLeader turns the loop's loss of leadership into the error after which a request goes to the next leader.
func asNotLeader(err error) error {
	if errors.Is(err, coordinator.ErrNotLeading) || errors.Is(err, coordinator.ErrClosed) {
		return raftstore.ErrNotLeader
	}
	return err
}

// SealScale implements admin.Scaler.
func (s scaler) SealScale(ctx context.Context, name string, sequence uint64) error {
	for sequence > 0 {
		apps, replaced := s.p.loop.Load().Apps()
		if app := apps.Named(name); app != nil && app.Sequence >= sequence {
			return s.p.sealScaling(ctx, name)
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Leads implements scaling.Cluster.
func (s scaler) Leads() bool { return s.p.leads.Load() }

// TopicGone implements scaling.Cluster.
func (s scaler) TopicGone(ctx context.Context, id [16]byte) (bool, error) {
	return s.p.directory.TopicGone(ctx, id)
}

// Outdated implements scaling.Cluster.
func (s scaler) Outdated() []string { return s.p.membersWithout(featurePositions) }

// InternalTopics implements scaling.Cluster.
func (s scaler) InternalTopics(ctx context.Context, status *scale.Status) ([]string, error) {
	app, known := status.App.Name, status.Internal
	ctx, cancel := context.WithTimeout(ctx, s.p.directory.Patience(scaleWatchTimeout))
	defer cancel()
	topics, err := s.p.directory.AllTopics(ctx)
	if err != nil || known != nil {
		return slices.DeleteFunc(topics, func(topic string) bool { return !slices.Contains(known, topic) }), err
	}
	s.p.loop.Load().ReadImage(func(st *image.State) {
		topics = slices.DeleteFunc(topics, func(topic string) bool { return !st.OwnsInternalTopic(app, topic) })
	})
	if err := s.p.directory.RefreshTopics(ctx, topics, nil); err != nil {
		return nil, err
	}
	topics = slices.DeleteFunc(topics, func(topic string) bool {
		_, partitions, ok := s.p.directory.LookupName(topic)
		return ok && !status.MayUse(topic, partitions)
	})
	if len(topics) > 0 {
		return topics, nil
	}
	hidden, err := s.p.directory.Hidden(ctx, app+"-any-changelog")
	if hidden {
		return nil, fmt.Errorf("the daemon's user needs DESCRIBE on the topics with the prefix %s-", app)
	}
	return nil, err
}

// Acknowledge implements scaling.Cluster. Unlike a survey, it also asks the daemons that are known to be down.
func (s scaler) Acknowledge(ctx context.Context, app string, sequence uint64) error {
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	if !s.p.cfg.clustered() {
		return s.SealScale(ctx, app, sequence)
	}
	_, members := s.p.membership()
	failures := make([]string, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		seal := s.SealScale
		if m.ID != s.p.cfg.NodeID {
			seal = s.p.clientOf(m.ID).SealScale
		}
		requests.Go(func() {
			if err := seal(ctx, app, sequence); err != nil {
				failures[i] = fmt.Sprintf("node %d is down or behind (%s)", m.ID, strings.ReplaceAll(err.Error(), "\n", "; "))
			}
		})
	}
	requests.Wait()
	if failed := slices.DeleteFunc(failures, func(text string) bool { return text == "" }); len(failed) > 0 {
		return errors.New(strings.Join(failed, ", and "))
	}
	return nil
}

// TaskStarts implements admin.Scaler.
func (s scaler) TaskStarts(q scale.Query) scale.Starts {
	if server := s.p.server.Load(); server != nil {
		return server.TaskStarts(q.Name, q.OffsetsOf)
	}
	return nil
}

// Starts implements scaling.Cluster.
func (s scaler) Starts(ctx context.Context, q scale.Query) (scale.Starts, error) {
	all := s.TaskStarts(q)
	if all == nil || !s.p.cfg.clustered() {
		return all, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	_, members := s.p.membership()
	for _, m := range members {
		if m.ID == s.p.cfg.NodeID {
			continue
		}
		starts, err := s.p.clientOf(m.ID).TaskStarts(ctx, q)
		if starts == nil {
			return nil, err
		}
		for task, offset := range starts {
			all.Lower(task, offset)
		}
	}
	return all, nil
}

// Claim implements scaling.Cluster.
func (s scaler) Claim(ctx context.Context, group string, check bool) error {
	p, loop := s.p, s.p.loop.Load()
	if err := p.allKnowScale(); err != nil {
		return err
	}
	onKafka := scale.Refusef("the group's home is Kafka: stop all instances, and start them with the daemon in bootstrap.servers")
	switch phase := loop.Home(group).Phase; {
	case phase.AtKafka(), !loop.Stores(group), p.migration.mirror.OnBothSides(group):
		return onKafka
	case phase != home.None && phase != home.Unguarded:
		return scale.Refusef("the group is being handed over from Kafka: try again in a minute")
	case check || !p.adopts():
		return nil
	}
	_, err := p.migration.mirror.Look(ctx, []string{group}, coordinator.ToJoin)
	if errors.Is(err, coordinator.ErrOnKafka) {
		return onKafka
	}
	return err
}
