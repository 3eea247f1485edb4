package daemon

import (
	"crypto/tls"
	"fmt"
	"net"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/raftstore"
)

// PeerTLS is how connections between daemons are encrypted, and who may open them.
type PeerTLS struct {
	Cert     string   // --peer-tls-cert, PEM
	Key      string   // --peer-tls-key, PEM
	CA       string   // --peer-tls-ca, PEM: nobody without a certificate of it is listened to
	Names    []string // --peer-tls-names: who may speak to this node, beside the members
	Insecure bool     // --peer-insecure: off loopback without TLS
}

// Set tells whether TLS is asked for.
func (t *PeerTLS) Set() bool { return t.Cert != "" || t.Key != "" || t.CA != "" }

func (t *PeerTLS) validate() error {
	for _, f := range []struct{ key, val string }{{"peer-tls-cert", t.Cert}, {"peer-tls-key", t.Key}, {"peer-tls-ca", t.CA}} {
		if t.Set() && f.val == "" {
			return bad("TLS between daemons takes a certificate, its key and the authority of all of them", f.key)
		}
	}
	switch {
	case t.Set() && t.Insecure:
		return bad("the port for daemons is either encrypted or open to everybody", "peer-insecure", "peer-tls-cert")
	case !t.Set() && len(t.Names) > 0:
		return bad("names are looked for in certificates, and TLS between daemons is off", "peer-tls-names", "peer-tls-cert")
	}
	return nil
}

// open reads the files, which are read again when they change; nil without TLS. lax is that of openPair.
func (t *PeerTLS) open(log *zap.Logger, lax bool) (func() *tls.Config, error) {
	if !t.Set() {
		return nil, nil
	}
	from, err := certs.NewAuthorities(t.CA, renewal(log, t.CA))
	if err != nil {
		return nil, fmt.Errorf("--peer-tls-ca: %w", err)
	}
	pair, err := openPair(log, "peer-tls", t.Cert, t.Key, lax)
	if err != nil {
		return nil, err
	}
	return func() *tls.Config {
		pool := from.Pool()
		return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool, ClientCAs: pool, Certificates: []tls.Certificate{*pair.Certificate()}}
	}, nil
}

// ClientConfig is the configuration of an operator's command; nil without TLS.
func (t *PeerTLS) ClientConfig() (*tls.Config, error) {
	if err := t.validate(); err != nil {
		return nil, err
	}
	open, err := t.open(zap.NewNop(), true)
	if err != nil || open == nil {
		return nil, err
	}
	return open(), nil
}

// exposed tells whether everybody who reaches the port for daemons can change all groups.
func (c *Config) exposed() bool { return c.clustered() && !c.PeerTLS.Set() && !loopback(c.RaftListen) }

// peerNames says whose certificates open this node's port. A directory that was made before names were looked at lets the others in, too,
// until the operator has said which names may.
func (p *process) peerNames() *peer.Names {
	return &peer.Names{Known: p.knownPeers, Lax: len(p.cfg.PeerTLS.Names) == 0 && !raftstore.ClosedPorts(p.cfg.DataDir)}
}

// knownPeers returns the hosts of the members, and the other names that may speak to this node.
func (p *process) knownPeers() (names []string, all bool) {
	names = append(names, p.cfg.PeerTLS.Names...)
	add := func(addr string) {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			names = append(names, host)
		}
	}
	for _, voter := range p.cfg.Cluster {
		add(voter.Addr)
	}
	if p.cfg.Join != "" {
		add(p.cfg.Join)
	}
	if met := p.met.Load(); met != nil { // of a cluster that this node is about to join
		for _, addr := range *met {
			add(addr)
		}
		all = true
	}
	if store := p.store.Load(); store != nil {
		members := store.Members()
		for _, m := range members {
			add(m.Addr)
		}
		all = all || len(members) > 0
	}
	return names, all
}
