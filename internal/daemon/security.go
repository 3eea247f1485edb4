package daemon

import (
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/gateway"
)

// encrypted reports whether connections to Kafka use TLS.
func (s *Security) encrypted() bool { return strings.HasSuffix(s.Protocol, "SSL") }

// open reads the files, which are reloaded when they change.
func (s *Security) open(log *zap.Logger) (gateway.Security, error) {
	out := gateway.Security{
		Protocol:   s.Protocol,
		Mechanism:  s.Mechanism,
		Username:   s.Username,
		Password:   s.Password,
		Token:      s.OAuthToken,
		TokenFile:  s.OAuthTokenFile,
		Extensions: s.OAuthExtensions,
	}
	if s.PasswordFile != "" {
		password, err := openSecret(log, "kafka-sasl-password-file", s.PasswordFile)
		if err != nil {
			return out, err
		}
		out.PasswordFrom = new(password.Value)
	}
	if s.OAuthTokenFile != "" { // it need not exist yet: the gateway reads it at every login
		WarnExposed(log, "kafka-sasl-oauth-token-file", s.OAuthTokenFile)
	}
	if !s.encrypted() {
		return out, nil
	}
	var pair *certs.Pair
	var from *certs.Authorities
	var err error
	if s.TLSCert != "" {
		if pair, err = openPair(log, "kafka-tls", s.TLSCert, s.TLSKey); err != nil {
			return out, err
		}
	}
	if s.TLSCA != "" {
		if from, err = certs.NewAuthorities(s.TLSCA, logReload(log, s.TLSCA)); err != nil {
			return out, fmt.Errorf("--kafka-tls-ca: %w", err)
		}
	}
	name := s.TLSServerName
	out.TLS = new(func() *tls.Config {
		c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: name}
		if from != nil {
			c.RootCAs = from.Pool()
		}
		if pair != nil {
			c.Certificates = []tls.Certificate{*pair.Certificate()}
		}
		return c
	})
	return out, nil
}

// openForCommand is open for an operator's command, whose password file may have any mode.
func (s *Security) openForCommand() (gateway.Security, error) {
	read := *s
	if s.PasswordFile != "" {
		password, err := certs.ReadSecret(s.PasswordFile)
		if err != nil {
			return gateway.Security{}, fmt.Errorf("--kafka-sasl-password-file: %w", err)
		}
		read.Password, read.PasswordFile = password, ""
	}
	return read.open(zap.NewNop())
}

// ClientOptions returns the options with which a Kafka client connects and authenticates as the daemon does.
func (s *Security) ClientOptions() ([]kgo.Opt, error) {
	security, err := s.openForCommand()
	if err != nil {
		return nil, err
	}
	return security.ClientOptions()
}

// ownClient returns a client of Kafka with the daemon's login, for a check.
func (c *Config) ownClient() (*kgo.Client, error) {
	login, err := c.Security.ClientOptions()
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(append(login, kgo.SeedBrokers(c.KafkaBrokers...))...)
}
