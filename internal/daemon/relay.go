package daemon

import (
	"bytes"
	"context"
	"errors"
	"net/http"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/relay"
	"github.com/coordinatord/coordinatord/internal/httpapi"
)

// relays are the two halves by which the daemons of a cluster pass group requests to the one that leads. A single node has
// neither.
type relays struct {
	router *relay.Router
	server *relay.Server
}

// openRelay prepares both before the store can make this node lead.
func (p *process) openRelay(registry *registry) {
	metrics := relay.NewMetrics(registry)
	port := p.peers.Load()
	if port == nil {
		return
	}
	log := p.log.Named("relay")
	relays := &relays{
		router: relay.NewRouter(relay.RouterConfig{
			Coordinator: p.loop.Load(), Timeout: p.cfg.RelayTimeout, Logger: log, Metrics: metrics,
		}),
		server: relay.NewServer(relay.ServerConfig{
			NodeID: p.cfg.NodeID, Coordinator: p.loop.Load(), Members: p.members, Dial: port.Dial, Query: p.view(), Logger: log,
		}),
	}
	port.Handle(peer.Relay, relays.router.Serve)
	p.relay.Store(relays)
	port.Handle(peer.Redirect, p.receiveRedirects)
	p.workers.Go(func() { p.spreadRedirects(port) })
}

// members lists the nodes of the cluster for the leader's links.
func (p *process) members() []relay.Member {
	store := p.store.Load()
	if store == nil {
		return nil // openStore tells when there is one
	}
	var members []relay.Member
	for _, m := range store.Members() {
		members = append(members, relay.Member{ID: m.ID, Addrs: store.Addresses(m.ID)})
	}
	return members
}

// lead tells both halves that this node leads; the loop knows already.
func (r *relays) lead(term uint64) {
	if r != nil {
		r.router.Lead(term)
		r.server.Lead(term)
	}
}

// resign tells both halves that it does not lead any more; the loop hears of it afterwards.
func (r *relays) resign() {
	if r != nil {
		r.router.Resign()
		r.server.Resign()
	}
}

// opener returns what the gateway gives to each connection.
func (p *process) opener() gateway.Opener {
	if relays := p.relay.Load(); relays != nil {
		return relays.router.Open
	}
	return gateway.Always(local{p.loop.Load()})
}

// unpark answers requests that wait for other members: they could wait for minutes, and the daemon is stopping.
func (p *process) unpark() {
	if relays := p.relay.Load(); relays != nil {
		relays.router.Yield()
		return
	}
	p.loop.Load().Resign(0)
}

func (p *process) closeRelay() {
	if relays := p.relay.Load(); relays != nil {
		relays.server.Close()
	}
}

// errAlone is the error of a single node that is asked to look elsewhere.
var errAlone = errors.New("there is no other node")

// elsewhere has the leader answer an HTTP view.
func (p *process) elsewhere(ctx context.Context, target string) (status int, body []byte, err error) {
	if relays := p.relay.Load(); relays != nil {
		return relays.router.Query(ctx, target)
	}
	return 0, nil, errAlone
}

// view answers HTTP views that other nodes were asked for. It does not look elsewhere, or two nodes could ask each other.
func (p *process) view() func(ctx context.Context, target string) (status int, body []byte) {
	handler := httpapi.Handler(p, httpapi.Options{}, p.log.Named("http"))
	return func(ctx context.Context, target string) (int, []byte) {
		a := &answer{header: make(http.Header), status: http.StatusOK}
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
		if err != nil {
			return http.StatusBadRequest, []byte("{\"error\":\"the path cannot be read\"}\n")
		}
		handler.ServeHTTP(a, r)
		return a.status, a.body.Bytes()
	}
}

// answer collects what a handler writes.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *answer) Header() http.Header         { return a.header }
func (a *answer) WriteHeader(status int)      { a.status = status }
func (a *answer) Write(b []byte) (int, error) { return a.body.Write(b) }
