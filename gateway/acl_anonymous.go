package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// anonymous has the rights of all clients without a login. To Kafka they are the same user, User:ANONYMOUS, as is the daemon itself then,
// so it asks once for all of them, on its own connections. What it knows is kept over a restart (Server.KnownRights).
type anonymous struct {
	srv *Server
	// guard is a yes while Kafka has no authorizer: then everybody may do everything, and nothing else is asked.
	guard grant

	probing chan struct{} // a lock, held during a probe; not a mutex, so that testing/synctest sees its waiters as blocked
	away    atomic.Int64  // until when it is not asked again, because it did not answer; by the server's clock

	mu    sync.Mutex
	known map[right]*grant
}

// maxAnonymous bounds the rights that are remembered for all clients together.
const maxAnonymous = 100_000

// awayFor is how long Kafka is left alone after it did not answer: thousands of clients may wait.
const awayFor = time.Second

func (a *anonymous) grant(r right) *grant {
	a.mu.Lock()
	defer a.mu.Unlock()
	g := a.known[r]
	if g == nil {
		if a.known == nil || len(a.known) >= maxAnonymous {
			a.known = make(map[right]*grant)
		}
		g = &grant{right: r}
		a.known[r] = g
	}
	return g
}

// unguarded says whether Kafka has no authorizer. It waits for Kafka only if nobody has asked for a while.
func (a *anonymous) unguarded(now int64) bool {
	cache := a.srv.cfg.Rights.Cache
	state := a.guard.state.Load()
	switch {
	case state == 0, time.Duration(now-state>>1) >= cache && (cache == 0 || a.guard.asked.Load() == 0):
		a.ask([]*grant{&a.guard})
	case a.guard.needsRenewal(now, cache):
		a.renew(&a.guard)
	}
	return a.guard.state.Load()&1 == 1
}

// renew asks for rights of one kind again, in the background.
func (a *anonymous) renew(grants ...*grant) {
	now := a.srv.clock()
	if now < a.away.Load() {
		return
	}
	due := slices.DeleteFunc(slices.Clone(grants), func(g *grant) bool { return !g.asked.CompareAndSwap(0, now) })
	if len(due) == 0 {
		return
	}
	a.srv.done.Go(func() {
		a.ask(due)
		for _, g := range due {
			g.asked.Store(0)
		}
	})
}

// ask asks Kafka for rights of one kind. What it does not say stays as it is.
func (a *anonymous) ask(grants []*grant) {
	since := a.srv.clock()
	a.probing <- struct{}{}
	defer func() { <-a.probing }()
	now := a.srv.clock()
	if now < a.away.Load() {
		return
	}
	grants = slices.DeleteFunc(slices.Clone(grants), func(g *grant) bool { return g.state.Load()>>1 >= since }) // somebody else has asked meanwhile
	if len(grants) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(a.srv.ctx, kafka.RequestTimeout)
	defer cancel()
	if grants[0] == &a.guard {
		v, err := a.askGuard(ctx)
		if err != nil {
			a.away.Store(a.srv.clock() + int64(awayFor))
			return
		}
		a.guard.record(v, now)
		return
	}
	for _, q := range a.srv.probes(grants, -1) {
		resp, err := a.request(ctx, q.probe.Req)
		if err != nil {
			a.away.Store(a.srv.clock() + int64(awayFor))
			return
		}
		for i, v := range q.probe.Verdicts(resp) {
			q.grants[i].record(v, now)
		}
	}
}

// askGuard asks for the access control lists of a principal that nobody is. Without an authorizer that is an error of its own.
func (a *anonymous) askGuard(ctx context.Context) (acl.Verdict, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	nobody := "User:" + kafka.SoftwareName + "-asks"
	req.Principal, req.ResourceType, req.ResourcePatternType = &nobody, kmsg.ACLResourceTypeGroup, kmsg.ACLResourcePatternTypeLiteral
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := a.request(ctx, req)
	if err != nil {
		return acl.Unknown, err
	}
	if resp.(*kmsg.DescribeACLsResponse).ErrorCode == kerr.SecurityDisabled.Code {
		return acl.Allowed, nil
	}
	return acl.Denied, nil
}

// request asks one broker after another until one answers, and never looks for a coordinator: any broker knows. Each is asked twice, as
// the connection may have ended since it was used last, which shows only now.
func (a *anonymous) request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	err = kafka.ErrUnknownBroker
	for _, id := range a.srv.dir.known.Table().IDs() {
		for range 2 {
			if resp, err = a.srv.dir.known.Client().Broker(int(id)).Request(ctx, req); err == nil || ctx.Err() != nil {
				return resp, err
			}
		}
	}
	return nil, err
}

// rightsFormat is the version of what KnownRights writes.
const rightsFormat = 1

// keptRights are the rights of clients without a login as they are kept on disk.
type keptRights struct {
	Format    int        `json:"format"`
	Unguarded bool       `json:"unguarded"` // Kafka has no authorizer
	Allowed   []keptName `json:"allowed"`
}

type keptName struct {
	Kind      string `json:"kind"`
	Operation string `json:"operation"`
	Name      string `json:"name"`
}

// KnownRights returns what clients without a login may do, for a daemon that has to start while Kafka is away. Nil: Kafka has not said
// anything.
func (s *Server) KnownRights() []byte {
	a := &s.anonymous
	if s.cfg.Rights.Mode == RightsOff || s.cfg.SASL || a.guard.state.Load() == 0 {
		return nil
	}
	kept := keptRights{Format: rightsFormat, Unguarded: a.guard.state.Load()&1 == 1, Allowed: []keptName{}}
	a.mu.Lock()
	for r, g := range a.known {
		if g.state.Load()&1 == 1 && r.kind != acl.Transaction { // no transaction runs while Kafka is away
			kept.Allowed = append(kept.Allowed, keptName{r.kind.String(), r.op.String(), r.name})
		}
	}
	a.mu.Unlock()
	slices.SortFunc(kept.Allowed, func(x, y keptName) int {
		return strings.Compare(x.Kind+" "+x.Operation+" "+x.Name, y.Kind+" "+y.Operation+" "+y.Name)
	})
	out, err := json.Marshal(kept)
	if err != nil {
		panic(fmt.Sprintf("the known rights are plain data, but: %v", err))
	}
	return out
}

// RestoreRights puts back what KnownRights returned; call it before Start. Kafka is asked nevertheless as soon as it answers. Nil: an
// earlier release kept nothing, under which everybody could do everything.
func (s *Server) RestoreRights(data []byte) error {
	a := &s.anonymous
	if data == nil {
		a.guard.state.Store(longAgo | 1)
		return nil
	}
	var kept keptRights
	if err := json.Unmarshal(data, &kept); err != nil {
		return fmt.Errorf("the stored rights are damaged: %w", err)
	}
	if kept.Format != rightsFormat {
		return fmt.Errorf("the stored rights have the format %d, this program knows %d", kept.Format, rightsFormat)
	}
	known := make(map[right]*grant, len(kept.Allowed))
	for _, k := range kept.Allowed {
		r, err := k.right()
		if err != nil {
			return fmt.Errorf("the stored rights are damaged: %w", err)
		}
		g := &grant{right: r}
		g.state.Store(longAgo | 1)
		known[r] = g
	}
	a.known = known
	if a.guard.state.Store(longAgo); kept.Unguarded {
		a.guard.state.Store(longAgo | 1)
	}
	return nil
}

// longAgo dates the verdicts of an earlier run, so that they count as expired.
const longAgo = -int64(1<<61) << 1

var errRight = errors.New("a right that nobody asks for")

func (k keptName) right() (right, error) {
	for _, kind := range []acl.Kind{acl.Group, acl.Topic, acl.Cluster} {
		for _, op := range []acl.Operation{acl.Read, acl.Delete, acl.Describe} {
			if kind.String() == k.Kind && op.String() == k.Operation {
				return right{kind, op, k.Name}, nil
			}
		}
	}
	return right{}, fmt.Errorf("%s %s: %w", k.Operation, k.Kind, errRight)
}
