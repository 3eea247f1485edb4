package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
)

// PeerTLS configures encryption and authentication of the connections between daemons.
type PeerTLS struct {
	Cert     string   // --peer-tls-cert, PEM
	Key      string   // --peer-tls-key, PEM
	CA       string   // --peer-tls-ca, PEM: peers must present a certificate of this CA
	Names    []string // --peer-tls-names: certificate names that are accepted besides the members' names
	Insecure bool     // --peer-insecure: off loopback without TLS
}

// Set reports whether TLS is configured.
func (t *PeerTLS) Set() bool { return t.Cert != "" || t.Key != "" || t.CA != "" }

func (t *PeerTLS) validate() error {
	for _, f := range []struct{ key, val string }{{"peer-tls-cert", t.Cert}, {"peer-tls-key", t.Key}, {"peer-tls-ca", t.CA}} {
		if t.Set() && f.val == "" {
			return bad("TLS between daemons needs a certificate, its key and the CA", f.key)
		}
	}
	switch {
	case t.Set() && t.Insecure:
		return bad("the peer port is either encrypted or insecure, not both", "peer-insecure", "peer-tls-cert")
	case !t.Set() && len(t.Names) > 0:
		return bad("the names are matched against certificates, but TLS between daemons is off", "peer-tls-names", "peer-tls-cert")
	}
	return nil
}

// open reads the files, which are read again when they change; nil without TLS.
func (t *PeerTLS) open(log *zap.Logger) (func() *tls.Config, error) {
	if !t.Set() {
		return nil, nil
	}
	from, err := certs.NewAuthorities(t.CA, logReload(log, t.CA))
	if err != nil {
		return nil, fmt.Errorf("--peer-tls-ca: %w", err)
	}
	pair, err := openPair(log, "peer-tls", t.Cert, t.Key)
	if err != nil {
		return nil, err
	}
	return func() *tls.Config { return peerConfig(from.Pool(), pair.Certificate()) }, nil
}

func peerConfig(authorities *x509.CertPool, own *tls.Certificate) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authorities, ClientCAs: authorities, Certificates: []tls.Certificate{*own}}
}

// ClientConfig is the configuration of an operator's command, whose key may have any file mode; nil without TLS.
func (t *PeerTLS) ClientConfig() (*tls.Config, error) {
	if err := t.validate(); err != nil || !t.Set() {
		return nil, err
	}
	from, err := certs.NewAuthorities(t.CA, nil)
	if err != nil {
		return nil, fmt.Errorf("--peer-tls-ca: %w", err)
	}
	own, _, err := certs.ReadPair(t.Cert, t.Key)
	if err != nil {
		return nil, fmt.Errorf("--peer-tls-cert, --peer-tls-key: %w", err)
	}
	return peerConfig(from.Pool(), own), nil
}

// knownPeers returns the hosts of the members and the other accepted names. all means that the members are known.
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
	if joinAddrs := p.joinAddrs.Load(); joinAddrs != nil { // of a cluster that this node is about to join
		for _, addr := range *joinAddrs {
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
