package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	idleTimeout    = time.Minute            // the longest pause between two requests of a connection
	requestTimeout = 10 * time.Second       // for handling one request
	retryPause     = 100 * time.Millisecond // between tries to find the leader
)

// Server serves the requests of one node.
type Server struct {
	NodeID uint64
	Dial   Dial // nil: a single node
	Logger *zap.Logger
	// Release is this daemon's, for the refusal of an old one.
	Release string

	// Self returns the node's report about itself.
	Self func() nodes.Report
	// Data reports whether a node has announced --role data. May be nil.
	Data func(id uint64) bool
	// Register commits an announcement, on the leader. An error that wraps [cluster.ErrRefused] is final.
	Register func(ctx context.Context, n nodes.Node) error
	// Addresses returns the node's ports in JSON, for the operator's commands.
	Addresses func() []byte

	handlers map[string]handler // by name; fixed once the server serves
	founding atomic.Pointer[raftstore.Standing]
	store    atomic.Pointer[raftstore.Store]
	refusals refusals
}

// NewServer returns a server that has the operations of membership. [Op.Handle] adds others.
func NewServer(id uint64, dial Dial, log *zap.Logger) *Server {
	s := &Server{NodeID: id, Dial: dial, Logger: log, handlers: make(map[string]handler)}
	s.handleMembership()
	return s
}

// Schemas describes the registered operations, by name.
func (s *Server) Schemas() map[string]Schema {
	all := make(map[string]Schema)
	for name, h := range s.handlers {
		all[name] = h.schema
	}
	return all
}

// Founding sets the bootstrap status that the node reports until its store is open.
func (s *Server) Founding(st raftstore.Standing) { s.founding.Store(&st) }

// Open sets the store, once it is open.
func (s *Server) Open(store *raftstore.Store) { s.store.Store(store) }

// Serve serves the requests of one connection until it ends; it is a handler of peer.Port.
func (s *Server) Serve(c *peer.Conn) {
	defer func() { _ = c.Close() }()
	for {
		if err := s.serveNext(c); err != nil {
			if errors.Is(err, ErrMalformed) {
				s.Logger.Warn("closing an admin connection after a malformed request", zap.Stringer("from", c.RemoteAddr()), zap.Error(err))
			}
			return
		}
	}
}

func (s *Server) serveNext(c *peer.Conn) error {
	_ = c.SetDeadline(time.Now().Add(idleTimeout))
	var head request
	var body json.RawMessage
	if err := readFrame(c, &head, &body); err != nil {
		return err
	}
	_ = c.SetDeadline(time.Now().Add(requestTimeout + idleTimeout))
	if r := s.refuseUnnamed(c, &head); r != nil {
		return writeFrame(c, r)
	}
	h, known := s.handlers[head.Op]
	if !known {
		return writeFrame(c, s.unknown(head.Op))
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	resp, r, err := h.serve(ctx, head, body)
	cancel()
	if err != nil {
		return err
	}
	return writeFrame(c, r, resp)
}

// refuseUnnamed refuses a caller whose certificate names no member, and returns nil otherwise. An empty node still reports its bootstrap
// status: a cluster requests it before the node can know the members.
func (s *Server) refuseUnnamed(c *peer.Conn, req *request) *response {
	if !c.Unnamed() {
		return nil
	}
	if store := s.store.Load(); store != nil && req.Op == opStanding.Name && store.Standing().Empty {
		return nil
	}
	return &response{Code: codeStarting, Error: fmt.Sprintf("node %d does not know the members of the cluster yet, and the certificate names no configured peer", s.NodeID)}
}

func (s *Server) starting() response {
	return response{codeStarting, fmt.Sprintf("node %d has not opened its log yet", s.NodeID)}
}

func (s *Server) unknown(op string) response {
	if s.store.Load() == nil {
		return s.starting()
	}
	return response{codeRefused, fmt.Sprintf("node %d does not know the request %q", s.NodeID, op)}
}

// codedError is a handler's error that names its own code.
type codedError struct{ r response }

func (e codedError) Error() string { return e.r.Error }

// Refuse returns an error for a handler, which the caller gets as [ErrRefused].
func Refuse(reason string) error { return codedError{response{codeRefused, reason}} }

// outcome turns an error of a handler into a response.
func outcome(err error, codes map[string]error) response {
	if err == nil {
		return response{}
	}
	if coded, ok := errors.AsType[codedError](err); ok {
		return coded.r
	}
	text := raftstore.Sentence(err).Error()
	for code, is := range codes {
		if errors.Is(err, is) {
			return response{Code: code, Error: text}
		}
	}
	switch {
	case errors.Is(err, raftstore.ErrRefused), errors.Is(err, cluster.ErrRefused):
		return response{Code: codeRefused, Error: text}
	case errors.Is(err, raftstore.ErrNotLeader):
		return response{Code: CodeNoLeader, Error: text}
	}
	return response{Code: codeFailed, Error: text}
}
