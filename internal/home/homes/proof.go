package homes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// A group whose proof has failed gets one record, which makes Kafka its home at every gateway. Its machine then asks Kafka nothing, since
// each denial is a line in a broker's log. One goroutine repeats the proofs of all such groups in turn, and only a failure makes it pause.
// The verdicts are not replicated: a new leader's machine meets the denial once more.

const (
	// denialPause bounds the denials that the repeated proofs cause, however many groups there are.
	denialPause = time.Second
	// proofInterval is the least time between two repeated proofs of one group.
	proofInterval = 5 * time.Second
	// keepUnproved is how long such a group keeps its record at least, even if none of its clients uses the daemons.
	keepUnproved = time.Hour
)

// verdict is the leader's knowledge of the proof of a group whose home is Kafka. The zero value knows of no missing ACL.
type verdict struct {
	missing proof.MissingACL
	at      time.Time
	unused  bool // see [handover.View.Unused]
}

// Unproved is for [migrate.Config]. The record keeps the request's topics, because Kafka omits those that the daemon may not describe.
func (d *Driver) Unproved(group string, missing proof.MissingACL, topics []string) {
	if old := d.loop.Home(group); d.mayReplace(old) {
		next := old.Successor(home.OnKafka, time.Now().UnixMilli())
		next.Spec = home.Spec{Topics: topics}
		if d.store(context.Background(), group, old, next, missing.Error()) == nil {
			d.noteVerdict(group, missing)
		}
	}
}

// noteVerdict wakes the group's machine if the verdict has changed.
func (d *Driver) noteVerdict(group string, missing proof.MissingACL) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loop.Home(group).Phase != home.OnKafka {
		return
	}
	r := d.startLocked(group)
	if r == nil {
		return
	}
	if missing != r.state.verdict.missing {
		await.Signal(r.wake)
		if missing != "" {
			d.warnings.Warn("a group stays on Kafka, because the daemon could not give it back", zap.String("group", group), zap.Error(missing))
		}
	}
	r.state.verdict = verdict{missing: missing, at: time.Now()}
}

// MissingACL proves now that the daemon may take a group that is about to use some topics. It returns "" for a group that the daemon
// has already, and if Kafka cannot tell: no group is taken on that result.
//
// A request with topic ids may be unable to pass its gateway. So if it is the one that asks, a missing ACL also makes Kafka the home.
func (d *Driver) MissingACL(ctx context.Context, group string, topics ...string) proof.MissingACL {
	record := d.loop.Home(group)
	here := record.Phase != home.OnKafka && (record.Phase != home.None || d.loop.Stores(group) || d.loop.HasApp(group))
	if here || !d.cfg.Enabled() {
		return ""
	}
	if last := d.published(group).verdict; last.missing != "" && time.Since(last.at) < denialPause {
		return last.missing
	}
	missing, _ := errors.AsType[proof.MissingACL](d.prove(ctx, group, topics))
	byID := func(topic string) bool { _, ok := proof.IDOfName(topic); return ok }
	if missing != "" && record.Phase == home.None && slices.ContainsFunc(topics, byID) {
		d.Unproved(group, missing, topics)
	}
	return missing
}

// prove notes its verdict, if Kafka gives one.
func (d *Driver) prove(ctx context.Context, group string, topics []string) error {
	ctx, cancel := d.cfg.Directory.WithPatience(ctx, kafka.RequestTimeout, slack(&handover.Action{Op: handover.Probe}))
	defer cancel()
	err := d.mirror.Prove(ctx, group, topics, d.loop.Home(group).Spec.Topics)
	if missing, denied := errors.AsType[proof.MissingACL](err); denied || err == nil {
		d.noteVerdict(group, missing)
	}
	return err
}

// probe carries out [handover.Probe].
func (r *runner) probe(ctx context.Context, a *handover.Action) error {
	if len(a.Members) > 0 {
		if err := r.awaitTurn(ctx); err != nil {
			return err
		}
	} else if !r.cfg.Enabled() {
		return nil
	}
	return r.prove(ctx, r.group, a.Spec.Topics)
}

// explainDenial names the ACL for want of which an action has failed. For a group on Kafka it also brings the verdict up to date.
func (r *runner) explainDenial(ctx context.Context, record home.Record, err error) error {
	if _, named := errors.AsType[proof.MissingACL](err); named || outcomeOf(err) != handover.Denied {
		return err
	}
	if record.Phase == home.OnKafka && r.published(r.group).verdict.missing == "" {
		_ = r.prove(ctx, r.group, nil) // the machine sees the verdict
	}
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		return fmt.Errorf("%w: %w", proof.MissingACL("READ on the group "+r.group), err)
	}
	return err
}

// repeatProofs runs for a term. It goes by name, so the groups of a prefix that was granted are found together.
func (d *Driver) repeatProofs(ctx context.Context) {
	for await.Sleep(ctx, denialPause) {
		for _, group := range d.unprovedGroups() {
			if last := d.published(group).verdict; last.missing == "" || time.Since(last.at) < proofInterval || d.prove(ctx, group, nil) == nil {
				continue
			}
			d.noteUse(ctx, group)
			if !await.Sleep(ctx, denialPause) {
				return
			}
		}
	}
}

func (d *Driver) unprovedGroups() (groups []string) {
	d.mu.Lock()
	for group, r := range d.runners {
		if r.state.verdict.missing != "" {
			groups = append(groups, group)
		}
	}
	d.mu.Unlock()
	slices.Sort(groups)
	return groups
}

// noteUse asks the gateways whether an old record is still needed. The daemon may be unable to see that Kafka's group is gone.
func (d *Driver) noteUse(ctx context.Context, group string) {
	if time.Since(time.UnixMilli(d.loop.Home(group).Since)) < keepUnproved {
		return
	}
	members, err := d.queryMembers(ctx, group)
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.runners[group]; r != nil && !d.loop.Stores(group) && err == nil && len(members.list) == 0 {
		r.state.verdict.unused = true
		await.Signal(r.wake)
	}
}
