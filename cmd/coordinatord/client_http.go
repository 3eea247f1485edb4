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

// maxAnswerBytes bounds what is read of one HTTP answer: a group of 10,000 members and 100,000 offsets stays below.
const maxAnswerBytes = 256 << 20

// httpClient is how a command reaches the daemon's HTTP.
type httpClient struct{ addr, tokenFile, ca, cert string }

func (h *httpClient) register(cmd *cobra.Command) {
	h.addr = daemon.DefaultConfig().HTTP
	fs := cmd.Flags()
	fs.StringVar(&h.addr, "http", h.addr, "the daemon's --http, host:port")
	fs.StringVar(&h.tokenFile, "http-token-file", "", "file with the token that the daemon's --http asks for")
	fs.StringVar(&h.ca, "http-tls-ca", "", "PEM file with the authority of the daemon's certificate: ask by TLS")
	fs.StringVar(&h.cert, "http-tls-cert", "", "PEM file with the daemon's certificate itself: ask by TLS, whatever host it is for")
}

// tls returns how the connection is encrypted; nil: not at all.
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
			// A health check asks for localhost, which the certificate need not be for: it is compared as a whole instead.
			InsecureSkipVerify: true,
			VerifyConnection: func(s tls.ConnectionState) error {
				if !own.Equal(s.PeerCertificates[0]) {
					return fmt.Errorf("its certificate is not the one in %s", h.cert)
				}
				return nil
			},
		}, nil
	}
	return nil, nil //nolint:nilnil // No encryption is a valid answer.
}

func (h *httpClient) fetch(ctx context.Context, path string) (status int, body []byte, err error) {
	host, port, err := net.SplitHostPort(h.addr)
	if err != nil {
		return 0, nil, usagef("--http: %q is not host:port", h.addr)
	}
	if host == "" {
		host = "localhost" // the daemon's own form of "every interface"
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
		return 0, nil, h.unanswered(err, config != nil)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes+1))
	if err != nil {
		return 0, nil, fmt.Errorf("the daemon at %s stopped in the middle of its answer: %w", h.addr, err)
	}
	if len(body) > maxAnswerBytes {
		return 0, nil, fmt.Errorf("the answer of %s is larger than %d bytes", h.addr, maxAnswerBytes)
	}
	if config == nil && resp.StatusCode == http.StatusBadRequest && bytes.Contains(body, []byte("to an HTTPS server")) {
		return 0, nil, fmt.Errorf("the daemon at --http %s speaks TLS: set --http-tls-ca, or --http-tls-cert to its certificate", h.addr)
	}
	return resp.StatusCode, body, nil
}

// unanswered says why a request got no answer, without the words of net/http about the URL.
func (h *httpClient) unanswered(err error, encrypted bool) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if _, network := errors.AsType[net.Error](err); encrypted && !network {
		return fmt.Errorf("what answers at --http %s is not trusted, or does not speak TLS: %w", h.addr, err)
	}
	return fmt.Errorf("no daemon answers at --http %s: %w", h.addr, err)
}
