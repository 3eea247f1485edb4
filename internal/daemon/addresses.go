package daemon

import (
	"context"
	"encoding/json"
	"net"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func (p *process) addresses() httpapi.Addresses {
	a := httpapi.Addresses{Process: p.run, Bootstrap: p.bootstrap()}
	if bound := p.httpAddr.Load(); bound != nil {
		host, _, _ := net.SplitHostPort(p.cfg.HTTP)
		a.HTTP = withHost(*bound, host)
	}
	if p.cfg.clustered() {
		a.Raft = p.cfg.raftAddress()
	}
	return a
}

func (p *process) addressesForPeers() []byte { return encodeAddresses(p.addresses()) }

// addressesForClients omits the hosts: the client has not authenticated, and must learn nothing about internal networks.
func (p *process) addressesForClients() []byte {
	a := p.addresses()
	a.Bootstrap, a.HTTP, a.Raft = withHost(a.Bootstrap, ""), withHost(a.HTTP, ""), withHost(a.Raft, "")
	return encodeAddresses(a)
}

func encodeAddresses(a httpapi.Addresses) []byte {
	text, _ := json.Marshal(a) // a number and strings always encode
	return text
}

func withHost(addr, host string) string {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// RequestAddresses returns the [httpapi.Addresses], in JSON, of the daemon whose client port is at addr.
func (s *Security) RequestAddresses(ctx context.Context, addr string) ([]byte, error) {
	security, err := s.openForCommand()
	if err != nil {
		return nil, err
	}
	return gateway.AskAddresses(ctx, addr, security)
}
