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

// anonymous caches the permissions of clients without a login. To Kafka they and the daemon are all User:ANONYMOUS, so one probe on the
// daemon's own connections covers them all. The cache survives a restart; see Server.KnownRights.
type anonymous struct {
	srv *Server
	// authorizerOff is Allowed while Kafka has no authorizer. Then everything is permitted, and nothing else is probed.
	authorizerOff grant

	probing chan struct{} // a lock, held during a probe; not a mutex, so that testing/synctest sees its waiters as blocked
	retryAt atomic.Int64  // no probe is sent before this time of the server's clock, because the last one failed

	mu       sync.Mutex
	verdicts map[permission]*grant
}

// maxAnonymous bounds the cached permissions of all anonymous clients together.
const maxAnonymous = 100_000

// probeBackoff is the pause after a failed probe. Without it, each of thousands of clients would wait for its own timeout.
const probeBackoff = time.Second

func (a *anonymous) grant(r permission) *grant {
	a.mu.Lock()
	defer a.mu.Unlock()
	g := a.verdicts[r]
	if g == nil {
		if a.verdicts == nil || len(a.verdicts) >= maxAnonymous {
			a.verdicts = make(map[permission]*grant)
		}
		g = &grant{permission: r}
		a.verdicts[r] = g
	}
	return g
}

// noAuthorizer reports whether Kafka has no authorizer. It blocks only if the cached result has expired.
func (a *anonymous) noAuthorizer(now int64) bool {
	cache := a.srv.cfg.Rights.Cache
	state := a.authorizerOff.state.Load()
	switch {
	case state == 0, time.Duration(now-state>>1) >= cache && (cache == 0 || a.authorizerOff.probedAt.Load() == 0):
		a.probe([]*grant{&a.authorizerOff})
	case a.authorizerOff.needsRenewal(now, cache):
		a.renew(&a.authorizerOff)
	}
	return a.authorizerOff.state.Load()&1 == 1
}

// renew probes permissions of one kind again, in the background.
func (a *anonymous) renew(grants ...*grant) {
	now := a.srv.clock()
	if now < a.retryAt.Load() {
		return
	}
	due := slices.DeleteFunc(slices.Clone(grants), func(g *grant) bool { return !g.probedAt.CompareAndSwap(0, now) })
	if len(due) == 0 {
		return
	}
	a.srv.done.Go(func() {
		a.probe(due)
		for _, g := range due {
			g.probedAt.Store(0)
		}
	})
}

// probe checks permissions of one kind with Kafka. Entries without a verdict keep their state.
func (a *anonymous) probe(grants []*grant) {
	since := a.srv.clock()
	a.probing <- struct{}{}
	defer func() { <-a.probing }()
	now := a.srv.clock()
	if now < a.retryAt.Load() {
		return
	}
	grants = slices.DeleteFunc(slices.Clone(grants), func(g *grant) bool { return g.state.Load()>>1 >= since }) // probed while this call waited for the lock
	if len(grants) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(a.srv.ctx, a.srv.dir.metadata.Patience(kafka.RequestTimeout))
	defer cancel()
	if grants[0] == &a.authorizerOff {
		v, err := a.probeAuthorizer(ctx)
		if err != nil {
			a.retryAt.Store(a.srv.clock() + int64(probeBackoff))
			return
		}
		a.authorizerOff.record(v, now)
		return
	}
	for _, q := range a.srv.probes(grants, -1) {
		resp, err := a.request(ctx, q.probe.Req)
		if err != nil {
			a.retryAt.Store(a.srv.clock() + int64(probeBackoff))
			return
		}
		for i, v := range q.probe.Verdicts(resp) {
			q.grants[i].record(v, now)
		}
	}
}

// probeAuthorizer describes the ACLs of an unused principal. Without an authorizer, Kafka responds with SECURITY_DISABLED.
func (a *anonymous) probeAuthorizer(ctx context.Context) (acl.Verdict, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	principal := "User:" + kafka.SoftwareName + "-asks"
	req.Principal, req.ResourceType, req.ResourcePatternType = &principal, kmsg.ACLResourceTypeGroup, kmsg.ACLResourcePatternTypeLiteral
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

// request tries one broker after another, without a coordinator lookup: any broker can authorize. Each broker gets two attempts, because
// a closed connection is detected only by using it.
func (a *anonymous) request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	err = kafka.ErrUnknownBroker
	for _, id := range a.srv.dir.metadata.Table().IDs() {
		for range 2 {
			if resp, err = a.srv.dir.metadata.ClientFor(kafka.ForACLs).Broker(int(id)).Request(ctx, req); err == nil || ctx.Err() != nil {
				return resp, err
			}
		}
	}
	return nil, err
}

// permissionsFormat is the format version of the result of KnownRights.
const permissionsFormat = 1

// storedPermissions is the stored form of the anonymous clients' permissions.
type storedPermissions struct {
	Format       int                `json:"format"`
	NoAuthorizer bool               `json:"unguarded"`
	Allowed      []storedPermission `json:"allowed"`
}

type storedPermission struct {
	Kind      string `json:"kind"`
	Operation string `json:"operation"`
	Name      string `json:"name"`
}

// KnownRights returns the cached permissions of clients without a login, encoded for a daemon that has to start while Kafka is down. It
// returns nil if there are none to store.
func (s *Server) KnownRights() []byte {
	a := &s.anonymous
	if s.cfg.Rights.Mode == RightsOff || s.cfg.SASL || a.authorizerOff.state.Load() == 0 {
		return nil
	}
	stored := storedPermissions{Format: permissionsFormat, NoAuthorizer: a.authorizerOff.state.Load()&1 == 1, Allowed: []storedPermission{}}
	a.mu.Lock()
	for r, g := range a.verdicts {
		if g.state.Load()&1 == 1 && r.kind != acl.Transaction { // no transaction runs while Kafka is down
			stored.Allowed = append(stored.Allowed, storedPermission{r.kind.String(), r.op.String(), r.name})
		}
	}
	a.mu.Unlock()
	slices.SortFunc(stored.Allowed, func(x, y storedPermission) int {
		return strings.Compare(x.Kind+" "+x.Operation+" "+x.Name, y.Kind+" "+y.Operation+" "+y.Name)
	})
	out, err := json.Marshal(stored)
	if err != nil {
		panic(fmt.Sprintf("cannot encode the cached permissions: %v", err))
	}
	return out
}

// RestoreRights loads a result of KnownRights; call it before Start. The permissions are checked again as soon as Kafka responds. nil
// stands for a release that stored none and enforced no ACLs: everything is permitted until Kafka responds.
func (s *Server) RestoreRights(data []byte) error {
	a := &s.anonymous
	if data == nil {
		a.authorizerOff.state.Store(expiredState | 1)
		return nil
	}
	var stored storedPermissions
	if err := json.Unmarshal(data, &stored); err != nil {
		return fmt.Errorf("cannot read the stored permissions: %w", err)
	}
	if stored.Format != permissionsFormat {
		return fmt.Errorf("cannot read the stored permissions: they have format %d, and this release supports format %d", stored.Format, permissionsFormat)
	}
	restored := make(map[permission]*grant, len(stored.Allowed))
	for _, k := range stored.Allowed {
		r, err := k.permission()
		if err != nil {
			return fmt.Errorf("cannot read the stored permissions: %w", err)
		}
		g := &grant{permission: r}
		g.state.Store(expiredState | 1)
		restored[r] = g
	}
	a.verdicts = restored
	if a.authorizerOff.state.Store(expiredState); stored.NoAuthorizer {
		a.authorizerOff.state.Store(expiredState | 1)
	}
	return nil
}

// expiredState is the grant.state of a verdict from an earlier run, with a date that makes it expired.
const expiredState = -int64(1<<61) << 1

var errUnknownPermission = errors.New("unknown operation or resource type")

func (k storedPermission) permission() (permission, error) {
	for _, kind := range []acl.Kind{acl.Group, acl.Topic, acl.Cluster} {
		for _, op := range []acl.Operation{acl.Read, acl.Delete, acl.Describe} {
			if kind.String() == k.Kind && op.String() == k.Operation {
				return permission{kind, op, k.Name}, nil
			}
		}
	}
	return permission{}, fmt.Errorf("%s %s: %w", k.Operation, k.Kind, errUnknownPermission)
}
