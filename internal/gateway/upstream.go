package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/internal/auth/hostacl"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/gateway/admin"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/groups"
	"github.com/coordinatord/coordinatord/internal/gateway/partitions"
	"github.com/coordinatord/coordinatord/internal/gateway/produce"
	"github.com/coordinatord/coordinatord/wire"
)

// checkInterval is the least time between two checks of a broker connection: whether it is still open, and whether it can return
// from a fallback broker to the port's own.
const checkInterval = 100 * time.Millisecond

// errFallbackBroker refuses a broker-local request while the connection leads to a fallback broker.
var errFallbackBroker = errors.New("the port's broker cannot be reached, and no other broker can serve the request")

// upstream is the broker side of one client connection, and implements wire.Upstream. The broker is dialled when the first request needs
// it, and again when a later one finds the connection closed.
type upstream struct {
	srv    *Server
	broker int32
	login  *login // nil if the brokers require none
	cert   certLogin
	intro  introduction

	nc                 net.Conn // to the broker; nil: none. Replaced only while nothing is pending.
	poll               pollFunc // polls nc; may be nil
	rd                 *wire.Reader
	wr                 *wire.Writer
	fallback           bool      // nc leads to another broker than the port's; changes only while nothing is pending
	checkedAt          time.Time // when nc was last known to be open
	unacked            bool      // an acks=0 Produce has been sent since the last request with a response
	coordinatorNamedAt time.Time // see forceRediscovery
	cutOff             bool      // the last dial failed with errCutOff

	pending     atomic.Int32 // requests in flight to the broker
	responses   *wire.Writer // the client's side of Receive
	readsInline bool         // the goroutine that reads the client's requests is reading from the broker; see RoundTrip
	corr        int32        // correlation id of the gateway's own last request

	acls        *aclcache.Client  // cleared by a new login
	addr        netip.Addr        // the client's, also behind a load balancer
	admittedBy  *hostacl.Rules    // nil: the client has not been checked yet
	probes      aclcache.InFlight // all were sent on nc
	sent        uint64            // forwarded requests so far, except acks=0 Produce
	received    atomic.Uint64     // responses to them so far
	peer        string            // the address of nc's broker
	loginLostAt time.Time         // when the connection with the client's login was found closed; zero: it is open

	local wire.Local

	toldTxnLevel int16 // the transaction.version at the client's last ApiVersions; 0: none

	// The features' state of this connection.
	lookup     coordinatorLookup
	fetch      *serve.Conn
	lease      lookLease
	client     *clients.Conn
	partitions *partitions.Conn
	produce    *produce.Conn
	admin      *admin.Conn
	groups     *groups.Conn

	fetchNotes      *readers.Conn          // may be nil
	streamsConsumer atomic.Pointer[string] // the client id of the last fetch by a member of Kafka Streams; nil: none

	accepting        context.Context // ends when the server stops accepting
	socket           net.Conn        // the client's, below TLS
	needsOtherDaemon atomic.Bool     // see noteNoCoordinator

	awaitingIdle atomic.Bool // a goroutine waits in AwaitIdle
	idle         sync.Cond   // signalled when pending reaches 0, and by Close

	mu     sync.Mutex
	cancel context.CancelFunc // cancels the current dial or wait
	closed bool
}

func newUpstream(srv *Server, broker int32) *upstream {
	u := &upstream{srv: srv, broker: broker}
	u.fetch = srv.fetch.Open(fetchClient{u}, broker)
	u.acls = srv.acls.Open(aclConn{u})
	u.lease.budget = srv.wire.Budget
	u.client = srv.clients.Open(broker < 0)
	u.partitions = partitions.Open(srv.partitions, u, u.client, u.fetch)
	u.produce = srv.produce.Open(u, u.client)
	u.admin = admin.Open(srv.admin, u, broker, u.client, u.acls)
	u.groups = srv.groups.Open(u, broker, u.client, u.acls, u.admin)
	u.idle.L = &u.mu
	if srv.cfg.ownPrincipals() {
		u.login = &login{}
	}
	return u
}

// Route implements wire.Upstream.
func (u *upstream) Route(h wire.Header) (wire.Route, error) {
	u.awaitUnmuted()
	if u.login != nil {
		if err := u.permits(h); err != nil {
			return 0, err
		}
	}
	if err := u.checkHost(h); err != nil {
		return 0, err
	}
	u.client.NoteKey(h.Key)
	if apiOf(h.Key).discovery {
		u.beginLookup()
	} else if h.Key == keyFetch {
		u.expectLookup()
		if u.fetch.Arrived(h.ClientID) {
			return wire.Look, nil
		}
	}
	if u.concernsScaling(h) || u.meets(apiOf(h.Key).inspectIf) || u.shortens(h) || u.srv.doubtsNumbers(h.Key) || u.srv.notesCopy(h) ||
		h.Key == kmsg.ListOffsets.Int16() && u.fetchNotes != nil {
		return wire.Look, nil
	}
	if h.Key == keyFetch {
		return u.fetch.Route(), nil
	}
	if h.Key == keyTxnOffsetCommit {
		if err := u.checkTxnCommit(h.Version); err != nil {
			return 0, err
		}
	}
	if wire.ClassOf(h.Key) == wire.Own {
		return wire.Serve, u.checkOffered(h.Key)
	}
	return wire.Forward, nil
}

// permits checks that the client's login state allows a request. A request that is pipelined after a login waits for the login's
// outcome, as it does at the broker.
func (u *upstream) permits(h wire.Header) error {
	if u.cert.user != "" {
		return u.ensureLogin(h)
	}
	err := u.login.permits(h)
	if !errors.Is(err, errNotLoggedIn) || !u.login.begun() {
		return err
	}
	if err := u.AwaitIdle(); err != nil {
		return err
	}
	return u.login.permits(h)
}

// Look implements wire.Upstream.
func (u *upstream) Look(h wire.Header, body []byte) (wire.Verdict, error) {
	if u.shortens(h) {
		u.shortenFetch(h.Version, body)
	}
	if inspect := apiOf(h.Key).inspect; inspect != nil {
		u.lease.begin(h.Key)
		v, err := inspect(u, h, body)
		if err != nil {
			v = wire.Verdict{} // nobody would close its response
		}
		return u.lease.end(v, u.Review), err
	}
	return wire.Verdict{Pass: true}, nil
}

var errNotCached = errors.New("no broker can be reached, and the response is not cached")

// Refusable implements wire.Upstream. A client with a login gets no responses on the broker's behalf: only the broker can authorize
// them.
func (u *upstream) Refusable(h wire.Header) bool {
	return u.login == nil && apiOf(h.Key).refuse != nil
}

// Refuse implements wire.Upstream.
func (u *upstream) Refuse(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	if refuse := apiOf(h.Key).refuse; refuse != nil {
		v, err := refuse(u, msg)
		if err != nil && u.cutOff {
			u.reset()
		}
		if resp, ok := v.Resp.(*kmsg.MetadataResponse); ok {
			err = u.partitions.Show(h.ClientID, u.client.MetadataRequester(h.ClientID, msg.(*kmsg.MetadataRequest)), resp)
		}
		return v, err
	}
	return wire.Verdict{}, fmt.Errorf("api key %d: %w", h.Key, errNotCached)
}

// Send implements wire.Upstream.
func (u *upstream) Send(p []byte) error { return u.wr.Write(p) }

// SendFrom implements wire.Upstream.
func (u *upstream) SendFrom(r *wire.Reader, n int) error { return u.wr.Stream(r, n) }

// Unsent implements wire.Upstream.
func (u *upstream) Unsent() int {
	if u.wr == nil {
		return 0
	}
	return u.wr.Buffered()
}

// Flush implements wire.Upstream.
func (u *upstream) Flush() error {
	if u.wr == nil {
		return nil
	}
	return u.wr.Flush()
}

// Close implements wire.Upstream.
func (u *upstream) Close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
	if u.cancel != nil {
		u.cancel()
	}
	if u.nc != nil {
		_ = u.nc.Close() // the connection is being dropped
	}
	u.idle.Broadcast()
}

// UntilClosed returns a context that ends with the connection, or when the daemon stops.
func (u *upstream) UntilClosed() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(u.srv.ctx)
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cancel = cancel
	if u.closed {
		cancel()
	}
	return ctx, cancel
}

// WithTimeout returns a context that ends with the connection, or after a timeout.
func (u *upstream) WithTimeout(timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, closed := u.UntilClosed()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return ctx, func() {
		cancel()
		closed()
	}
}
