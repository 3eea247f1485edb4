package daemon

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// HTTPAccess configures authentication and TLS for the HTTP API.
type HTTPAccess struct {
	TokenFile string // --http-token-file; empty: no authentication
	Cert      string // --http-tls-cert, PEM with the chain; empty: not encrypted
	Key       string // --http-tls-key, PEM

	LagTokenFile string // --http-lag-token-file; empty: lag needs the main token
	KeySearch    bool   // --http-key-search
	Insecure     bool   // --http-insecure: off loopback without a token
}

func (c *Config) validateHTTP() error {
	a := &c.HTTPAccess
	switch {
	case (a.Cert == "") != (a.Key == ""):
		return bad("a certificate and its key belong together", "http-tls-cert", "http-tls-key")
	case c.HTTP == "" && a.TokenFile != "":
		return bad("the token is for --http, which is off", "http-token-file", "http")
	case a.LagTokenFile != "" && a.TokenFile == "":
		return bad("a token for lag needs a main token, without which HTTP is open to all", "http-lag-token-file", "http-token-file")
	case c.HTTP == "" && a.Cert != "":
		return bad("the certificate is for --http, which is off", "http-tls-cert", "http")
	}
	return nil
}

// open reads the files, which are read again when they change.
func (a *HTTPAccess) open(log *zap.Logger) (opts httpapi.Options, err error) {
	opts.NoKeySearch = !a.KeySearch
	opts.Token, err = openToken(log, "http-token-file", a.TokenFile)
	if err != nil {
		return opts, err
	}
	opts.LagToken, err = openToken(log, "http-lag-token-file", a.LagTokenFile)
	if err != nil {
		return opts, err
	}
	if opts.LagToken != nil && opts.LagToken() == opts.Token() {
		return opts, bad("the tokens must differ, or the one for lag opens everything", "http-lag-token-file", "http-token-file")
	}
	if a.Cert != "" {
		pair, err := openPair(log, "http-tls", a.Cert, a.Key)
		if err != nil {
			return opts, err
		}
		opts.TLS = &tls.Config{
			MinVersion:     tls.VersionTLS12,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Certificate(), nil },
		}
	}
	return opts, nil
}

// openToken returns nil for an empty path.
func openToken(log *zap.Logger, setting, path string) (func() string, error) {
	if path == "" {
		return nil, nil
	}
	secret, err := openSecret(log, setting, path)
	if err != nil {
		return nil, err
	}
	if strings.ContainsFunc(secret.Value(), func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, fmt.Errorf("--%s: %s has a space or a character that is not allowed in an HTTP header", setting, path)
	}
	return secret.Value, nil
}

func (p *process) startHTTP(ctx context.Context, registry *registry) error {
	if p.cfg.HTTP == "" {
		return nil
	}
	log := p.log.Named("http")
	opts, err := p.cfg.HTTPAccess.open(log)
	if err != nil {
		return err
	}
	if !loopback(p.cfg.HTTP) && opts.TLS == nil && !p.cfg.HTTPAccess.Insecure {
		log.Warn("THE TOKEN FOR HTTP TRAVELS IN CLEAR TEXT: set --http-tls-cert and --http-tls-key", zap.String("http", p.cfg.HTTP))
	}
	ln, err := cmp.Or[gateway.Network](p.cfg.Network, &net.ListenConfig{}).Listen(ctx, "tcp", p.cfg.HTTP)
	if err != nil {
		return portError("http", err)
	}
	p.httpAddr.Store(new(ln.Addr().String()))
	opts.Metrics, opts.Pprof = p.reporter.MetricsHandler(registry), p.cfg.Pprof
	opts.Forward, opts.Addresses = p.forwardHTTP, p.addresses
	opts.Proxies = p.cfg.LoadBalancer.Proxies
	opts.MaxConnections = connlimit.HTTPWithin(connlimit.OpenFiles())
	p.http = httpapi.Serve(ln, p.reporter, opts, log)
	p.log.Info("serving HTTP", zap.Stringer("address", ln.Addr()), zap.Bool("tls", opts.TLS != nil), zap.Bool("token", opts.Token != nil))
	return nil
}

// openSecret reads the secret file of a setting, which is reloaded when it changes, and warns if other users can read it.
func openSecret(log *zap.Logger, setting, path string) (*certs.Secret, error) {
	secret, err := certs.NewSecret(path, logReload(log, path))
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", setting, err)
	}
	WarnExposed(log, setting, path)
	return secret, nil
}

// WarnExposed logs a warning if other users can read or write a file with a secret.
func WarnExposed(log *zap.Logger, setting, path string) {
	if writable, readable := certs.Exposed(path); writable || readable {
		log.Warn("OTHERS CAN READ OR WRITE A FILE WITH A SECRET: chmod 600 it, because the secret lets its holder impersonate this daemon or its operator",
			zap.String("file", path), zap.String("setting", setting))
	}
}
