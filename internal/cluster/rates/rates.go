// Package rates runs one daemon's part in the rate limits of groups, whose rules are in package rate. It keeps the daemon's buckets, and
// renews their shares at the leader, which keeps the ledgers.
package rates

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch/rate"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	// leaderTimeout is how long a frozen leader holds up a round, or a connection's first fetch.
	leaderTimeout = time.Second
	// nameBytes bounds the names in one request, and demandBytes is the rest of a demand. JSON may take six bytes for one of a name.
	nameBytes   = admin.MaxFrame / 8
	demandBytes = 32
)

var (
	// opShares brings demands to the node that the sender takes for the leader.
	opShares = admin.Op[sharesRequest, sharesResponse]{Name: "rate-shares", Place: admin.Receiver}
	opLimits = admin.Op[limitsRequest, limitsResponse]{Name: "rate-limits", Place: admin.Leader}
)

type sharesRequest struct {
	Node    uint64        `json:"node,omitempty"`
	Number  int64         `json:"number,omitempty"` // grows with each request
	Demands []rate.Demand `json:"demands,omitempty"`
}

type sharesResponse struct {
	Shares map[string]rate.Grant `json:"shares,omitempty"` // by group; a missing one is not renewed
}

type limitsRequest struct {
	ClientID []byte `json:"client_id,omitempty"`
	Host     string `json:"host,omitempty"`
}

type limitsResponse struct {
	Limits []lane.RateLimit `json:"limits,omitempty"`
}

// Node is what the package needs of its daemon. The log is open.
type Node interface {
	ID() uint64
	Leads() bool
	Loop() *coordinator.Loop
	Store() *raftstore.Store
	Membership() (*nodes.Image, []raftstore.Member)
	ClientOf(id uint64) *admin.Client
}

// Service implements serve.Rates. It is safe for concurrent use.
type Service struct {
	node  Node
	admin *admin.Server

	mu      sync.Mutex
	buckets map[string]*rate.Bucket
	ledgers map[string]*rate.Ledger
	ledAt   time.Time // when this daemon was last asked as the leader
}

// New registers the service's peer operations.
func New(node Node, server *admin.Server) *Service {
	svc := &Service{node: node, admin: server, buckets: make(map[string]*rate.Bucket), ledgers: make(map[string]*rate.Ledger)}
	opShares.Handle(server, svc.serveShares)
	opLimits.Handle(server, svc.serveLimits)
	return svc
}

// Any reports whether any group is limited.
func (svc *Service) Any() bool { return len(svc.node.Loop().MaxRates()) > 0 }

// Limits returns the limits of the groups that have a client as a member, by this daemon's replica.
func (svc *Service) Limits(c lane.Client) []lane.RateLimit { return svc.node.Loop().RateLimits(c) }

// NewestLimits is Limits by the leader, which knows of each assignment before its member does. ok is false if no leader responds.
func (svc *Service) NewestLimits(ctx context.Context, c lane.Client) (_ []lane.RateLimit, ok bool) {
	if leader, _ := svc.node.Store().Leader(); leader != 0 {
		ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
		defer cancel()
		if r, err := opLimits.AtLeader(ctx, svc.admin, limitsRequest{[]byte(c.ID), c.Host}); err == nil {
			return renamed(r.Limits, unquote), true
		}
	}
	return svc.Limits(c), false
}

func (svc *Service) serveLimits(_ context.Context, req limitsRequest) (limitsResponse, error) {
	if !svc.node.Leads() {
		return limitsResponse{}, raftstore.ErrNotLeader
	}
	return limitsResponse{renamed(svc.Limits(lane.Client{ID: string(req.ClientID), Host: req.Host}), strconv.Quote)}, nil
}

// unquote returns a group's name in a message. Names are quoted there, since JSON would replace bytes that are not UTF-8.
func unquote(quoted string) string {
	name, _ := strconv.Unquote(quoted) // no limited group has the empty name
	return name
}

func renamed(limits []lane.RateLimit, rename func(string) string) []lane.RateLimit {
	limits = slices.Clone(limits)
	for i := range limits {
		limits[i].Group = rename(limits[i].Group)
	}
	return limits
}

// Bucket returns this daemon's share of a group's rate; nil if the group is not limited.
func (svc *Service) Bucket(group string) *rate.Bucket {
	if svc.node.Loop().MaxRates()[group] == 0 {
		return nil
	}
	svc.mu.Lock()
	defer svc.mu.Unlock()
	if svc.buckets[group] == nil {
		svc.buckets[group] = new(rate.Bucket)
	}
	return svc.buckets[group]
}

// Committed returns a group's offsets of some whole partitions, by this daemon's replica; -1 where it has none.
func (svc *Service) Committed(group string, places []rate.Place) []int64 {
	offsets := slices.Repeat([]int64{-1}, len(places))
	svc.node.Loop().ReadImage(func(st *image.State) {
		for i, im := 0, st.Group(group); im != nil && i < len(places); i++ {
			p := places[i]
			if at, ok := im.Committed(p.Topic, st.PresentID(p.Topic, image.TopicID{}), p.Number); ok {
				offsets[i] = at.Offset
			}
		}
	})
	return offsets
}

// Shared returns the client id under which another reader takes from a group's rate, for each group that has one. The loop may call it.
func (svc *Service) Shared() map[string]string {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	shared := make(map[string]string)
	for group, l := range svc.ledgers {
		if use := l.Use(time.Now()); use != nil && use.SharedClientID != "" {
			shared[group] = use.SharedClientID
		}
	}
	return shared
}

// Use returns the leader's measurement of a limited group; nil if there is none yet. The loop may call it.
func (svc *Service) Use(group string) *lane.RateUse {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	if l := svc.ledgers[group]; l != nil {
		return l.Use(time.Now())
	}
	return nil
}

// Run renews this daemon's shares until ctx ends.
func (svc *Service) Run(ctx context.Context) {
	var line admin.Line
	defer line.Close()
	for number := time.Now().UnixNano(); await.Sleep(ctx, rate.Round); {
		rates := svc.node.Loop().MaxRates()
		svc.forget(rates)
		for groups := slices.Collect(maps.Keys(rates)); len(groups) > 0; number++ {
			req := sharesRequest{Node: svc.node.ID(), Number: number}
			for size := 0; size < nameBytes && len(groups) > 0; groups = groups[1:] {
				if b := svc.Bucket(groups[0]); b != nil {
					d := b.Demand(float64(rates[groups[0]]))
					d.Group = strconv.Quote(groups[0])
					req.Demands = append(req.Demands, d)
					size += len(d.Group) + len(d.Shared) + demandBytes
				}
			}
			svc.renew(ctx, &line, req)
		}
	}
}

// forget drops the state of the groups that are no longer limited, and the ledgers of a former leader.
func (svc *Service) forget(rates map[string]int32) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	maps.DeleteFunc(svc.buckets, func(group string, _ *rate.Bucket) bool { return rates[group] == 0 })
	maps.DeleteFunc(svc.ledgers, func(group string, _ *rate.Ledger) bool { return rates[group] == 0 || !svc.node.Leads() })
}

// renew asks the leader for shares. After a failure the last ones go on until their leases end.
func (svc *Service) renew(ctx context.Context, line *admin.Line, req sharesRequest) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	var r sharesResponse
	asked := time.Now()
	if leader, _ := svc.node.Store().Leader(); leader == req.Node {
		r, _ = svc.serveShares(ctx, req)
	} else if leader != 0 {
		r, _ = opShares.Along(ctx, line, svc.node.ClientOf(leader), req)
	}
	for group, share := range r.Shares {
		if b := svc.Bucket(unquote(group)); b != nil {
			b.Grant(share, asked)
		}
	}
}

func (svc *Service) serveShares(_ context.Context, req sharesRequest) (sharesResponse, error) {
	if !svc.node.Leads() {
		return sharesResponse{}, raftstore.ErrNotLeader
	}
	_, members := svc.node.Membership()
	rates, r := svc.node.Loop().MaxRates(), sharesResponse{make(map[string]rate.Grant)}
	svc.mu.Lock()
	defer svc.mu.Unlock()
	now := time.Now()
	if now.Sub(svc.ledAt) > 4*rate.Round { // this daemon was frozen, and another may have led meanwhile
		clear(svc.ledgers)
	}
	svc.ledAt = now
	for _, d := range req.Demands {
		group := unquote(d.Group)
		if rates[group] == 0 {
			continue
		}
		if svc.ledgers[group] == nil {
			svc.ledgers[group] = new(rate.Ledger)
		}
		if share, ok := svc.ledgers[group].Grant(req.Node, len(members), req.Number, d, float64(rates[group]), now); ok {
			r.Shares[d.Group] = share
		}
	}
	return r, nil
}
