package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Check dials every address that a running daemon with this configuration depends on, and returns its findings as sentences. client,
// which may be nil, is presented to ports that request a certificate.
func Check(ctx context.Context, cfg Config, client *tls.Certificate, log *zap.Logger) []gateway.Finding {
	findings := cfg.startFindings()
	security, err := cfg.Security.open(log)
	if err != nil {
		return append(findings, gateway.Finding{Text: err.Error() + "."})
	}
	pairs, err := cfg.openKeyPairs(log)
	if err != nil {
		return append(findings, gateway.Finding{Text: err.Error() + "."})
	}
	findings = append(findings, gateway.Check(ctx, gateway.DirectoryConfig{
		Seeds:       cfg.KafkaBrokers,
		Ports:       cfg.ports(),
		LeaderHints: cfg.LeaderHints,
		Security:    security,
		Encrypted:   cfg.TLS.Cert != "",
		Tokens:      cfg.TLS.ClientPrincipal == principalCertificate && pairs == nil,
		KeyPairs:    pairs,

		CheckCertificate:  client,
		ServerCertificate: cfg.TLS.mutualTLSCertificate(),
	}, cfg.advertisedAddress(cfg.Listen), log)...)
	return append(findings, checkPeers(ctx, &cfg)...)
}

// startFindings says whether serve accepts these settings. It needs no running daemon, so it also holds before an upgrade.
func (c *Config) startFindings() (findings []gateway.Finding) {
	for _, refusal := range c.startRefusals() {
		findings = append(findings, gateway.Finding{Text: fmt.Sprintf("The daemon will not start: %v.", refusal)})
	}
	if findings != nil {
		return findings
	}
	reach := "which other machines can reach"
	if loopback(c.Listen) {
		reach = "which only its own machine or container can reach"
	}
	return []gateway.Finding{{OK: true, Text: fmt.Sprintf("The daemon accepts these settings, and listens for clients on %s, %s.", c.Listen, reach)}}
}

// mutualTLSCertificate returns the daemon's certificate in DER if clients must present one too, and nil otherwise.
func (t *ClientTLS) mutualTLSCertificate() []byte {
	if clientAuths[t.ClientAuth] != tls.RequireAndVerifyClientCert {
		return nil
	}
	leaf, err := certs.ReadLeaf(t.Cert)
	if err != nil {
		return nil // check may run on a machine without the file, and then requests a client certificate
	}
	return leaf.Raw
}

// peerTimeout bounds a request to another daemon.
const peerTimeout = 5 * time.Second

// checkPeers dials the peer port of every node of --cluster, including this one, and names those that are too old for this release.
func checkPeers(ctx context.Context, cfg *Config) []gateway.Finding {
	if len(cfg.Cluster) == 0 {
		return nil
	}
	encrypted, err := cfg.PeerTLS.ClientConfig()
	if err != nil {
		return []gateway.Finding{{Text: err.Error()}}
	}
	findings := make([]gateway.Finding, len(cfg.Cluster))
	var wg sync.WaitGroup
	for i, p := range cfg.Cluster {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, peerTimeout)
			defer cancel()
			dialer := &peer.Dialer{TLS: encrypted}
			c, err := dialer.Dial(ctx, peer.Admin, p.Addr, p.ID)
			if err != nil {
				findings[i] = gateway.Finding{Text: fmt.Sprintf("node %d at %s: %v", p.ID, p.Addr, err)}
				return
			}
			_ = c.Close()
			if report, err := (&admin.Client{Dial: dialer, Addr: p.Addr, ID: p.ID}).Node(ctx); err == nil {
				if refusal := admin.TooOld(&report.Node, cfg.Release); refusal != nil {
					findings[i] = gateway.Finding{Text: refusal.Error()}
					return
				}
			}
			findings[i] = gateway.Finding{OK: true, Text: fmt.Sprintf("node %d responds at %s", p.ID, p.Addr)}
		})
	}
	wg.Wait()
	return findings
}

// CheckViews warns if Kafka creates topics automatically. It leaves an invalid configuration and an unreachable Kafka to [Check].
func CheckViews(ctx context.Context, cfg Config) []gateway.Finding {
	security, err := cfg.Security.open(zap.NewNop())
	if err != nil {
		return nil
	}
	directory, err := kafka.NewDirectory(kafka.DirectoryConfig{Seeds: cfg.KafkaBrokers, Ports: kafka.Ports(cfg.ports()), Security: kafka.Security(security)}, zap.NewNop())
	if err != nil {
		return nil
	}
	defer directory.Close()
	if !kafka.AutoCreatesTopics(ctx, directory.Client()) {
		return nil
	}
	return []gateway.Finding{{Text: kafka.AutoCreateWarning + " Without views this does not matter."}}
}
