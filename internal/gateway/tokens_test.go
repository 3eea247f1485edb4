package gateway_test

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/load"
)

// mint is a fake broker that makes delegation tokens and takes them for logins. It denies groups to the daemon's own user, and to everybody
// but those in readers.
type mint struct {
	*fakeBroker

	mu       sync.Mutex
	readers  map[string]bool
	takes    string        // the mechanism for tokens
	code     int16         // instead of a token
	life     time.Duration // of a token
	session  time.Duration // of a login; 0: for ever
	unknown  int           // so many logins yet with a token that has not come here
	ended    map[string]bool
	made     []string // the users for whom tokens were made; a token's name is its index
	sessions map[net.Conn]*session
	logins   int // with tokens
}

// session is a connection with what its login has come to.
type session struct {
	mechanism, user string
	token           int
	nonce, said     string // of SCRAM
}

func newMint(t testing.TB) *mint {
	m := &mint{readers: map[string]bool{"alice": true}, takes: "SCRAM-SHA-256", life: time.Hour, sessions: map[net.Conn]*session{}, ended: map[string]bool{}}
	m.fakeBroker = newFakeBroker(t, m.answer)
	return m
}

func (m *mint) answer(nc net.Conn, f frame) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.sessions[nc]
	if s == nil {
		s = &session{}
		m.sessions[nc] = s
	}
	req := kmsg.RequestForKey(f.h.Key)
	req.SetVersion(f.h.Version)
	if err := req.ReadFrom(f.body); err != nil {
		m.t.Errorf("the fake broker got %v", err)
	}
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.SASLHandshakeResponse:
		r.SupportedMechanisms = []string{"PLAIN", m.takes}
		if s.mechanism = req.(*kmsg.SASLHandshakeRequest).Mechanism; s.mechanism != "PLAIN" && s.mechanism != m.takes {
			r.ErrorCode = 33
			respond(nc, f, resp)
			_ = nc.Close()
			return true
		}
	case *kmsg.SASLAuthenticateResponse:
		if err := m.authenticate(s, req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, r); err != nil {
			r.ErrorCode = 58
		}
	case *kmsg.CreateDelegationTokenResponse:
		if r.ErrorCode = m.code; m.code != 0 {
			break
		}
		r.PrincipalType, r.PrincipalName = "User", *req.(*kmsg.CreateDelegationTokenRequest).OwnerPrincipalName
		r.TokenID, r.HMAC = fmt.Sprint(len(m.made)), []byte("secret of "+r.PrincipalName)
		r.IssueTimestamp, r.ExpiryTimestamp = 1000, 1000+m.life.Milliseconds()
		m.made = append(m.made, r.PrincipalName)
	case *kmsg.DescribeDelegationTokenResponse:
		r.ErrorCode = m.code
	case *kmsg.HeartbeatResponse:
		if r.ErrorCode = 25; !m.readers[s.user] {
			r.ErrorCode = 30
		}
	}
	respond(nc, f, resp)
	return true
}

var errRefused = errors.New("refused")

// authenticate is the broker's part of PLAIN, and of SCRAM (RFC 5802) with a token.
func (m *mint) authenticate(s *session, message []byte, r *kmsg.SASLAuthenticateResponse) error {
	if s.mechanism == "PLAIN" {
		s.user = strings.Split(string(message), "\x00")[1]
		return nil
	}
	fields := map[string]string{}
	for field := range strings.SplitSeq(string(message), ",") {
		key, value, _ := strings.Cut(field, "=")
		fields[key] = value
	}
	const salt, iterations = "salt", 4096
	if s.nonce == "" {
		if fields["tokenauth"] != "true" || m.ended[fields["n"]] {
			return errRefused
		}
		if m.unknown > 0 {
			m.unknown--
			return errRefused
		}
		if _, err := fmt.Sscan(fields["n"], &s.token); err != nil {
			return err
		}
		s.nonce = fields["r"] + "server"
		first := fmt.Sprintf("r=%s,s=%s,i=%d", s.nonce, base64.StdEncoding.EncodeToString([]byte(salt)), iterations)
		s.said = strings.TrimPrefix(string(message), "n,,") + "," + first
		r.SASLAuthBytes = []byte(first)
		return nil
	}
	digest := map[string]func() hash.Hash{"SCRAM-SHA-256": sha256.New, "SCRAM-SHA-512": sha512.New}[s.mechanism]
	user := m.made[s.token]
	key, err := pbkdf2.Key(digest, base64.StdEncoding.EncodeToString([]byte("secret of "+user)), []byte(salt), iterations, digest().Size())
	if err != nil {
		return err
	}
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(digest, key)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	bare, _, _ := strings.Cut(string(message), ",p=")
	client := sign(key, "Client Key")
	stored := digest()
	stored.Write(client)
	proof := sign(stored.Sum(nil), s.said+","+bare)
	for i := range proof {
		proof[i] ^= client[i]
	}
	if !strings.HasSuffix(string(message), ",p="+base64.StdEncoding.EncodeToString(proof)) {
		return errRefused
	}
	r.SASLAuthBytes = []byte("v=" + base64.StdEncoding.EncodeToString(sign(sign(key, "Server Key"), s.said+","+bare)))
	s.user = user
	r.SessionLifetimeMillis = m.session.Milliseconds()
	m.logins++
	return nil
}

func (m *mint) count() (tokens, logins int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.made), m.logins
}

// certified is a gateway whose clients are known by their certificates.
type certified struct {
	*stand
	issuer issuer
	log    *observer.ObservedLogs
}

func newCertified(t *testing.T, m *mint) certified {
	t.Helper()
	a := newIssuer(t)
	core, lines := observer.New(zap.WarnLevel)
	s := newStandAt(t, []string{m.addr()}, 1, localFunc(echo), func(c *gateway.Config) {
		c.SASL, c.TLS.Config, c.Wire.Log = true, a.server(), zap.New(core)
		c.TLS.Config.ClientAuth, c.TLS.Config.ClientCAs = tls.RequireAndVerifyClientCert, a.Client().RootCAs
		c.Rights = gateway.Rights{Mode: gateway.RightsKafka, Cache: testCache}
		c.Principal = new(func(c *x509.Certificate) (string, error) { return c.Subject.CommonName, nil })
	}, gateway.Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: "gateway", Password: "p"})
	return certified{s, a, lines}
}

func (s certified) dial(name string) *rawClient {
	s.t.Helper()
	nc, err := gateway.Dial(s.t, s.port(0))
	require.NoError(s.t, err)
	nc, err = kafka.HandshakeTLS(s.t.Context(), nc, s.port(0), s.issuer.client(s.issuer.issue(name)))
	require.NoError(s.t, err)
	return &rawClient{t: s.t, nc: load.NewConn(nc)}
}

// TestClientsWithACertificateHaveTheirOwnACLs: Kafka sees the connection of each as that of the user whom its certificate names.
func TestClientsWithACertificateHaveTheirOwnACLs(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
			m := newMint(t)
			m.takes, m.unknown = mechanism, 2 // it learns of the token a little later
			s := newCertified(t, m)
			for range 2 {
				require.Zero(t, s.dial("alice").beat(1))
				bob := s.dial("bob")
				require.Equal(t, int16(30), bob.beat(1))
				handshake := kmsg.NewPtrSASLHandshakeRequest()
				handshake.Version, handshake.Mechanism = 1, "PLAIN"
				require.Equal(t, int16(34), bob.ask(2, handshake).(*kmsg.SASLHandshakeResponse).ErrorCode)
				require.Equal(t, int16(30), bob.beat(3))
			}
			made, _ := m.count()
			require.Equal(t, 2, made, "one token for each user")
		}
	})
}

// TestCheckAsksForTokens: each broker needs the setting.
func TestCheckAsksForTokens(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		m := newMint(t)
		s := newCertified(t, m)
		for code, want := range map[int16]string{0: "Broker 0 accepts delegation tokens.", 61: "set its delegation.token.secret.key"} {
			m.mu.Lock()
			m.code = code
			m.mu.Unlock()
			var said []string
			for _, f := range gateway.Check(t.Context(), gateway.DirectoryConfig{
				Seeds: []string{m.addr()}, Ports: s.ports, Tokens: true, Encrypted: true,
				Security: gateway.Security{Protocol: "SASL_PLAINTEXT", Mechanism: "PLAIN", Username: "gateway", Password: "p"}.On(t),
			}, "", zap.NewNop()) {
				said = append(said, f.Text)
			}
			require.Contains(t, strings.Join(said, "\n"), want)
		}
	})
}

// TestWhatIsMissingForTokensIsSaid, and the client does not wait.
func TestWhatIsMissingForTokensIsSaid(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		m := newMint(t)
		s := newCertified(t, m)
		for code, want := range map[int16]string{65: "CREATE_TOKENS on the resource User:", 61: "delegation.token.secret.key"} {
			m.mu.Lock()
			m.code = code
			m.mu.Unlock()
			c := s.dial(fmt.Sprintf("user%d", code))
			c.send(1, newHeartbeat())
			c.closed()
			bubble.Await(t, "the log line", func() bool {
				for _, line := range s.log.All() {
					if strings.Contains(fmt.Sprint(line.ContextMap()["error"]), want) {
						return true
					}
				}
				return false
			})
		}
		for _, line := range s.log.All() {
			require.NotContains(t, fmt.Sprint(line.ContextMap()), "secret of")
		}
	})
}

// TestTokensAreRenewed in time, and sessions too; the client notices neither.
func TestTokensAreRenewed(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		m := newMint(t)
		m.life, m.session = time.Hour, 20*time.Minute
		s := newCertified(t, m)
		c := s.dial("alice")
		for i := int32(0); ; i++ {
			require.Zero(t, c.beat(i))
			init := kmsg.NewPtrInitProducerIDRequest() // Kafka answers this one
			init.Version = 2
			c.ask(i, init)
			if made, logins := m.count(); made >= 3 && logins >= 5 {
				break
			}
			bubble.Advance(time.Minute)
		}
	})
}

// TestATokenThatWasExpiredEarly is replaced.
func TestATokenThatWasExpiredEarly(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		m := newMint(t)
		s := newCertified(t, m)
		require.Zero(t, s.dial("alice").beat(1))
		m.mu.Lock()
		m.ended["0"] = true
		m.mu.Unlock()
		bubble.Await(t, "a login with a new token", func() bool {
			c := s.dial("alice")
			c.send(1, newHeartbeat())
			_, err := c.read()
			return err == nil
		})
		made, _ := m.count()
		require.Equal(t, 2, made)
	})
}
