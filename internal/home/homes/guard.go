package homes

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
)

// owner is for [guardmember.Config].
func (d *Driver) owner(group string) guardmember.Owner {
	return ownerOf(d.loop.Home(group), time.Now())
}

// ownerOf takes a guard member without a mark for the group's own only while the record accounts for one.
func ownerOf(r home.Record, now time.Time) guardmember.Owner {
	leaving := r.Phase != home.None && now.Sub(time.UnixMilli(int64(r.Epoch))) < guardmember.DefaultSession
	return guardmember.Owner{
		Mark:     r.Mark,
		Unmarked: r.Phase.HasGuard() || r.Mark == 0 && (r.Phase == home.TakingOver || leaving),
	}
}

// Owns is for [migrate.Config].
func (d *Driver) Owns(group, memberID string) bool { return d.pool.Owns(group, memberID) }

// marked gives a record its mark, unless the group may have a guard member without one.
func (d *Driver) marked(old, next home.Record) home.Record {
	mayHaveGuard := old.Phase.HasGuard() || old.Phase == home.TakingOver || next.Phase.HasGuard()
	if next.Mark == 0 && next.Phase != home.None && !mayHaveGuard {
		next.Mark = uint64(time.Now().UnixNano())
	}
	return next
}

func (d *Driver) registerGauges() {
	gauge := func(name, help string, counts func(*published) bool) {
		promauto.With(d.cfg.Metrics).NewGaugeFunc(prometheus.GaugeOpts{Namespace: "coordinatord", Name: name, Help: help}, func() (n float64) {
			d.mu.Lock()
			defer d.mu.Unlock()
			for _, r := range d.runners {
				if counts(&r.state) {
					n++
				}
			}
			return n
		})
	}
	gauge("groups_unguarded", "Running groups whose guard member is lost, refused or overdue.", func(p *published) bool { return p.exposed || p.overdue() })
	gauge("groups_unproved", "Groups that stay on Kafka because the daemon's user lacks an ACL.", func(p *published) bool { return p.verdict.missing != "" })
	gauge("groups_contested", "Groups that cannot return while they run, and for which a member waits at Kafka.", func(p *published) bool { return p.holdsOff })
}

const overdueReason = "it has no guard member: that waits for Kafka, or for the guard members of other groups"

// overdue reports whether members have stopped waiting for a guard member that is on its way. The machine learns nothing until then.
func (p *published) overdue() bool {
	return !p.seeking.IsZero() && time.Since(p.seeking) >= maxGuardWait
}

// publishGuard warns of each lapse and each waiting newcomer once. The caller holds Driver.mu.
func (r *runner) publishGuard(view *handover.View, op handover.Op) {
	switch phase := view.Record.Phase; {
	case op == handover.Wait, view.Guard.Held, phase.AtKafka(), phase.Revokes(), len(view.Own.Members) == 0 && !view.Joining:
		r.state.seeking = time.Time{}
	case r.state.seeking.IsZero() && (op == handover.Join || op == handover.Resume):
		r.state.seeking = time.Now()
	}
	exposed, holdsOff := r.machine.Exposed(), r.machine.HoldsOff()
	if exposed && !r.state.exposed {
		r.warnings.Warn("a running group has no guard member: a consumer that starts on Kafka would get its partitions too",
			zap.String("group", r.group), zap.String("reason", r.machine.Reason()))
	}
	if holdsOff && !r.state.holdsOff {
		r.warnings.Warn("a member waits at Kafka until the group is empty on the daemon", zap.String("group", r.group), zap.String("reason", view.Own.Bound))
	}
	r.state.exposed, r.state.holdsOff = exposed, holdsOff
	if phase := view.Record.Phase; phase != home.None && phase != home.Unguarded {
		r.waiting = time.Time{}
	}
}
