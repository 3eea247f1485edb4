package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

const (

	// checkInterval is the least time between two checks of a broker connection: whether it is still open, and whether a stand-in can
	// hand back to the port's own broker.
	checkInterval = 100 * time.Millisecond
)

// errLostLogin ends a client's connection when its broker connection is lost: only the client can log in again.
var errLostLogin = errors.New("the broker closed the connection on which the client had logged in")

// errStandIn refuses a broker-local request while another broker stands in.
var errStandIn = errors.New("the port's broker cannot be reached, and the request concerns it alone")

// errLostProduce ends the connection of an acks=0 producer, which has no other way to learn that records may be lost.
var errLostProduce = errors.New("the broker closed the connection after requests without an answer (acks=0)")

// upstream joins one client connection to its broker: the wire.Upstream of that connection. The connection to the broker is
// dialled when the first request needs it and again when a later one finds it gone.
type upstream struct {
	srv    *Server
	broker int32
	login  *login // nil if the brokers ask for none
	cert   certified

	nc      net.Conn // to the broker; nil: none. Replaced only while nothing is pending.
	poll    pollFunc // of nc; may be nil
	rd      *wire.Reader
	wr      *wire.Writer
	standIn bool      // nc leads to another broker than the port's; changes only while nothing is pending
	checked time.Time // when nc was last known to be open
	unacked bool      // requests without an answer have been sent since the last answered one
	named   time.Time // see unstick
	cutOff  bool      // the last dial was for a broker that this daemon is cut off from

	pending atomic.Int32 // answers that the broker owes
	client  *wire.Writer // the client's side of Receive
	alone   bool         // the reading goroutine itself waits for the broker; see exchange
	corr    int32        // of the last request of our own

	grants     map[right]*grant    // what the client may do, as far as Kafka was asked
	topicNames map[[16]byte]string // of topics that the client has named by their ids
	openProbes []asked             // probes whose answers have not been read; guarded by mu
	owed       atomic.Int32        // len(openProbes)
	sent       uint64              // requests of the client that the broker answers
	got        atomic.Uint64       // its answers to them so far
	peer       string              // where nc leads
	lost       time.Time           // when the connection with the client's login was found closed; zero: it is open

	subscribers map[memberKey]*subscriber // members that speak the consumer protocol here

	traits atomic.Pointer[clientTraits] // never nil
	search search

	socket   net.Conn    // the client's, below TLS
	stranded atomic.Bool // see noteStranded

	awaited atomic.Bool // a goroutine waits in settle
	settled sync.Cond   // signalled when pending reaches 0, and by Close

	mu     sync.Mutex
	cancel context.CancelFunc // of a dial that goes on
	closed bool
}

func newUpstream(srv *Server, broker int32) *upstream {
	u := &upstream{srv: srv, broker: broker}
	u.settled.L = &u.mu
	u.traits.Store(traitsOf(""))
	if srv.cfg.SASL {
		u.login = &login{}
	}
	return u
}

// Route implements wire.Upstream.
func (u *upstream) Route(h wire.Header) (wire.Route, error) {
	if u.login != nil {
		if err := u.permits(h); err != nil {
			return 0, err
		}
	}
	if apiOf(h.Key).share && !u.srv.dir.passesShareGroups() {
		return 0, fmt.Errorf("api key %d is not served until all daemons pass share groups through", h.Key)
	}
	if apiOf(h.Key).directs {
		u.beginSearch()
	} else if h.Key == keyFetch {
		u.expectSearch()
	}
	if u.meets(apiOf(h.Key).inspectIf) || u.shortens(h) {
		return wire.Look, nil
	}
	if h.Key == keyTxnOffsetCommit && h.Version > newestTxnCommit(u.srv.dir.transactionLevel()) {
		return 0, fmt.Errorf("api key %d is not served in version %d at this transaction.version", h.Key, h.Version)
	}
	if wire.ClassOf(h.Key) == wire.Own {
		return wire.Serve, u.checkOffered(h.Key)
	}
	return wire.Forward, nil
}

// permits checks that the client may send a request in its state of login. A request behind a login waits for the login's
// outcome, as it does at the broker.
func (u *upstream) permits(h wire.Header) error {
	if u.cert.user != "" {
		return u.admit(h)
	}
	err := u.login.permits(h)
	if !errors.Is(err, errNotLoggedIn) || !u.login.begun() {
		return err
	}
	if err := u.settle(); err != nil {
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
		return inspect(u, h, body)
	}
	return wire.Verdict{Pass: true}, nil
}

var errNothingKnown = errors.New("nothing is known that would answer it")

// Refusable implements wire.Upstream. A client with a login gets no answers in the broker's name: only the broker knows what the
// client may see.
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
		return v, err
	}
	return wire.Verdict{}, fmt.Errorf("api key %d: %w", h.Key, errNothingKnown)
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
		_ = u.nc.Close() // there is nobody to tell
	}
	u.settled.Broadcast()
}
