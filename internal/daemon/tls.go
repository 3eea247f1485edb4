package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/auth/principal"
	"github.com/coordinatord/coordinatord/internal/gateway"
)

// ClientTLS configures TLS for client connections.
type ClientTLS struct {
	Cert       string // --tls-cert, PEM with the chain; empty: clients are not encrypted
	Key        string // --tls-key, PEM
	Mode       string // --tls-mode: required, or optional for plaintext on the same ports
	MinVersion string // --tls-min-version: 1.2 or 1.3
	ClientAuth string // --tls-client-auth: none, requested or required
	ClientCA   string // --tls-client-ca, PEM: the CA of the clients' certificates

	ClientPrincipal string // --tls-client-principal: login, or certificate for clients that do not log in
	MappingRules    string // --tls-principal-mapping-rules, in Kafka's syntax; with certificate
	KeyPairs        string // --kafka-tls-client-pairs, a directory; empty: certificate uses delegation tokens

	Insecure bool // --clients-insecure: off loopback with less than Kafka demands of the daemon
}

// The values of --tls-mode, --tls-min-version and --tls-client-auth.
var (
	tlsModes    = map[string]bool{"required": false, "optional": true}
	tlsVersions = map[string]uint16{"1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}
	clientAuths = map[string]tls.ClientAuthType{
		"none": tls.NoClientCert, "requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert,
	}
)

func (t *ClientTLS) validate() error {
	if _, ok := tlsModes[t.Mode]; !ok {
		return bad(fmt.Sprintf("%q is not a mode; it is required or optional", t.Mode), "tls-mode")
	}
	if _, ok := tlsVersions[t.MinVersion]; !ok {
		return bad(fmt.Sprintf("%q is not a version; it is 1.2 or 1.3", t.MinVersion), "tls-min-version")
	}
	if _, ok := clientAuths[t.ClientAuth]; !ok {
		return bad(fmt.Sprintf("%q is not known; it is none, requested or required", t.ClientAuth), "tls-client-auth")
	}
	switch {
	case t.Cert == "" && t.Key != "", t.Cert != "" && t.Key == "":
		return bad("TLS for clients needs a certificate and its key", "tls-cert", "tls-key")
	case t.Cert == "" && (t.Mode != "required" || t.ClientAuth != "none" || t.ClientCA != ""):
		return bad("TLS for clients is off without a certificate", "tls-cert")
	case t.ClientAuth != "none" && t.ClientCA == "":
		return bad("the CA of the clients' certificates is required", "tls-client-ca")
	case t.ClientAuth == "none" && t.ClientCA != "":
		return bad("client certificates are not requested: set it to requested or required", "tls-client-auth")
	}
	return t.validatePrincipal()
}

// The values of --tls-client-principal.
const (
	principalLogin       = "login"
	principalCertificate = "certificate"
)

func (t *ClientTLS) validatePrincipal() error {
	switch {
	case t.ClientPrincipal != principalLogin && t.ClientPrincipal != principalCertificate:
		return bad(fmt.Sprintf("%q is not known; it is login or certificate", t.ClientPrincipal), "tls-client-principal")
	case t.ClientPrincipal == principalLogin && t.MappingRules != principal.Default:
		return bad("the mapping rules apply only to certificates: set it to certificate", "tls-client-principal")
	case t.ClientPrincipal == principalLogin:
		return nil
	case t.ClientAuth != "required":
		return bad("a client without a certificate would have no principal: set it to required", "tls-client-auth")
	case t.Mode != "required":
		return bad("a client without TLS would have no principal: set it to required", "tls-mode")
	}
	if _, err := principal.Parse(t.MappingRules); err != nil {
		return bad(err.Error(), "tls-principal-mapping-rules")
	}
	return nil
}

// principal returns the function that maps a client's certificate to its Kafka principal; nil: clients authenticate by SASL.
func (t *ClientTLS) principal() *func(*x509.Certificate) (string, error) {
	if t.ClientPrincipal != principalCertificate {
		return nil
	}
	rules, err := principal.Parse(t.MappingRules)
	if err != nil {
		panic(fmt.Sprintf("the mapping rules were validated, but: %v", err))
	}
	return new(func(c *x509.Certificate) (string, error) { return rules.User(c.RawSubject) })
}

// open reads the files. Both are read again when they change.
func (t *ClientTLS) open(log *zap.Logger) (gateway.TLS, error) {
	if t.Cert == "" {
		return gateway.TLS{}, nil
	}
	pair, err := openPair(log, "tls", t.Cert, t.Key)
	if err != nil {
		return gateway.TLS{}, err
	}
	config := &tls.Config{
		MinVersion: tlsVersions[t.MinVersion], ClientAuth: clientAuths[t.ClientAuth],
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Certificate(), nil },
	}
	if t.ClientCA != "" {
		from, err := certs.NewAuthorities(t.ClientCA, logReload(log, t.ClientCA))
		if err != nil {
			return gateway.TLS{}, fmt.Errorf("--tls-client-ca: %w", err)
		}
		shared := config.Clone()
		config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			c := shared.Clone()
			c.ClientCAs = from.Pool()
			return c, nil
		}
	}
	return gateway.TLS{Config: config, Optional: tlsModes[t.Mode]}, nil
}

// openPair reads the files of the flags --SETTINGS-cert and --SETTINGS-key, and warns if other users can read the key.
func openPair(log *zap.Logger, settings, cert, key string) (*certs.Pair, error) {
	pair, err := certs.NewPair(cert, key, logReload(log, cert))
	if err != nil {
		return nil, fmt.Errorf("--%[1]s-cert, --%[1]s-key: %[2]w", settings, err)
	}
	WarnExposed(log, settings+"-key", key)
	return pair, nil
}

// logReload returns a callback that logs the outcome of reloading a file.
func logReload(log *zap.Logger, file string) func(error) {
	return func(err error) {
		switch {
		case errors.Is(err, certs.ErrUnused):
			log.Warn("a block of a PEM file is not used", zap.Error(err))
		case err != nil:
			log.Warn("cannot reload a changed file; its previous contents stay in use", zap.String("file", file), zap.Error(err))
		default:
			log.Info("reloaded a changed file", zap.String("file", file))
		}
	}
}

// registerExpiries adds the expiry time of each of the daemon's certificates, for alerts.
func (c *Config) registerExpiries(reg prometheus.Registerer) {
	registered := make(map[string]bool) // one file may serve several ports
	for _, f := range []struct{ cert, key string }{
		{c.TLS.Cert, c.TLS.Key}, {c.Security.TLSCert, c.Security.TLSKey}, {c.PeerTLS.Cert, c.PeerTLS.Key}, {c.HTTPAccess.Cert, c.HTTPAccess.Key},
	} {
		if f.cert == "" || registered[f.cert] {
			continue
		}
		pair, err := certs.NewPair(f.cert, f.key, nil)
		if err != nil {
			continue // reported when its listener is opened
		}
		registered[f.cert] = true
		reg.MustRegister(expiryGauge(f.cert, func() float64 { return float64(pair.Expires().Unix()) }))
	}
}

func expiryGauge(file string, unixSeconds func() float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "coordinatord_tls_certificate_expiry_timestamp_seconds", Help: "When a certificate expires, in Unix time.", ConstLabels: prometheus.Labels{"file": file},
	}, unixSeconds)
}
