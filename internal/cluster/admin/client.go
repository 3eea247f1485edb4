package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/raftstore"
)

// Errors of a request. The returned error has the other node's message.
var (
	ErrRefused  = errors.New("refused")
	ErrNoLeader = errors.New("no leader is known")
	ErrStarting = errors.New("the node is starting")
	ErrFailed   = errors.New("the request failed")
)

// responseError is the error in a response.
type responseError struct {
	message string
	is      error
}

func (e *responseError) Error() string { return e.message }
func (e *responseError) Unwrap() error { return e.is }

// Dial opens an admin connection; peer.Port and peer.Dialer have it.
type Dial interface {
	Dial(ctx context.Context, kind peer.Kind, addr string, id uint64) (*peer.Conn, error)
}

// Client sends requests to one node. Most are rare, so each has a connection of its own, unless it takes a [Line].
type Client struct {
	Dial Dial
	Addr string // host:port
	ID   uint64 // the expected node id; 0: any

	others []string // further addresses of the same node
}

// ClientOf returns a client of a member. It tries all known addresses: after a move the Raft configuration may have the old one.
func ClientOf(dial Dial, store *raftstore.Store, id uint64) *Client {
	return clientAt(dial, id, store.Addresses(id))
}

func clientAt(dial Dial, id uint64, addrs []string) *Client {
	c := &Client{Dial: dial, ID: id}
	if len(addrs) > 0 {
		c.Addr, c.others = addrs[0], addrs[1:]
	}
	return c
}

// Reachable reports whether the node accepts a connection.
func (c *Client) Reachable(ctx context.Context) bool {
	conn, err := c.connect(ctx)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func (c *Client) connect(ctx context.Context) (*peer.Conn, error) {
	return peer.DialFirst(ctx, append([]string{c.Addr}, c.others...), func(ctx context.Context, addr string) (*peer.Conn, error) {
		return c.Dial.Dial(ctx, peer.Admin, addr, c.ID)
	})
}

// Standing returns the node's bootstrap status.
func (c *Client) Standing(ctx context.Context) (raftstore.Standing, error) {
	r, err := opStanding.At(ctx, c, None{})
	if err != nil {
		return raftstore.Standing{}, err
	}
	if r.Standing == nil {
		return raftstore.Standing{}, ErrMalformed
	}
	return *r.Standing, nil
}

// Members returns the members of the cluster, as the leader sees them.
func (c *Client) Members(ctx context.Context) (*Members, error) {
	r, err := opMembers.At(ctx, c, None{})
	if err != nil {
		return nil, err
	}
	if r.Members == nil {
		return nil, ErrMalformed
	}
	return r.Members, nil
}

// Node returns the node's report about itself.
func (c *Client) Node(ctx context.Context) (nodes.Report, error) {
	r, err := opNode.At(ctx, c, None{})
	if err != nil {
		return nodes.Report{}, err
	}
	if r.Report == nil {
		return nodes.Report{}, ErrMalformed
	}
	return *r.Report, nil
}

// Addresses returns the node's ports, as [Server.Addresses] does.
func (c *Client) Addresses(ctx context.Context) ([]byte, error) {
	r, err := opAddresses.At(ctx, c, None{})
	return r.Addresses, err
}

// Add adds a node without a vote.
func (c *Client) Add(ctx context.Context, id uint64, addr string) error {
	return c.command(ctx, opAdd, target{ID: id, Addr: addr})
}

// Promote gives a learner that has caught up a vote.
func (c *Client) Promote(ctx context.Context, id uint64) error {
	return c.command(ctx, opPromote, target{ID: id})
}

// Remove removes a node; of the leader, leadership is transferred first.
func (c *Client) Remove(ctx context.Context, id uint64) error {
	return c.command(ctx, opRemove, target{ID: id})
}

// Transfer transfers leadership to a voter; 0 selects the one with the longest log.
func (c *Client) Transfer(ctx context.Context, id uint64) error {
	return c.command(ctx, opTransfer, target{ID: id})
}

// Snapshot makes the node take a snapshot.
func (c *Client) Snapshot(ctx context.Context) error { return c.command(ctx, opSnapshot, target{}) }

func (c *Client) command(ctx context.Context, op Op[target, None], t target) error {
	_, err := op.At(ctx, c, t)
	return err
}

// err returns the error in a response.
func (r response) err(codes map[string]error) error {
	if is, ok := codes[r.Code]; ok {
		return &responseError{r.Error, is}
	}
	switch r.Code {
	case codeOK:
		return nil
	case codeRefused:
		return &responseError{r.Error, ErrRefused}
	case CodeNoLeader:
		return &responseError{r.Error, ErrNoLeader}
	case codeStarting:
		return &responseError{r.Error, ErrStarting}
	}
	return &responseError{r.Error, ErrFailed}
}

// roundTrip sends one request and reads its response, which may hold an error of the other node.
func (c *Client) roundTrip(ctx context.Context, head request, req, resp any) (r response, err error) {
	conn, err := c.connect(ctx)
	if err != nil {
		return r, err
	}
	defer func() { _ = conn.Close() }()
	return c.exchange(ctx, conn, head, req, resp)
}

// exchange is roundTrip on an open connection.
func (c *Client) exchange(ctx context.Context, conn *peer.Conn, head request, req, resp any) (r response, err error) {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	if deadline, ok := ctx.Deadline(); ok {
		head.WaitMs = max(1, time.Until(deadline).Milliseconds()*2/3)
	}
	if err := writeFrame(conn, head, req); err != nil {
		return r, c.noResponse(ctx, err)
	}
	if err := readFrame(conn, &r, resp); err != nil {
		return r, c.noResponse(ctx, err)
	}
	return r, nil
}

func (c *Client) noResponse(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		err = ctx.Err()
	} else if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	return fmt.Errorf("the node at %s did not answer: %w", c.Addr, err)
}
