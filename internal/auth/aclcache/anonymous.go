package aclcache

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// anonymous caches the permissions of clients without a login. To Kafka they and the daemon are all User:ANONYMOUS, so one probe on the
// daemon's own connections covers them all. The cache survives a restart; see [Cache.Encode].
type anonymous struct {
	ctx context.Context
	cfg Config
	// authorizerOff is Allowed while Kafka has no authorizer. Then everything is permitted, and nothing else is probed.
	authorizerOff Grant

	probing  chan struct{} // a lock, held during a probe; not a mutex, so that testing/synctest sees its waiters as blocked
	quickest int32         // the broker that has responded last; guarded by probing
	retryAt  atomic.Int64  // no probe is sent before this time of Config.Clock, because the last one failed

	mu       sync.Mutex
	verdicts map[permission]*Grant
}

// maxAnonymous bounds the cached permissions of all anonymous clients together.
const maxAnonymous = 100_000

// probeBackoff is the pause after a failed probe. Without it, each of thousands of clients would wait for its own timeout.
const probeBackoff = time.Second

func (a *anonymous) grant(r permission) *Grant {
	a.mu.Lock()
	defer a.mu.Unlock()
	g := a.verdicts[r]
	if g == nil {
		if a.verdicts == nil || len(a.verdicts) >= maxAnonymous {
			a.verdicts = make(map[permission]*Grant)
		}
		g = &Grant{permission: r}
		a.verdicts[r] = g
	}
	return g
}

// noAuthorizer reports whether Kafka has no authorizer. It blocks only if the cached result has expired.
func (a *anonymous) noAuthorizer(now int64) bool {
	ttl := a.cfg.TTL
	state := a.authorizerOff.state.Load()
	switch {
	case state == 0, time.Duration(now-state>>1) >= ttl && (ttl == 0 || a.authorizerOff.probedAt.Load() == 0):
		a.probe([]*Grant{&a.authorizerOff})
	case a.authorizerOff.needsRenewal(now, ttl):
		a.renew(&a.authorizerOff)
	}
	return a.authorizerOff.state.Load()&1 == 1
}

// renew probes permissions of one kind again, in the background.
func (a *anonymous) renew(grants ...*Grant) {
	now := a.cfg.Clock()
	if now < a.retryAt.Load() {
		return
	}
	due := slices.DeleteFunc(slices.Clone(grants), func(g *Grant) bool { return !g.probedAt.CompareAndSwap(0, now) })
	if len(due) == 0 {
		return
	}
	a.cfg.Go(func() {
		a.probe(due)
		for _, g := range due {
			g.probedAt.Store(0)
		}
	})
}

// probe checks permissions of one kind with Kafka. Entries without a verdict keep their state.
func (a *anonymous) probe(grants []*Grant) {
	since := a.cfg.Clock()
	a.probing <- struct{}{}
	defer func() { <-a.probing }()
	now := a.cfg.Clock()
	if now < a.retryAt.Load() {
		return
	}
	grants = slices.DeleteFunc(slices.Clone(grants), func(g *Grant) bool { return g.state.Load()>>1 >= since }) // probed while this call waited for the lock
	if len(grants) == 0 {
		return
	}
	verdicts, ok := a.askAny(grants)
	if !ok {
		a.retryAt.Store(a.cfg.Clock() + int64(probeBackoff))
		return
	}
	for g, v := range verdicts {
		g.Record(v, now)
	}
}

// askNextAfter is how long a broker has to respond before the next one is asked too. It is well below the time between the renewal of a
// verdict on records and its end, so that a broker that hangs does not stop the records of the others.
const askNextAfter = recordsTTL / 5

// askAny returns the verdicts of the first broker that responds: any can authorize. It begins with the one that did so last time. A
// request that is overtaken runs on, since to cancel it would close a connection that others use.
func (a *anonymous) askAny(grants []*Grant) (map[*Grant]acl.Verdict, bool) {
	type outcome struct {
		broker   int32
		verdicts map[*Grant]acl.Verdict
		err      error
	}
	brokers := a.cfg.Metadata.Table().IDs()
	first := max(slices.Index(brokers, a.quickest), 0)
	outcomes := make(chan outcome, len(brokers))
	for asked, failed := 0, 0; failed < len(brokers); {
		var impatient <-chan time.Time
		if asked < len(brokers) {
			broker := brokers[(first+asked)%len(brokers)]
			asked++
			a.cfg.Go(func() {
				verdicts, err := a.ask(broker, grants)
				outcomes <- outcome{broker, verdicts, err}
			})
			impatient = time.After(a.cfg.Metadata.Patience(askNextAfter))
		}
		select {
		case o := <-outcomes:
			if o.err == nil {
				a.quickest = o.broker
				return o.verdicts, true
			}
			failed++
		case <-impatient:
		}
	}
	return nil, false
}

// ask returns one broker's verdicts on permissions of one kind.
func (a *anonymous) ask(broker int32, grants []*Grant) (map[*Grant]acl.Verdict, error) {
	ctx, cancel := context.WithTimeout(a.ctx, a.cfg.Metadata.Patience(kafka.RequestTimeout))
	defer cancel()
	if grants[0] == &a.authorizerOff {
		v, err := a.probeAuthorizer(ctx, broker)
		return map[*Grant]acl.Verdict{grants[0]: v}, err
	}
	verdicts := make(map[*Grant]acl.Verdict, len(grants))
	for _, q := range probesFor(a.cfg.Metadata, grants, -1) {
		resp, err := a.request(ctx, broker, q.Req)
		if err != nil {
			return nil, err
		}
		for i, v := range q.Verdicts(resp) {
			verdicts[q.grants[i]] = v
		}
	}
	return verdicts, nil
}

// probeAuthorizer describes the ACLs of an unused principal. Without an authorizer, Kafka responds with SECURITY_DISABLED.
func (a *anonymous) probeAuthorizer(ctx context.Context, broker int32) (acl.Verdict, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	principal := "User:" + kafka.SoftwareName + "-asks"
	req.Principal = &principal
	req.ResourceType = kmsg.ACLResourceTypeGroup
	req.ResourcePatternType = kmsg.ACLResourcePatternTypeLiteral
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := a.request(ctx, broker, req)
	if err != nil {
		return acl.Unknown, err
	}
	if resp.(*kmsg.DescribeACLsResponse).ErrorCode == kerr.SecurityDisabled.Code {
		return acl.Allowed, nil
	}
	return acl.Denied, nil
}

// request makes two attempts, because a closed connection is detected only by using it.
func (a *anonymous) request(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	to := a.cfg.Metadata.ClientFor(kafka.ForACLs).Broker(int(broker))
	resp, err := to.Request(ctx, req)
	if err != nil && ctx.Err() == nil {
		return to.Request(ctx, req)
	}
	return resp, err
}
