package member

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
)

// The variables by which a driver is told how to reach brokers that have TLS and ask for a password: SASL_SSL with PLAIN.
const (
	CAVariable       = "INTEROP_CA" // a PEM file with who signs the brokers' certificates; empty: PLAINTEXT
	UserVariable     = "INTEROP_USER"
	PasswordVariable = "INTEROP_PASSWORD"
	KeyPairVariable  = "INTEROP_KEY_PAIR" // a PEM file with a key and its certificate, for mutual TLS
)

// Login is what those variables say.
type Login struct {
	TLS            *tls.Config
	User, Password string
}

func login(env func(string) string) (*Login, error) {
	file := env(CAVariable)
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", CAVariable, err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s: %s has no certificate", CAVariable, file)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool}
	if both := env(KeyPairVariable); both != "" {
		pair, err := tls.LoadX509KeyPair(both, both)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", KeyPairVariable, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return &Login{config, env(UserVariable), env(PasswordVariable)}, nil
}
