package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
	"github.com/coordinatord/coordinatord/internal/daemon"
)

// maxResponseBytes bounds an HTTP response. A group of 10,000 members and 100,000 offsets fits.
const maxResponseBytes = 256 << 20

// httpClient is a client of the daemon's HTTP API.
type httpClient struct{ addr, tokenFile, ca, cert string }

func (h *httpClient) register(cmd *cobra.Command) {
	h.addr = daemon.DefaultConfig().HTTP
	fs := cmd.Flags()
	fs.StringVar(&h.addr, "http", h.addr, "the daemon's --http, host:port")
	fs.StringVar(&h.tokenFile, "http-token-file", "", "file with the token of the daemon's HTTP port")
	fs.StringVar(&h.ca, "http-tls-ca", "", "PEM file with the CA of the daemon's certificate; enables TLS")
	fs.StringVar(&h.cert, "http-tls-cert", "", "PEM file with the daemon's own certificate; enables TLS without host name verification")
}

// tls returns the TLS configuration, or nil for plaintext.
func (h *httpClient) tls() (*tls.Config, error) {
	switch {
	case h.ca != "":
		from, err := certs.NewAuthorities(h.ca, nil)
		if err != nil {
			return nil, usagef("--http-tls-ca: %w", err)
		}
		return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: from.Pool()}, nil
	case h.cert != "":
		own, err := certs.ReadLeaf(h.cert)
		if err != nil {
			return nil, usagef("--http-tls-cert: %w", err)
		}
		return &tls.Config{
			MinVersion: tls.VersionTLS12,
			// A health check connects to localhost, which the certificate need not name. The whole certificate is compared instead.
			InsecureSkipVerify: true,
			VerifyConnection: func(s tls.ConnectionState) error {
				if !own.Equal(s.PeerCertificates[0]) {
					return fmt.Errorf("the server's certificate is not the one in %s", h.cert)
				}
				return nil
			},
		}, nil
	}
	return nil, nil //nolint:nilnil // Plaintext is a valid configuration.
}

func (h *httpClient) fetch(ctx context.Context, path string) (status int, body []byte, err error) {
	host, port, err := net.SplitHostPort(h.addr)
	if err != nil {
		return 0, nil, usagef("--http: %q is not host:port", h.addr)
	}
	if host == "" {
		host = "localhost" // the daemon listens on every interface
	}
	config, err := h.tls()
	if err != nil {
		return 0, nil, err
	}
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}
	if config != nil {
		u.Scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String()+path, http.NoBody)
	if err != nil {
		return 0, nil, err
	}
	if h.tokenFile != "" {
		token, err := certs.ReadSecret(h.tokenFile)
		if err != nil {
			return 0, nil, usagef("--http-token-file: %w", err)
		}
		if strings.ContainsFunc(token, unicode.IsControl) {
			return 0, nil, usagef("--http-token-file: %s has several lines or a control character", h.tokenFile)
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, nil, h.connectError(err, config != nil)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	if err != nil {
		return 0, nil, fmt.Errorf("cannot read the response of the daemon at %s: %w", h.addr, err)
	}
	if len(body) > maxResponseBytes {
		return 0, nil, fmt.Errorf("the response of %s is larger than %d bytes", h.addr, maxResponseBytes)
	}
	if config == nil && resp.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte("to an HTTPS server")) {
		return 0, nil, fmt.Errorf("the daemon at --http %s requires TLS: set --http-tls-ca, or --http-tls-cert to its certificate", h.addr)
	}
	return resp.StatusCode, body, nil
}

// connectError explains a failed request, without the URL that net/http adds.
func (h *httpClient) connectError(err error, encrypted bool) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if _, network := errors.AsType[net.Error](err); encrypted && !network {
		return fmt.Errorf("the server at --http %s is not trusted, or does not use TLS: %w", h.addr, err)
	}
	return fmt.Errorf("cannot connect to --http %s: %w", h.addr, err)
}
