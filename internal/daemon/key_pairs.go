package daemon

import (
	"crypto/x509"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/auth/keypairs"
)

const keyPairsFlag = "kafka-tls-client-pairs"

// validatePrincipals refuses settings under which a client would not reach Kafka under its own principal.
func (c *Config) validatePrincipals() error {
	s, byCertificate := &c.Security, c.TLS.ClientPrincipal == principalCertificate
	if c.TLS.KeyPairs != "" {
		switch {
		case s.Protocol != "SSL":
			return bad("Kafka takes the principal from a certificate only with the protocol SSL", keyPairsFlag, "kafka-security-protocol")
		case !byCertificate:
			return bad("a client's certificate selects its key pair: set the principal to certificate", keyPairsFlag, "tls-client-principal")
		case s.TLSCert == "":
			return bad("the daemon needs a certificate for its own connections", "kafka-tls-cert")
		}
		return nil
	}
	switch {
	case s.Protocol == "SSL" && s.TLSCert != "":
		return bad("Kafka identifies SSL clients by their certificate, so every client would have the daemon's principal: set --"+keyPairsFlag+
			" to the clients' own key pairs, or use SASL_SSL", "kafka-tls-cert", "kafka-security-protocol")
	case byCertificate && (s.Protocol == "PLAINTEXT" || s.Protocol == "SSL"):
		return bad("the daemon logs clients in at Kafka, and the protocol "+s.Protocol+" has no login: use SASL_PLAINTEXT or SASL_SSL, or SSL with --"+
			keyPairsFlag, "tls-client-principal", "kafka-security-protocol")
	}
	return nil
}

// openKeyPairs reads the clients' key pairs; nil if none are configured.
func (c *Config) openKeyPairs(log *zap.Logger) (*keypairs.Directory, error) {
	if c.TLS.KeyPairs == "" {
		return nil, nil
	}
	own, err := certs.NewPair(c.Security.TLSCert, c.Security.TLSKey, nil)
	if err != nil {
		return nil, fmt.Errorf("--kafka-tls-cert, --kafka-tls-key: %w", err)
	}
	userOf := *c.TLS.principal()
	pairs, err := keypairs.Open(keypairs.Config{Path: c.TLS.KeyPairs, Now: time.Now, Log: log, Reserved: func(cert *x509.Certificate) bool {
		daemon, _ := userOf(own.Certificate().Leaf) // empty after an error, unlike any user
		user, err := userOf(cert)
		return err == nil && user == daemon
	}})
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", keyPairsFlag, err)
	}
	return pairs, nil
}

// keyPairsExpiry is one series for a whole directory, however many users it has.
func keyPairsExpiry(path string, pairs *keypairs.Directory) prometheus.Collector {
	return expiryGauge(path, func() float64 {
		if first := pairs.Expires(); !first.IsZero() {
			return float64(first.Unix())
		}
		return math.Inf(1)
	})
}
