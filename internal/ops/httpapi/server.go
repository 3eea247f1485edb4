package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi/page"
)

// Limits of the server.
const (
	headerTimeout  = 5 * time.Second
	readTimeout    = 10 * time.Second
	writeTimeout   = 60 * time.Second
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = MaxTargetBytes + 16<<10
	maxBodyBytes   = 64 << 10
	maxConnections = 256
	requestTimeout = 10 * time.Second // for one request to a JSON endpoint
	profileTimeout = 5 * time.Minute  // a CPU profile or trace takes as long as its request says
)

// ErrUnavailable is wrapped by a [Source] that is temporarily unable to respond.
var ErrUnavailable = errors.New("not available now")

// ErrNotFound is wrapped by a [Source] if the requested group, topic or partition does not exist.
var ErrNotFound = errors.New("there is no")

// Source supplies the data of the JSON endpoints. Its methods are called from many goroutines.
type Source interface {
	// Cluster asks no other daemon.
	Cluster() Cluster
	// ProbeCluster is like Cluster, but asks the other daemons, and so also knows the quorum.
	ProbeCluster(ctx context.Context) Cluster
	Kafka() Kafka
	// Views returns ok false while they are not known.
	Views() (views []View, ok bool)
	// Reasons returns why the daemon is not ready; none if it is ready.
	Reasons() []string
	// EachGroup calls visit with every group, in any order. visit must be quick, and may still run after an error was returned.
	EachGroup(ctx context.Context, visit func(GroupSummary)) error
	// Group returns ok false where there is no such group.
	Group(ctx context.Context, name string) (g Group, ok bool, err error)
	// Lanes lists the groups that have lanes switched on or off, or a split partition.
	Lanes(ctx context.Context) (laneconfig.Groups, error)
	// CheckLanes returns the findings about a group, which need not have lanes, or exist.
	CheckLanes(ctx context.Context, group string) (laneconfig.Report, error)
	// ParkedKeys lists slots, never keys. An error that wraps ErrNotFound names the missing group.
	ParkedKeys(ctx context.Context, group string) (laneconfig.Keys, error)
	ParkedGroups(ctx context.Context) (laneconfig.ParkedGroups, error)
	// Attention returns all problems of all groups, in order.
	Attention(ctx context.Context) (Attention, error)
	// Key finds a key's owner. An error that wraps ErrNotFound names the missing group, topic or partition.
	Key(ctx context.Context, q KeyQuery) (Key, error)
	// GroupLag returns a group's lag in a topic, or in all for "". An error that wraps ErrNotFound names the missing group or topic.
	GroupLag(ctx context.Context, group, topic string) (GroupLag, error)
	// ViewUsage returns an error that wraps ErrNotFound if there is no such view.
	ViewUsage(ctx context.Context, name string) (ViewUsage, error)
}

// Options configures the server beyond its JSON endpoints.
type Options struct {
	Metrics http.Handler // GET /metrics
	// Forward, if not nil, has another daemon serve a path with its query when the [Source] is unavailable; the body is JSON. An error
	// means that no daemon could.
	Forward func(ctx context.Context, target string) (status int, body []byte, err error)
	Pprof   bool // /debug/pprof/
	// Token returns the bearer token that all requests need, except liveness and readiness; nil: none.
	Token func() string
	TLS   *tls.Config // for [Serve], with GetCertificate; nil: plaintext
	// LagToken returns a second token, which opens only /v1/groups/{group}/lag; nil: none.
	LagToken func() string
	// NoKeySearch refuses the queries for a key that would read records: those without a partition.
	NoKeySearch bool
	// Proxies are the networks whose connections to [Serve] may begin with a PROXY header.
	Proxies []netip.Prefix
	// MaxConnections bounds the open connections of [Serve]. 256.
	MaxConnections int
	// Addresses serves GET /v1/addresses. May be nil.
	Addresses func() Addresses
	// Loopback means that the listener is on loopback. [Serve] detects that itself.
	Loopback bool
}

// Server is the operator's HTTP server.
type Server struct {
	http *http.Server
	done chan struct{}
}

// Serve starts serving on ln, which it closes at the end.
func Serve(ln net.Listener, src Source, opts Options, log *zap.Logger) *Server {
	if addr, ok := ln.Addr().(*net.TCPAddr); ok && addr.IP.IsLoopback() {
		opts.Loopback = true
	}
	var version http.Protocols
	version.SetHTTP1(true) // the bounds below are for its connections
	s := &Server{
		http: &http.Server{
			Protocols:         &version,
			TLSConfig:         opts.TLS,
			Handler:           noteServing(Handler(src, opts, log)),
			ConnContext:       withConn,
			ReadHeaderTimeout: headerTimeout,
			ReadTimeout:       readTimeout,
			WriteTimeout:      writeTimeout,
			IdleTimeout:       idleTimeout,
			MaxHeaderBytes:    maxHeaderBytes,
			ErrorLog:          zap.NewStdLog(log),
		},
		done: make(chan struct{}),
	}
	go func() {
		defer close(s.done)
		ln, serve := newLimitListener(proxyListener{ln, opts.Proxies}, cmp.Or(opts.MaxConnections, maxConnections)), s.http.Serve
		if opts.TLS != nil {
			serve = func(ln net.Listener) error { return s.http.ServeTLS(ln, "", "") }
		}
		if err := serve(ln); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the HTTP server has failed", zap.Error(err))
		}
	}()
	return s
}

// Close stops the server, and waits for requests in flight until ctx ends.
func (s *Server) Close(ctx context.Context) {
	if err := s.http.Shutdown(ctx); err != nil {
		_ = s.http.Close()
	}
	<-s.done
}

// Handler returns the routes.
func Handler(src Source, opts Options, log *zap.Logger) http.Handler {
	h := &handlers{src: src, forward: opts.Forward, noKeySearch: opts.NoKeySearch, log: log}
	mux := http.NewServeMux()
	get := func(path string, h http.Handler) {
		// A pattern with a method would leave 405 to the mux, whose response is not JSON.
		mux.Handle(path, onlyGet(h))
	}
	get("/livez", http.HandlerFunc(h.live))
	get("/readyz", http.HandlerFunc(h.ready))
	get("/v1/cluster", http.HandlerFunc(h.cluster))
	get("/v1/kafka", http.HandlerFunc(h.kafka))
	get("/v1/views", http.HandlerFunc(h.views))
	get("/v1/views/{view}", http.HandlerFunc(h.viewUsage))
	get("/v1/lanes", http.HandlerFunc(h.lanes))
	get(AttentionPath, http.HandlerFunc(h.attention))
	get(ParkedPath, http.HandlerFunc(h.parkedGroups))
	get("/v1/groups", http.HandlerFunc(h.groups))
	mux.Handle(groupPrefix, groupRoutes(h.group, map[string]http.HandlerFunc{"key": h.key, "keys": h.parkedKeys, "lag": h.groupLag, "lanes": h.checkLanes}))
	if opts.Addresses != nil {
		get("/v1/addresses", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { write(w, http.StatusOK, opts.Addresses()) }))
	}
	if opts.Metrics != nil {
		get("/metrics", opts.Metrics)
	}
	if opts.Pprof {
		mux.Handle("/debug/pprof/", longer(http.HandlerFunc(pprof.Index)))
		mux.Handle("/debug/pprof/cmdline", longer(http.HandlerFunc(pprof.Cmdline)))
		mux.Handle("/debug/pprof/profile", longer(http.HandlerFunc(pprof.Profile)))
		mux.Handle("/debug/pprof/symbol", longer(http.HandlerFunc(pprof.Symbol)))
		mux.Handle("/debug/pprof/trace", longer(http.HandlerFunc(pprof.Trace)))
	}
	mux.HandleFunc("/", noRoute)
	return guard(opts.Loopback, withPage(refuseOtherSites(authorize(opts.Token, opts.LagToken, mux))))
}

// withPage serves the files of the web page, and leaves other paths to api. The files hold no data, so they need no token, and other sites
// may link to them.
func withPage(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if file := page.File(r.URL.Path); file != nil {
			onlyGet(file).ServeHTTP(w, r)
			return
		}
		api.ServeHTTP(w, r)
	})
}

// refuseOtherSites refuses the requests of web pages other than our own, whose GETs carry no Origin.
func refuseOtherSites(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") == "cross-site" {
			write(w, http.StatusForbidden, Problem{"requests of web pages are refused"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// guard refuses a large body and, if the port is on loopback, a Host that is neither an IP address nor localhost. That prevents DNS
// rebinding: a page in a browser on this machine could otherwise read the port by pointing its own name at 127.0.0.1.
func guard(loopback bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		if loopback && !localHost(r.Host) {
			write(w, http.StatusForbidden, Problem{"this port is on loopback: the Host header must be localhost or an IP address, not " + r.Host})
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
		next.ServeHTTP(w, r)
	})
}

func localHost(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	return host == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") || net.ParseIP(host) != nil
}

func onlyGet(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			write(w, http.StatusMethodNotAllowed, Problem{r.Method + " is not served here; GET is"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// longer extends the server's write deadline for responses that are slow by design.
func longer(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		deadline := time.Now().Add(profileTimeout)
		_ = http.NewResponseController(w).SetWriteDeadline(deadline)
		next.ServeHTTP(w, r)
	})
}

func write(w http.ResponseWriter, status int, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		status, body = http.StatusInternalServerError, []byte(`{"error":"cannot encode the response"}`)
	}
	writeJSON(w, status, append(body, '\n'))
}

func writeJSON(w http.ResponseWriter, status int, body []byte) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(body) // fails only if the client has gone
}
