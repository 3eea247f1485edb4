package gateway

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// checkTimeout bounds one dial with its request.
const checkTimeout = 5 * time.Second

// Finding is one sentence of Check.
type Finding struct {
	OK   bool // false: the sentence reports a problem
	Text string
}

// Check tests every address that has to be reachable: the seeds, each broker's own address, and the addresses that the daemon
// advertises, which must lead to the daemon and not to a broker. bootstrap is the advertised bootstrap address (host:port); empty skips
// it. The daemon must be running, and the result holds for the machine that Check runs on. An invalid configuration is a finding, too.
func Check(ctx context.Context, cfg DirectoryConfig, bootstrap string, log *zap.Logger) []Finding {
	c := checker{cfg: &cfg}
	d, err := NewDirectory(cfg, log)
	if err != nil {
		c.bad("The configuration is wrong: %v.", err)
		return c.findings
	}
	defer d.metadata.Close()
	for _, seed := range cfg.Seeds {
		if _, err := requestVersions(ctx, cfg.Security, seed, kafka.Security(cfg.Security).TLSConfig(), "", -1); err != nil {
			c.bad("The seed %s does not respond as a Kafka broker: %v.", seed, err)
		} else {
			c.good("The seed %s responds.", seed)
		}
	}
	if _, err := d.metadata.RefreshBrokers(ctx); err != nil {
		c.bad("The daemon's own client fails: %v.", err)
		return c.findings
	}
	table := d.metadata.Table()
	ids := table.AllIDs()
	c.good("The Kafka cluster is %q; its live brokers are %v.", table.ClusterID(), ids)
	if table.Lacking() != "" {
		c.bad("Clients cannot reach all of them: %s.", table.Lacking())
	}
	for _, id := range ids {
		c.broker(ctx, d, table.Broker(id))
	}
	if cfg.KeyPairs != nil {
		c.keyPairs(ctx, d, table)
	}
	if bootstrap != "" {
		c.gateway(ctx, bootstrap, fmt.Sprintf("The bootstrap address %s", bootstrap), "", -1)
	}
	for _, id := range table.IDs() {
		host, port, _ := table.Advertised(id)
		addr := net.JoinHostPort(host, strconv.Itoa(int(port)))
		c.gateway(ctx, addr, fmt.Sprintf("The advertised address %s of broker %d", addr, id), table.ClusterID(), id)
	}
	return c.findings
}

type checker struct {
	findings []Finding
	cfg      *DirectoryConfig
}

func (c *checker) good(format string, args ...any) {
	c.findings = append(c.findings, Finding{OK: true, Text: fmt.Sprintf(format, args...)})
}

func (c *checker) bad(format string, args ...any) {
	c.findings = append(c.findings, Finding{Text: fmt.Sprintf(format, args...)})
}

// broker checks a real broker.
func (c *checker) broker(ctx context.Context, d *Directory, b kafka.Broker) {
	if _, err := requestVersions(ctx, d.cfg.Security, b.Addr, kafka.Security(d.cfg.Security).TLSConfig(), "", -1); err != nil {
		c.bad("Broker %d cannot be reached at its advertised address %s: %v.%s", b.ID, b.Addr, err, loopbackHint(b.Host, d.cfg.Seeds))
		return
	}
	c.good("Broker %d responds at %s.", b.ID, b.Addr)
	if d.cfg.Tokens {
		c.tokens(ctx, d, b.ID)
	}
}

// tokens describes the delegation tokens of an unused principal, which fails if the broker has tokens disabled.
func (c *checker) tokens(ctx context.Context, d *Directory, id int32) {
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	req.Owners = []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: kafka.SoftwareName + "-asks"}}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, d.metadata.Client().Broker(int(id)))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	switch {
	case errors.Is(err, kerr.DelegationTokenAuthDisabled):
		c.bad("Broker %d does not accept delegation tokens, with which clients are logged in: set its delegation.token.secret.key, to the same value on all brokers.", id)
	case err != nil:
		c.bad("Cannot check whether broker %d accepts delegation tokens: %v.", id, err)
	default:
		c.good("Broker %d accepts delegation tokens.", id)
	}
}

// loopbackHint explains the usual mistake with containers: a broker that advertises itself as localhost.
func loopbackHint(host string, seeds []string) string {
	if !isLoopback(host) {
		return ""
	}
	for _, seed := range seeds {
		if h, _, err := net.SplitHostPort(seed); err == nil && isLoopback(h) {
			return ""
		}
	}
	return " The broker's advertised.listeners names a loopback address, which leads from here to this machine; give the daemon a listener of its own."
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// gateway checks an advertised address.
func (c *checker) gateway(ctx context.Context, addr, what, clusterID string, id int32) {
	var own *tls.Config
	var seen handshake
	if c.cfg.Encrypted {
		own = c.skipCAVerification(addr, what, &seen)
	}
	resp, err := requestVersions(ctx, c.cfg.Security, addr, own, clusterID, id)
	switch {
	case err != nil && seen.requestedCertificate && c.cfg.CheckCertificate != nil:
		c.bad("%s does not respond to a client with the certificate of --check-tls-cert: %v.", what, err)
	case err != nil && seen.requestedCertificate && seen.ownCertificate:
		c.good("%s shows the daemon's certificate and asks for a client's; --check-tls-cert checks its responses too.", what)
	case err != nil && seen.requestedCertificate:
		c.bad("%s asks for a client certificate, and is not recognized without one: set --check-tls-cert and --check-tls-key (%v).", what, err)
	case err != nil:
		c.bad("%s cannot be reached from here: %v.", what, err)
	case resp.ErrorCode == errcode.RebootstrapRequired:
		c.bad("%s belongs to another broker id or another cluster.", what)
	case resp.ErrorCode != 0:
		c.bad("%s responds with error code %d.", what, resp.ErrorCode)
	case !isGateway(resp):
		c.bad("%s leads to a broker itself, not to the daemon.", what)
	case id >= 0 && c.cfg.Ports.Template != "" && c.ignoresName(ctx, addr, own, clusterID, id):
		c.bad("%s is a bootstrap address to the daemon: it runs with another --advertise-template, or a proxy drops the TLS server name.", what)
	default:
		c.good("%s leads to the daemon.", what)
	}
}

// ignoresName reports whether the address of a broker also accepts a client that expects another broker, as bootstrap addresses do.
func (c *checker) ignoresName(ctx context.Context, addr string, config *tls.Config, clusterID string, id int32) bool {
	if config != nil {
		config = config.Clone()
		config.VerifyConnection = nil // it would repeat its finding
	}
	resp, err := requestVersions(ctx, c.cfg.Security, addr, config, clusterID, id^1)
	return err == nil && resp.Version == wire.APIVersionsMax && resp.ErrorCode == 0
}

// handshake records a port's behaviour in the TLS handshake.
type handshake struct{ ownCertificate, requestedCertificate bool }

// skipCAVerification returns the TLS configuration for checking the daemon's own port. The CAs that clients trust are not known here,
// but the certificate must be valid for the advertised host.
func (c *checker) skipCAVerification(addr, what string, seen *handshake) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, //nolint:gosec // no secret is sent, and only reachability is concluded from the response
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			seen.requestedCertificate = true
			return cmp.Or(c.cfg.CheckCertificate, new(tls.Certificate)), nil
		},
		VerifyConnection: func(s tls.ConnectionState) error {
			seen.ownCertificate = bytes.Equal(s.PeerCertificates[0].Raw, c.cfg.ServerCertificate)
			host, _, _ := net.SplitHostPort(addr)
			if err := s.PeerCertificates[0].VerifyHostname(host); err != nil {
				c.bad("%s has a certificate that clients refuse: %v.", what, err)
			}
			return nil
		},
	}
}

// isGateway reports whether a response is the daemon's and not a broker's: it has the daemon's own APIs in its versions, and no hidden one.
func isGateway(resp *kmsg.ApiVersionsResponse) bool {
	own := map[int16]wire.Range{}
	for _, r := range wire.OwnKeys() {
		own[r.Key] = r
	}
	for i := range resp.ApiKeys {
		k := &resp.ApiKeys[i]
		switch wire.ClassOf(k.ApiKey) {
		case wire.Hidden:
			return false
		case wire.Passed:
		case wire.Own:
			r := own[k.ApiKey]
			if k.MinVersion == r.Min && (k.MaxVersion == r.Max || k.MaxVersion < r.Max && followsBrokers(k.ApiKey)) {
				delete(own, k.ApiKey)
			}
		}
	}
	delete(own, keyTxnOffsetCommit)   // its versions depend on the settings of all daemons
	delete(own, keyConsumerHeartbeat) // hidden while Kafka lacks topic ids
	delete(own, keyConsumerDescribe)
	delete(own, keyStreamsHeartbeat)
	delete(own, keyStreamsDescribe)
	delete(own, keyStreamsTopology)
	return len(own) == 0
}

// requestVersions dials an address and sends ApiVersions, which needs no login. With a cluster id, the request names the expected
// cluster and broker (KIP-1242), if the server supports that version.
func requestVersions(ctx context.Context, security Security, addr string, config *tls.Config, clusterID string, id int32) (*kmsg.ApiVersionsResponse, error) {
	conn, err := dialForCheck(ctx, security, addr, config)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 0
	if clusterID != "" && id >= 0 {
		req.Version = wire.APIVersionsMax
		req.ClientSoftwareName, req.ClientSoftwareVersion = kafka.SoftwareName, kafka.SoftwareVersion
		req.ClusterID, req.NodeID = &clusterID, id
	}
	resp, err := roundTripVersions(conn, req)
	if err == nil && resp.ErrorCode == errcode.UnsupportedVersion && req.Version > 0 {
		plain := kmsg.NewPtrApiVersionsRequest()
		plain.Version = 0
		return roundTripVersions(conn, plain)
	}
	return resp, err
}

// dialForCheck returns a connection whose deadline is at most checkTimeout away.
func dialForCheck(ctx context.Context, security Security, addr string, config *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	raw, err := kafka.Security(security).Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := raw
	deadline, _ := ctx.Deadline()
	if err = raw.SetDeadline(deadline); err == nil && config != nil {
		conn, err = encrypt(ctx, raw, addr, config)
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return conn, nil
}

func roundTripVersions(conn net.Conn, req *kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	const correlation = '\n' // an HTTP server refuses the request at the end of a line, and would otherwise wait
	out := kmsg.NewRequestFormatter(kmsg.FormatterClientID(kafka.SoftwareName)).AppendRequest(nil, req, correlation)
	if _, err := conn.Write(out); err != nil {
		return nil, err
	}
	var head [8]byte
	_, err := io.ReadFull(conn, head[:])
	switch {
	case head[0] == recordAlert && head[1] == 3:
		return nil, errors.New("the listener uses TLS: the security protocol is SSL or SASL_SSL")
	case err != nil:
		return nil, explainReadError(err)
	}
	size := int32(binary.BigEndian.Uint32(head[:4]))
	const most = 1 << 20 // A response has a few kilobytes.
	if size < 6 || size > most || binary.BigEndian.Uint32(head[4:]) != correlation {
		return nil, errors.New("the other side does not speak Kafka's protocol in plain text")
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, explainReadError(err)
	}
	version := req.Version
	if int16(binary.BigEndian.Uint16(body)) == errcode.UnsupportedVersion {
		version = 0
	}
	return kafka.DecodeAPIVersions(version, body)
}

func explainReadError(err error) error {
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the connection was accepted and closed without a response")
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return fmt.Errorf("the connection was accepted, but there was no response within %v", checkTimeout)
	}
	return err
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}
