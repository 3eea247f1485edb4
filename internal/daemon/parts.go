package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/ops/report"
	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/wire"
)

const shard = 0 // of the one Raft group that there is

// openStore starts the loop and opens the log that feeds it.
func (p *process) openStore(ctx context.Context, registry *registry, clusterID string) error {
	groups := *p.cfg.groupBeside(nil) // until the brokers' settings are known
	groups.Assign = assignment.KeyRange
	groups.IsView = func(topic string) bool { return p.directory.Views().Named(topic) != nil }
	groups.TopicOfView = func(name string) string {
		if v := p.directory.Views().Named(name); v != nil {
			return v.Topic
		}
		return ""
	}
	groups.ClusterVersion = p.ClusterVersion
	groups.Lanes.Enabled = true
	groups.Lanes.Inspects = true
	groups.Lanes.Fenced = true
	groups.Lanes.RateUse = p.rates.Use
	groups.Lanes.SharedRates = p.rates.Shared
	groups.Lanes.Groups = p.laneGroups.match
	groups.Streams.Layout = p.views.Layout
	bridge, err := p.homes.Open(registry)
	if err != nil {
		return err
	}
	advancer := p.views.NewAdvancer()
	loop := coordinator.New(coordinator.Config{
		Group:   groups,
		Adopter: bridge,
		Admit:   p.homes.Driver().Admit,
		Topics:  resolver.Source{Directory: p.directory},
		Offsets: resolver.Source{Directory: p.directory, Watch: p.watch},
		Lanes:   p.lanes,

		Inspector: p.lanes,
		Prover:    p.fence,
		Logger:    p.log.Named("groups"),
		Metrics:   coordinator.NewMetrics(registry),
		Owner:     func(group string) (int32, bool) { return p.directory.Table().Coordinator(group) },
		Fatal:     p.die,

		Advancer:           advancer,
		Transactions:       p.txns,
		TransactionVersion: p.transactionVersion,
		GroupConfig:        p.directory.GroupConfig,
		StreamsConfig:      p.directory.StreamsConfig,
	})
	p.cursors.Add(advancer.Round, coordinator.AdvanceRounds)
	p.homes.Attach(loop, bridge)
	p.scaling.Attach(loop, registry)
	p.loop.Store(loop)
	settingsFollower{p}.load()
	registry.MustRegister(report.ParksLeftGauge(loop))
	peers := make([]raftstore.Peer, len(p.cfg.Cluster))
	for i, peer := range p.cfg.Cluster {
		peers[i] = raftstore.Peer{ID: peer.ID, Addr: peer.Addr}
	}
	name := strconv.Itoa(shard)
	cfg := raftstore.Config{
		NodeID:            p.cfg.NodeID,
		Shard:             shard,
		Dir:               p.cfg.DataDir,
		ClusterID:         clusterID,
		Peers:             peers,
		Fatal:             p.die,
		SnapshotInterval:  p.cfg.Raft.SnapshotInterval,
		SnapshotThreshold: p.cfg.Raft.SnapshotThreshold,
		TrailingLogs:      p.trailingLogs(),
		WriteBehind:       p.cfg.Raft.WriteBehind,
		Observer:          newLogMetrics(registry, name),
		Logger:            p.log.Named("store"),
	}
	p.openRelay(registry)
	p.clusterStore(ctx, &cfg)
	store, err := raftstore.Open(cfg, p.nodes.Handler(p.views.Handler(handler{loop, p.relay.Load(), p.lead})))
	if err != nil {
		return raftstore.Sentence(err)
	}
	p.store.Store(store)
	registerStatus(registry, name, store.Status)
	p.registerRole(registry, store)
	loop.Attach(store)
	p.nodes.Start(store)
	p.views.Start(store)
	if p.cfg.clustered() {
		p.admin.Open(store)
		p.relay.Load().server.MembersChanged()
	}
	return nil
}

func (p *process) lead(leads bool) {
	p.leads.Store(leads)
	p.homes.Driver().Lead(leads)
	if leads {
		p.once.Do(func() { close(p.led) })
	}
}

// die exits the process at once, after a failed disk write or an undecodable log entry. All acknowledged data is on disk. Continuing,
// or a graceful shutdown, which also writes, could only do damage.
func (p *process) die(err error) {
	p.log.Error("fatal error; exiting", zap.Error(raftstore.Sentence(err)))
	_ = p.log.Sync()
	os.Exit(1)
}

func (p *process) startServer(ctx context.Context, registry *registry) error {
	clients, err := p.cfg.TLS.open(p.log.Named("gateway"))
	if err != nil {
		return err
	}
	pairs, err := p.cfg.openKeyPairs(p.log.Named("gateway"))
	if err != nil {
		return err
	}
	if pairs != nil {
		registry.MustRegister(keyPairsExpiry(p.cfg.TLS.KeyPairs, pairs))
	}
	var doubter gateway.LaneDoubter
	if p.cfg.clustered() {
		p.lanes.StartDoubting(p.ctx, &p.workers)
		doubter = p.lanes
	}
	server, err := gateway.NewServer(gateway.Config{
		Listen: p.cfg.Listen,
		Ports:  p.cfg.ports(),
		SASL:   strings.HasPrefix(p.cfg.Security.Protocol, "SASL_"),
		TLS:    clients,

		Network:   p.cfg.Network,
		Proxies:   &p.cfg.LoadBalancer.Proxies,
		Principal: p.cfg.TLS.principal(),
		KeyPairs:  pairs,
		HostACLs:  p.hostACLs,

		Rights: gateway.Rights{Mode: p.cfg.GroupAuthorization, Cache: p.cfg.AuthorizationCache},
		Wire: wire.Config{
			FineCommits:     true,
			Budget:          openBudget(&p.cfg, registry, p.log.Named("gateway")),
			MaxRequestBytes: p.cfg.SocketRequestMaxBytes,
			IdleTimeout:     p.cfg.ConnectionsMaxIdle,
			LeaderHints:     p.cfg.LeaderHints,
		},
		Cache:        p.cache,
		Readers:      &p.fetches.Notes,
		Truncations:  p.truncations,
		Fence:        p.fence,
		Rates:        p.rates,
		Views:        p.views.Registry,
		Scaling:      p.scaling,
		Lanes:        p.loop.Load(),
		LaneDoubt:    doubter,
		UnpacedLanes: !p.cfg.LanePacing,
		ScaleAdmin:   p.scaling,
		LaneSwitch:   p.lanes,
		Transactions: p.newGate(),
		Homes:        p.homes,
		Limiter:      connlimit.New(p.cfg.Connections, registry, p.log.Named("gateway")),
		Metrics:      newGatewayMetrics(registry),
	}, p.gatewayDirectory, p.opener(), p.log.Named("gateway"))
	if err != nil {
		return err
	}
	if err := server.Bind(); err != nil {
		return portError("listen, --broker-ports", err)
	}
	p.loadACLs(server)
	p.server.Store(server)
	registerFetches(registry, server)
	p.views.RegisterMetrics(registry)
	if err := p.announce(ctx); err != nil {
		return err
	}
	return server.Start()
}

// portError describes a failed bind, with the flag that chose the port.
func portError(key string, err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Addr != nil && errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("the port of %s (--%s) is taken, by another process or by another listener of this daemon", op.Addr, key)
	}
	return fmt.Errorf("--%s: %w", key, err)
}
