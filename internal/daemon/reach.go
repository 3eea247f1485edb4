package daemon

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	reachPause      = 500 * time.Millisecond // between checks of the probes; a client of a lost broker has that long to get Metadata
	isolationPause  = 250 * time.Millisecond // between checks for a leader
	handOverTimeout = 2 * time.Second
	handOverPause   = 5 * time.Second
	// shareGroupsPause is shorter than the lifetime of a redirect.
	shareGroupsPause = 20 * time.Second
)

// reach is the state by which a daemon of a cluster moves away the clients of brokers that it cannot reach (ADR 30).
type reach struct {
	prober   atomic.Pointer[kafka.Prober] // nil: a single node, or not started yet
	verdict  atomic.Pointer[cluster.Verdict]
	withheld atomic.Pointer[[]nodes.Setting] // part of the announcement
	announce chan struct{}                   // capacity 1: withheld has changed
}

func (r *reach) current() *cluster.Verdict {
	if v := r.verdict.Load(); v != nil {
		return v
	}
	return &cluster.Verdict{}
}

func (r *reach) settings() []nodes.Setting {
	if s := r.withheld.Load(); s != nil {
		return *s
	}
	return nil
}

// responsive returns, by broker id, the latest period in which the broker has responded promptly to every probe.
func (r *reach) responsive() map[int32]nodes.Period {
	prober := r.prober.Load()
	if prober == nil {
		return nil
	}
	periods := map[int32]nodes.Period{}
	for id, c := range prober.Contacts() {
		if c.Err == nil && c.Probes > 0 {
			periods[id] = periodOf(c)
		}
	}
	return periods
}

func periodOf(c kafka.Contact) nodes.Period {
	return nodes.Period{From: time.Since(c.From), To: time.Since(c.To)}
}

// watchReachability starts to detect network partitions between this daemon and Kafka or its peers. The gateway must exist.
func (p *process) watchReachability() {
	prober := kafka.NewProber(p.directory)
	p.reach.prober.Store(prober)
	p.workers.Go(func() { prober.Run(p.ctx) })
	p.workers.Go(p.watchBrokers)
	p.workers.Go(p.watchIsolation)
}

func (p *process) watchBrokers() {
	judge := cluster.Reach{Self: p.cfg.NodeID, ReturnDelay: p.cfg.AdvertiseReturnDelay}
	var handedOverAt time.Time
	for await.Sleep(p.ctx, reachPause) {
		sight := p.sight()
		if len(sight.Silent) > 0 && !sight.Isolated {
			others := p.otherReports()
			// This daemon's periods are taken last: the age of a report then cannot lengthen an overlap after a broker's return.
			sight = p.sight()
			sight.Others = others
		}
		im, _ := p.nodes.Image()
		v := judge.Decide(im, sight, time.Now())
		p.takeVerdict(&v, sight.Brokers)
		if sight.Isolated {
			p.closeLost(v.Lost)
		} else {
			p.closeLost(v.Elsewhere)
		}
		if len(v.Successors) > 0 && p.leads.Load() && time.Since(handedOverAt) > handOverPause {
			p.handOverTo(v.Successors)
			handedOverAt = time.Now()
		}
	}
}

func (p *process) sight() *cluster.Probes {
	table := p.directory.Table()
	s := &cluster.Probes{Brokers: table.IDs(), Silent: map[int32]nodes.Period{}, Failed: map[int32]time.Time{}, Isolated: table.Isolated()}
	for id, c := range p.reach.prober.Load().Contacts() {
		s.Failed[id] = c.Failed
		if c.Err != nil && c.Probes > 1 { // a single probe also fails when this process is paused
			s.Silent[id] = periodOf(c)
		}
	}
	return s
}

// otherReports fetches the reports of the other daemons, and omits those that time out.
func (p *process) otherReports() []nodes.Report {
	ctx, cancel := context.WithTimeout(p.ctx, probeTimeout)
	defer cancel()
	im, _ := p.nodes.Image()
	reports := make([]nodes.Report, len(im.Nodes))
	var wg sync.WaitGroup
	for i := range im.Nodes {
		if n := &im.Nodes[i]; n.ID != p.cfg.NodeID && !n.Gone {
			wg.Go(func() { reports[i], _ = p.ClientOf(n.ID).Node(ctx) })
		}
	}
	wg.Wait()
	return slices.DeleteFunc(reports, func(r nodes.Report) bool { return r.ID == 0 })
}

// takeVerdict passes a verdict on to the gateway, the announcement and the log.
func (p *process) takeVerdict(v *cluster.Verdict, known []int32) {
	before := p.reach.current()
	p.reach.verdict.Store(v)
	if settings := nodes.Unreachable(v.Withheld, known); !slices.Equal(settings, p.reach.settings()) {
		p.reach.withheld.Store(&settings)
		select {
		case p.reach.announce <- struct{}{}:
		default:
		}
	}
	if slices.Equal(v.Lost, before.Lost) {
		return
	}
	p.directory.SetUnreachable(v.Lost)
	p.advertiser.setLostBrokers(v.Lost)
	contacts, table := p.reach.prober.Load().Contacts(), p.directory.Table()
	for _, id := range v.Lost {
		if !slices.Contains(before.Lost, id) {
			p.log.Warn("this daemon is cut off from a broker, and sends its clients to other daemons",
				zap.Int32("broker", id), zap.String("upstream", table.Broker(id).Addr), zap.Error(contacts[id].Err))
		}
	}
	for _, id := range before.Lost {
		if !slices.Contains(v.Lost, id) {
			p.log.Info("this daemon no longer counts as cut off from a broker", zap.Int32("broker", id))
		}
	}
}

// closeLost closes the client connections of the brokers for which another daemon is advertised by now, so that the clients refresh
// their metadata. It must be repeated, because a Java client may reconnect before the Metadata response, and keeps a connection when
// the broker's address changes.
func (p *process) closeLost(brokers []int32) {
	im, _ := p.nodes.Image()
	for _, id := range brokers {
		if n, ok := im.Advertiser(id); ok && n.ID == p.cfg.NodeID && !p.directory.Table().Isolated() {
			continue
		}
		if n := p.server.Load().CloseBroker(id); n > 0 {
			p.log.Debug("closed the client connections of an unreachable broker", zap.Int32("broker", id), zap.Int("connections", n))
		}
	}
}

// handOverTo transfers leadership to the first of the nodes that accepts it. The leader needs every broker: for topics, log end
// offsets and the outcomes of transactions.
func (p *process) handOverTo(successors []uint64) {
	for _, id := range successors {
		ctx, cancel := context.WithTimeout(p.ctx, handOverTimeout)
		err := p.store.Load().Transfer(ctx, id)
		cancel()
		if err == nil {
			p.log.Info("transferred leadership to a daemon that reaches Kafka", zap.Uint64("node", id))
			return
		}
		p.log.Warn("cannot transfer leadership to a daemon that reaches Kafka", zap.Uint64("node", id), zap.Error(err))
	}
}

// cutOffFromKafka is the reason why a daemon that reaches no broker is not ready; empty: there is none.
func (p *process) cutOffFromKafka() string {
	if v := p.reach.current(); v.Unready {
		return fmt.Sprintf("this daemon reaches no broker, while another daemon reaches brokers %v: check the network between this daemon and Kafka", v.Elsewhere)
	}
	return ""
}

// watchIsolation sends group members to other daemons while this one has had no leader for --relay-timeout. An election alone must not
// do that, however short the timeout is.
func (p *process) watchIsolation() {
	const election = 4 // heartbeat timeouts
	timeout := max(p.cfg.RelayTimeout, election*p.cfg.Raft.HeartbeatTimeout)
	var was bool
	var listedAt time.Time
	for await.Sleep(p.ctx, isolationPause) {
		isolated := p.advertiser.isolate(timeout)
		if isolated != was {
			was, listedAt = isolated, time.Time{}
			p.relay.Load().router.Isolate(isolated)
			if isolated {
				p.log.Warn("no leader is known: group requests are refused at once, and other daemons are named as coordinators", zap.Duration("after", timeout))
			}
		}
		if !isolated {
			continue
		}
		p.server.Load().DismissMembers()
		if time.Since(listedAt) > shareGroupsPause {
			listedAt = time.Now()
			p.workers.Go(func() { p.directory.RedirectShareGroups(p.ctx) })
		}
	}
}

func (p *process) registerReachability(reg prometheus.Registerer) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_kafka_brokers_cut_off", Help: "Brokers that another daemon can reach and this one cannot.",
	}, func() float64 {
		return float64(len(p.reach.current().Elsewhere))
	}), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_isolated", Help: "1 while this daemon has no leader and sends clients to other daemons as their coordinators.",
	}, func() float64 {
		if p.directory.Table().Isolated() {
			return 1
		}
		return 0
	}))
}
