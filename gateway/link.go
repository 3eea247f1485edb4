package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka/feed"
	"github.com/coordinatord/coordinatord/wire"
)

const (

	// lookAgain is how long a silent connection to a broker is trusted before it is asked whether it still stands, and how
	// long a stand-in serves at least before the port's own broker is tried again.
	lookAgain = 100 * time.Millisecond
)

// errLostLogin: the connection to the broker has gone and with it the client's login, which cannot be repeated for it.
var errLostLogin = errors.New("the broker closed the connection on which the client had logged in")

// errStandIn: what concerns one broker alone no other may answer.
var errStandIn = errors.New("the port's broker cannot be reached, and the request concerns it alone")

// errLostProduce: records may have been lost with the connection, which a client that waits for no answer learns only from
// the end of its own.
var errLostProduce = errors.New("the broker closed the connection after requests without an answer (acks=0)")

// link joins one client connection to its broker: the wire.Upstream of that connection. The connection to the broker is
// dialled when the first request needs it and again when a later one finds it gone.
type link struct {
	srv    *Server
	broker int32
	login  *login // nil if the brokers ask for none
	cert   certified

	nc      net.Conn // to the broker; nil: none. Replaced only while nothing is pending.
	raw     syscall.RawConn
	rd      *wire.Reader
	wr      *wire.Writer
	standIn bool      // nc leads to another broker than the port's; changes only while nothing is pending
	checked time.Time // when nc was last known to stand
	unacked bool      // requests without an answer have been sent since the last answered one
	named   time.Time // see unstick

	pending atomic.Int32 // answers that the broker owes
	client  *wire.Writer // the client's side of Receive
	alone   bool         // the reading goroutine itself waits for the broker; see exchange
	corr    int32        // of the last request of our own

	grants     map[right]*grant    // what the client may do, as far as Kafka was asked
	topicNames map[[16]byte]string // of topics that the client has named by their ids
	unheard    []asked             // questions about grants that the broker has not answered, or whose answers nobody has read; mu
	owed       atomic.Int32        // len(unheard)
	sent       uint64              // requests of the client that the broker answers
	got        atomic.Uint64       // its answers to them so far
	peer       string              // where nc leads
	lost       time.Time           // when the connection with the client's login was found ended; zero: it stands

	marker feed.Marker // what the client takes at the end of a view's partition

	awaited atomic.Bool // somebody waits until the broker owes nothing
	settled sync.Cond   // then, or when the link is closed

	mu     sync.Mutex
	cancel context.CancelFunc // of a dial that goes on
	closed bool
}

func newLink(srv *Server, broker int32) *link {
	l := &link{srv: srv, broker: broker}
	l.settled.L = &l.mu
	if srv.cfg.SASL {
		l.login = &login{}
	}
	return l
}

// Route implements wire.Upstream.
func (l *link) Route(h wire.Header) (wire.Route, error) {
	if l.login != nil {
		if err := l.permits(h); err != nil {
			return 0, err
		}
	}
	if l.meets(apiOf(h.Key).inspectIf) {
		return wire.Look, nil
	}
	if wire.ClassOf(h.Key) == wire.Own {
		return wire.Serve, nil
	}
	return wire.Forward, nil
}

// permits asks the login. What a client sends behind its login waits for the broker's word on that, as it does at the broker.
func (l *link) permits(h wire.Header) error {
	if l.cert.user != "" {
		return l.admit(h)
	}
	err := l.login.permits(h)
	if !errors.Is(err, errNotLoggedIn) || !l.login.begun() {
		return err
	}
	if err := l.settle(); err != nil {
		return err
	}
	return l.login.permits(h)
}

// Look implements wire.Upstream.
func (l *link) Look(h wire.Header, body []byte) (wire.Verdict, error) {
	if inspect := apiOf(h.Key).inspect; inspect != nil {
		return inspect(l, h, body)
	}
	return wire.Verdict{Pass: true}, nil
}

var errNothingKnown = errors.New("nothing is known that would answer it")

// Refusable implements wire.Upstream. A client whose broker had to log it in gets no answers in the broker's name: what it
// may see is the broker's to say, and on a new connection it can log in again.
func (l *link) Refusable(h wire.Header) bool {
	return l.login == nil && apiOf(h.Key).refuse != nil
}

// Refuse implements wire.Upstream.
func (l *link) Refuse(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	if refuse := apiOf(h.Key).refuse; refuse != nil {
		return refuse(l, msg)
	}
	return wire.Verdict{}, fmt.Errorf("api key %d: %w", h.Key, errNothingKnown)
}

// Send implements wire.Upstream.
func (l *link) Send(p []byte) error { return l.wr.Write(p) }

// SendFrom implements wire.Upstream.
func (l *link) SendFrom(r *wire.Reader, n int) error { return l.wr.Stream(r, n) }

// Unsent implements wire.Upstream.
func (l *link) Unsent() int {
	if l.wr == nil {
		return 0
	}
	return l.wr.Buffered()
}

// Flush implements wire.Upstream.
func (l *link) Flush() error {
	if l.wr == nil {
		return nil
	}
	return l.wr.Flush()
}

// Close implements wire.Upstream.
func (l *link) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.cancel != nil {
		l.cancel()
	}
	if l.nc != nil {
		_ = l.nc.Close() // there is nobody to tell
	}
	l.settled.Broadcast()
}
