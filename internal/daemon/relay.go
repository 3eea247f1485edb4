package daemon

import (
	"bytes"
	"context"
	"errors"
	"net/http"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/cluster/relay"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// relays are the sending and the receiving side of the relay, which forwards group requests to the leader. A single node has neither.
type relays struct {
	router *relay.Router
	server *relay.Server
}

// openRelay creates both sides before the store can make this node the leader.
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
			NodeID: p.cfg.NodeID, Coordinator: p.loop.Load(), Members: p.members, Dial: port.Dial, Query: p.serveForwardedHTTP(), Logger: log,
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
		return nil // openStore calls MembersChanged once the store is open
	}
	var members []relay.Member
	for _, m := range store.Members() {
		members = append(members, relay.Member{ID: m.ID, Addrs: store.Addresses(m.ID)})
	}
	return members
}

// lead notifies both sides that this node is the leader. The loop has been notified already.
func (r *relays) lead(term uint64) {
	if r != nil {
		r.router.Lead(term)
		r.server.Lead(term)
	}
}

// resign notifies both sides that this node is no longer the leader. The loop is notified afterwards.
func (r *relays) resign() {
	if r != nil {
		r.router.Resign()
		r.server.Resign()
	}
}

// opener returns the source of the group request handler for each client connection.
func (p *process) opener() gateway.Opener {
	if relays := p.relay.Load(); relays != nil {
		return relays.router.Open
	}
	return gateway.Always(local{p.loop.Load()})
}

// unpark fails the requests that wait for other members: they could wait for minutes, and the daemon is stopping.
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

// errAlone is the error of forwardHTTP on a single node.
var errAlone = errors.New("the cluster has no other node")

// forwardHTTP has the leader serve an HTTP request.
func (p *process) forwardHTTP(ctx context.Context, target string) (status int, body []byte, err error) {
	if relays := p.relay.Load(); relays != nil {
		return relays.router.Query(ctx, target)
	}
	return 0, nil, errAlone
}

// serveForwardedHTTP returns the handler of HTTP requests that other nodes have forwarded. It does not forward them again, which could
// form a loop.
func (p *process) serveForwardedHTTP() func(ctx context.Context, target string) (status int, body []byte) {
	handler := httpapi.Handler(p.reporter, httpapi.Options{}, p.log.Named("http"))
	return func(ctx context.Context, target string) (int, []byte) {
		a := &responseBuffer{header: make(http.Header), status: http.StatusOK}
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
		if err != nil {
			return http.StatusBadRequest, []byte("{\"error\":\"cannot parse the path\"}\n")
		}
		handler.ServeHTTP(a, r)
		return a.status, a.body.Bytes()
	}
}

// responseBuffer is an http.ResponseWriter that collects the response in memory.
type responseBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (a *responseBuffer) Header() http.Header         { return a.header }
func (a *responseBuffer) WriteHeader(status int)      { a.status = status }
func (a *responseBuffer) Write(b []byte) (int, error) { return a.body.Write(b) }
