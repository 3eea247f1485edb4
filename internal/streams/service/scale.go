package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// sealTimeout bounds the wait for a daemon to store the record of an application.
const sealTimeout = 4 * time.Second

// seal returns once this node has applied and stored an application's record up to a sequence; at once for 0.
func (svc *Service) seal(ctx context.Context, name string, sequence uint64) error {
	for sequence > 0 {
		apps, replaced := svc.node.Loop().Apps()
		if app := apps.Named(name); app != nil && app.Sequence >= sequence {
			return svc.sealScaling(ctx, name)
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
func (svc *Service) Leads() bool { return svc.node.Leads() }

// StoresReleases implements scaling.Cluster.
func (svc *Service) StoresReleases() bool { return svc.node.ClusterVersion() >= version.V2 }

// TopicGone implements scaling.Cluster.
func (svc *Service) TopicGone(ctx context.Context, id [16]byte) (bool, error) {
	return svc.cfg.Directory.TopicGone(ctx, id)
}

// InternalTopics implements scaling.Cluster.
func (svc *Service) InternalTopics(ctx context.Context, status *scale.Status) ([]string, error) {
	app, known := status.App.Name, status.Internal
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(scaleWatchTimeout))
	defer cancel()
	topics, err := svc.cfg.Directory.AllTopics(ctx)
	if err != nil || known != nil {
		return slices.DeleteFunc(topics, func(topic string) bool { return !slices.Contains(known, topic) }), err
	}
	svc.node.Loop().ReadImage(func(st *image.State) {
		topics = slices.DeleteFunc(topics, func(topic string) bool { return !st.OwnsInternalTopic(app, topic) })
	})
	if err := svc.cfg.Directory.RefreshTopics(ctx, topics, nil); err != nil {
		return nil, err
	}
	topics = slices.DeleteFunc(topics, func(topic string) bool {
		_, partitions, ok := svc.cfg.Directory.LookupName(topic)
		return ok && !status.MayUse(topic, partitions)
	})
	if len(topics) > 0 {
		return topics, nil
	}
	hidden, err := svc.cfg.Directory.Hidden(ctx, app+"-any-changelog")
	if hidden {
		return nil, fmt.Errorf("the daemon's user needs DESCRIBE on the topics with the prefix %s-", app)
	}
	return nil, err
}

// Windowed implements scaling.Cluster.
func (svc *Service) Windowed(ctx context.Context, changelogs []string) []string {
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(scaleWatchTimeout))
	defer cancel()
	all, _ := kadm.NewClient(svc.cfg.Directory.Client()).DescribeTopicConfigs(ctx, changelogs...)
	return slices.DeleteFunc(slices.Clone(changelogs), func(name string) bool {
		found, err := all.On(name, nil)
		return err == nil && found.Err == nil && !slices.ContainsFunc(found.Configs, func(c kadm.Config) bool { return scale.KeepsWindows(c.Key, c.MaybeValue()) })
	})
}

// Acknowledge implements scaling.Cluster. Unlike other queries to peers, it also asks the daemons that are known to be down.
func (svc *Service) Acknowledge(ctx context.Context, app string, sequence uint64) error {
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	if !svc.node.Clustered() {
		return svc.seal(ctx, app, sequence)
	}
	_, members := svc.node.Membership()
	failures := make([]string, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		requests.Go(func() {
			if err := svc.sealAt(ctx, m.ID, app, sequence); err != nil {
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

// ownStarts returns this node's notes of the input [scale.Query.OffsetsOf].
func (svc *Service) ownStarts(q scale.Query) scale.Starts {
	if server, ok := svc.cfg.Gateway(); ok {
		return server.TaskStarts(q.Name, q.OffsetsOf)
	}
	return nil
}

// Starts implements scaling.Cluster.
func (svc *Service) Starts(ctx context.Context, q scale.Query) (scale.Starts, error) {
	all := svc.ownStarts(q)
	if all == nil || !svc.node.Clustered() {
		return all, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sealTimeout)
	defer cancel()
	_, members := svc.node.Membership()
	for _, m := range members {
		if m.ID == svc.node.ID() {
			continue
		}
		r, err := opStarts.At(ctx, svc.node.ClientOf(m.ID), request{&scaleRequest{Query: q}})
		if r.Starts == nil {
			return nil, err
		}
		for task, offset := range r.Starts {
			all.Lower(task, offset)
		}
	}
	return all, nil
}

// How long and how often a claim looks for the end of a return.
const (
	leaveTimeout = 5 * time.Second
	leavePoll    = 50 * time.Millisecond
)

// Claim implements scaling.Cluster.
func (svc *Service) Claim(ctx context.Context, group string, check bool) error {
	loop := svc.node.Loop()
	onKafka := scale.Refusef("the group runs on Kafka: stop all instances, and start them with the daemon in bootstrap.servers")
	for range leaveTimeout / leavePoll { // the guard member of a group that has just stopped is leaving
		if loop.Home(group).Phase != home.Returning || !await.Sleep(ctx, leavePoll) {
			break
		}
	}
	switch phase := loop.Home(group).Phase; {
	case phase.AtKafka(), !loop.Stores(group), svc.cfg.Mirror().OnBothSides(group):
		return onKafka
	case phase == home.Returning:
		return scale.Refusef("the group is being handed over to Kafka: try again in a minute")
	case check || !svc.cfg.Adopts():
		return nil
	}
	_, err := svc.cfg.Mirror().Look(ctx, []string{group}, coordinator.ToJoin, nil)
	if errors.Is(err, coordinator.ErrOnKafka) {
		return onKafka
	}
	return err
}
