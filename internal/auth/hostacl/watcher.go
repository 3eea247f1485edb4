package hostacl

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Kafka can only list all ACLs, not those with a host, and does not announce a change. The pause between two reads therefore grows with
// their number: a revocation takes effect within a second on most clusters, and costs a large one no more than a small one.
const (
	minPause    = time.Second
	maxPause    = time.Minute // also without an authorizer, which takes a restart of the brokers to add
	pausePerACL = time.Millisecond
)

// readTimeout is that of Kafka's clients. A list of many ACLs takes far longer than the daemon's other requests.
const readTimeout = 30 * time.Second

// A Watcher keeps the [Rules] current. Refresh and Run must not overlap; the other methods are safe for concurrent use.
type Watcher struct {
	kafka *kafka.Directory
	log   *zap.Logger

	rules atomic.Pointer[Rules] // nil until Kafka has responded
	known chan struct{}         // closed when there are rules

	pause      time.Duration // until the next read
	addressDue bool          // the last search for the daemon's address has failed, and may succeed with the same ACLs
}

// NewWatcher returns a watcher that has no rules yet.
func NewWatcher(directory *kafka.Directory, log *zap.Logger) *Watcher {
	return &Watcher{kafka: directory, log: log, known: make(chan struct{}), pause: minPause}
}

// Rules returns the same value until the ACLs change; nil until Kafka has responded.
func (w *Watcher) Rules() *Rules { return w.rules.Load() }

// Await returns the rules once there are some.
func (w *Watcher) Await(ctx context.Context) (*Rules, error) {
	select {
	case <-w.known:
		return w.Rules(), nil
	case <-ctx.Done():
		return nil, fmt.Errorf("the daemon has not read Kafka's ACLs yet: %w", ctx.Err())
	}
}

// Run refreshes the rules until ctx ends. While Kafka is down the last ones stay in force.
func (w *Watcher) Run(ctx context.Context) {
	for await.Sleep(ctx, w.pause) {
		before := w.Rules()
		switch err := w.Refresh(ctx); {
		case errors.Is(err, ErrForbidden) && w.Rules() != before:
			w.log.Error("new clients are refused", zap.Error(err))
		case err != nil:
			w.log.Debug("cannot read the ACLs", zap.Error(err))
		case before != nil && before.forbidden:
			w.log.Info("the daemon's user may read Kafka's ACLs again, so new clients are accepted")
		}
	}
}

// Refresh reads the ACLs once. It returns [ErrForbidden] if the daemon may not.
func (w *Watcher) Refresh(ctx context.Context) error {
	read, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	acls, err := kafka.ReadACLs(read, w.kafka.ClientFor(kafka.ForACLs))
	switch {
	case errors.Is(err, kafka.ErrNoAuthorizer):
		w.pause = maxPause
	case errors.Is(err, kafka.ErrACLsWithheld):
		w.forbid()
		return ErrForbidden
	case err != nil:
		return err
	default:
		w.pause = min(max(time.Duration(len(acls))*pausePerACL, minPause), maxPause)
	}
	w.follow(ctx, acls)
	return nil
}

func (w *Watcher) forbid() {
	w.pause = minPause
	var outdated Rules
	if last := w.Rules(); last != nil {
		outdated = *last
	}
	if !outdated.forbidden {
		outdated.forbidden = true
		w.publish(&outdated)
	}
}

// follow replaces the rules if the ACLs or the daemon's address have changed.
func (w *Watcher) follow(ctx context.Context, acls []kafka.ACL) {
	byHost := NamingHosts(acls)
	if len(byHost) == 0 {
		acls = nil // none can favour a client, so their changes are of no interest
	}
	last := w.Rules()
	changed := last == nil || last.forbidden || !slices.Equal(last.all, acls)
	var daemon netip.Addr
	if last != nil {
		daemon = last.daemon
	}
	if acls != nil && (changed || w.addressDue) {
		// A new address of the daemon needs new ACLs, and so does the right to find it out.
		found, err := w.ownAddress(ctx)
		if err != nil && changed {
			w.log.Warn("cannot find out at which address Kafka sees the daemon",
				zap.Error(err))
		}
		w.addressDue = err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed)
		if err == nil && found != daemon {
			daemon, changed = found, true
		}
	}
	if !changed {
		return
	}
	if acls != nil {
		w.log.Info("some ACLs name a host: clients that would get around them through the daemon are refused", zap.Int("acls", len(byHost)), zap.Stringer("daemon", daemon))
	}
	w.publish(newRules(acls, daemon))
}

func (w *Watcher) publish(r *Rules) {
	if w.rules.Swap(r) == nil {
		close(w.known)
	}
}
