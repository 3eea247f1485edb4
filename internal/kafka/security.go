package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
)

// Security configures TLS and SASL for the daemon's own client. Proxied clients authenticate themselves. The functions are pointers so
// that the struct is comparable, as gateway.Security has to be.
type Security struct {
	// Protocol is Kafka's security.protocol: PLAINTEXT (also when empty), SSL, SASL_PLAINTEXT or SASL_SSL.
	Protocol string
	// TLS returns the TLS configuration for each connection to Kafka, including the connections made for clients. nil: the system's CAs. PLAINTEXT and
	// SASL_PLAINTEXT do not use it.
	TLS *func() *tls.Config
	// Mechanism is Kafka's sasl.mechanism: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER.
	Mechanism string
	Username  string // PLAIN and SCRAM
	Password  string // PLAIN and SCRAM
	// PasswordFrom is called at every login, so that the password can change; nil: Password is used.
	PasswordFrom *func() string
	// Token is the bearer token of OAUTHBEARER. TokenFile names a file to read it from at every login instead, so that another process
	// can renew it.
	Token     string
	TokenFile string
	// Extensions are sent with each OAUTHBEARER login, and have the form name=value,name=value.
	Extensions string

	dial *DialFunc // nil: TCP
}

// SASL reports whether the protocol uses SASL.
func (s Security) SASL() bool { return strings.HasPrefix(strings.ToUpper(s.Protocol), "SASL_") }

// TLSConfig returns the TLS configuration of a connection to Kafka; nil: plaintext.
func (s Security) TLSConfig() *tls.Config {
	switch {
	case !strings.HasSuffix(strings.ToUpper(s.Protocol), "SSL"):
		return nil
	case s.TLS == nil:
		return &tls.Config{MinVersion: tls.VersionTLS12}
	}
	return (*s.TLS)()
}

// ClientOptions returns the options with which a client of the same cluster connects and authenticates as the daemon's own client
// does; none for PLAINTEXT.
func (s Security) ClientOptions() ([]kgo.Opt, error) {
	mechanism, err := s.mechanism()
	if err != nil {
		return nil, err
	}
	var opts []kgo.Opt
	if mechanism != nil {
		opts = append(opts, kgo.SASL(mechanism))
	}
	if s.TLSConfig() != nil || s.dial != nil {
		opts = append(opts, kgo.Dialer(s.dialClient))
	}
	return opts, nil
}

// mechanism returns the SASL mechanism of the daemon's own client; nil without SASL.
func (s Security) mechanism() (sasl.Mechanism, error) {
	switch strings.ToUpper(s.Protocol) {
	case "", "PLAINTEXT", "SSL":
		if s.Mechanism != "" || s.Username != "" || s.Password != "" || s.PasswordFrom != nil || s.Token != "" || s.TokenFile != "" {
			return nil, errors.New("SASL settings are given, but the security protocol has no login; set it to SASL_PLAINTEXT or SASL_SSL")
		}
		return nil, nil //nolint:nilnil // No mechanism is a valid result: PLAINTEXT has no login.
	case "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return nil, fmt.Errorf("unknown security protocol %q: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", s.Protocol)
	}
	switch mechanism := strings.ToUpper(s.Mechanism); mechanism {
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
		if s.Username == "" || s.Password == "" && s.PasswordFrom == nil {
			return nil, fmt.Errorf("the SASL mechanism %s needs a user name and a password", mechanism)
		}
		if s.Token != "" || s.TokenFile != "" {
			return nil, fmt.Errorf("a token is given, but the SASL mechanism is %s", mechanism)
		}
		switch mechanism {
		case "PLAIN":
			return plain.Plain(func(context.Context) (plain.Auth, error) {
				return plain.Auth{User: s.Username, Pass: s.password()}, nil
			}), nil
		case "SCRAM-SHA-256":
			return scram.Sha256(s.scram), nil
		}
		return scram.Sha512(s.scram), nil
	case "OAUTHBEARER":
		return s.oauthBearer()
	case "":
		return nil, fmt.Errorf("the security protocol %s needs a SASL mechanism: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", strings.ToUpper(s.Protocol))
	default:
		return nil, fmt.Errorf("unknown SASL mechanism %q: use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", s.Mechanism)
	}
}

func (s Security) password() string {
	if s.PasswordFrom != nil {
		return (*s.PasswordFrom)()
	}
	return s.Password
}

func (s Security) scram(context.Context) (scram.Auth, error) {
	return scram.Auth{User: s.Username, Pass: s.password()}, nil
}

func (s Security) oauthBearer() (sasl.Mechanism, error) {
	extensions, err := ParseOAuthExtensions(s.Extensions)
	switch {
	case err != nil:
		return nil, err
	case s.Username != "" || s.Password != "" || s.PasswordFrom != nil:
		return nil, errors.New("a user name or password is given, but the SASL mechanism is OAUTHBEARER")
	case s.Token != "" && s.TokenFile != "":
		return nil, errors.New("the SASL mechanism OAUTHBEARER takes a token or a token file, not both")
	case s.Token != "":
		return oauth.Auth{Token: s.Token, Extensions: extensions}.AsMechanism(), nil
	case s.TokenFile != "":
		return oauth.Oauth(func(context.Context) (oauth.Auth, error) {
			raw, err := certs.ReadSecret(s.TokenFile)
			if err != nil {
				return oauth.Auth{}, fmt.Errorf("cannot read the OAUTHBEARER token: %w", err)
			}
			token := strings.TrimSpace(raw)
			if token == "" {
				return oauth.Auth{}, fmt.Errorf("the OAUTHBEARER token file %s is empty", s.TokenFile)
			}
			return oauth.Auth{Token: token, Extensions: extensions}, nil
		}), nil
	}
	return nil, errors.New("the SASL mechanism OAUTHBEARER needs a token or a token file")
}
