package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/daemon/setting"
	"github.com/coordinatord/coordinatord/raftstore"
)

// GroupSettings returns the group settings that a daemon announces, sorted by key.
func (c *Config) GroupSettings() (s []nodes.Setting) {
	for _, row := range setting.Group(&c.Group) {
		if row.Announced() {
			s = append(s, nodes.Setting{Key: row.Key, Value: row.Value.String()})
		}
	}
	sortSettings(s)
	return s
}

func sortSettings(s []nodes.Setting) {
	slices.SortFunc(s, func(a, b nodes.Setting) int { return cmp.Compare(a.Key, b.Key) })
}

// newNodes creates this node's replica of the registry of daemons. Its log is attached later.
func (p *process) newNodes() *cluster.Registry {
	return cluster.New(cluster.Config{
		Alone:            !p.cfg.clustered(),
		Publish:          p.followNodes,
		Brokers:          func() []int32 { return p.directory.Table().IDs() },
		Racks:            func(im *nodes.Image) nodes.Racks { return brokerRacks(im, p.directory.Table()) },
		Announcement:     p.fetchAnnouncement,
		Fatal:            p.die,
		HeartbeatTimeout: p.cfg.Raft.HeartbeatTimeout,
		ReturnDelay:      p.cfg.AdvertiseReturnDelay,
		Logger:           p.log.Named("nodes"),
	})
}

// followNodes is called with each new image of the nodes.
func (p *process) followNodes(im *nodes.Image) {
	p.advertiser.follow(im)
	p.migration.follow(im)
	p.followPatterns(im)
}

// self is this daemon's announcement.
func (p *process) self() nodes.Node {
	_, port, _ := net.SplitHostPort(p.bootstrap())
	bootstrap, _ := strconv.ParseUint(port, 10, 16)
	ports, settings := p.cfg.ports(), append(p.cfg.GroupSettings(), nodes.VersionSettings(int16(p.ownTxnLevel.Load()))...)
	if ports.Shared {
		settings = append(settings, nodes.Setting{Key: nodes.SharedPorts, Value: "true"})
	}
	settings = append(settings, p.cfg.migrationSettings()...)
	settings = append(settings, p.cfg.patternSettings(LaneGroupsFlag, p.cfg.LaneGroups)...)
	settings = append(settings, p.cfg.patternSettings(CoordinateGroupsFlag, p.cfg.Migration.Groups)...)
	settings = append(settings, p.reach.settings()...)
	settings = append(settings, p.cfg.roleSettings()...)
	settings = append(settings, p.cfg.templateSettings()...)
	sortSettings(settings)
	return nodes.Node{
		ID: p.cfg.NodeID, Run: p.run, Release: p.cfg.Release, Host: p.cfg.AdvertiseHost, Bootstrap: uint16(bootstrap),
		FirstPort: p.cfg.advertisedPort(p.cfg.BrokerPorts.First), LastPort: p.cfg.advertisedPort(p.cfg.BrokerPorts.Last), FirstBroker: ports.FirstID,
		Settings: settings,
	}
}

// fetchAnnouncement fetches a daemon's current announcement.
func (p *process) fetchAnnouncement(ctx context.Context, m raftstore.Member) (nodes.Node, error) {
	if m.ID == p.cfg.NodeID {
		return p.self(), nil
	}
	report, err := p.ClientOf(m.ID).Node(ctx)
	return report.Node, err
}

// announce registers this daemon with the cluster before it serves. Without a leader the daemon serves the requests that need none,
// and is registered later.
func (p *process) announce(ctx context.Context) error {
	if !p.cfg.clustered() {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	err := p.admin.Announce(wait, p.self())
	if errors.Is(err, admin.ErrRefused) {
		return fmt.Errorf("this daemon must not serve: %w", err)
	}
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		p.log.Warn("cannot announce this daemon to the cluster yet", zap.Error(err))
	}
	p.workers.Go(p.keepAnnounced)
	p.watchReachability()
	return nil
}

// Timing of the attempts to announce this daemon.
const (
	announcePause   = time.Second
	announceTimeout = 10 * time.Second
)

// keepAnnounced announces this daemon again whenever the image lacks its announcement.
func (p *process) keepAnnounced() {
	for {
		self := p.self()
		im, changed := p.nodes.Image()
		if im.HasAnnouncement(&self) {
			select {
			case <-changed:
			case <-p.reach.announce:
			case <-p.draining:
				return
			case <-p.ctx.Done():
				return
			}
			continue
		}
		ctx, cancel := context.WithTimeout(p.ctx, announceTimeout)
		err := p.admin.Announce(ctx, self)
		cancel()
		if errors.Is(err, admin.ErrRefused) {
			p.fail(fmt.Errorf("this daemon must not serve: %w", err))
			return
		}
		select {
		case <-time.After(announcePause):
		case <-p.draining:
			return
		case <-p.ctx.Done():
			return
		}
	}
}
