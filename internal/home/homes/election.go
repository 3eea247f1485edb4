package homes

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home"
)

// An outage can outlast the guard member's session. The members have then given up their partitions, Kafka may have assigned
// these to its own members, and the record still says that the group is guarded.

// replicaLag is ample time for a gateway to apply a record that the leader has applied.
const replicaLag = time.Second

// awaitResume holds a request until a new leader knows whether a guarded group still has its guard member, or gives up on Kafka.
func (d *Driver) awaitResume(ctx context.Context, group string) {
	for began := time.Now(); d.resumes(group, time.Since(began)); {
		if !awaitChange(ctx, d.nextChange(group)) {
			return
		}
	}
}

func (d *Driver) resumes(group string, held time.Duration) bool {
	if !d.leads.Load() || d.loop.Home(group).Phase != home.Guarded || d.pool.Status(group).Held {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[group]
	return time.Since(d.electedAt) < maxGuardWait && (r == nil || !r.syncIsDue(held))
}

// regains reports whether a heartbeat gets a member without partitions its assignment again, as one with all fields does.
func regains(req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	full := req.RebalanceTimeoutMillis != -1 && (req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil) && req.Topics != nil
	owns := slices.ContainsFunc(req.Topics, func(t kmsg.ConsumerGroupHeartbeatRequestTopic) bool { return len(t.Partitions) > 0 })
	return req.MemberEpoch > 0 && full && !owns
}

// admitRegain refuses such a heartbeat while its gateway may not know of a return, and would pass the assignment on.
func (d *Driver) admitRegain(ctx context.Context, group string) bool {
	d.awaitResume(ctx, group)
	record := d.loop.Home(group)
	if record.Phase == home.Returning && !d.pool.Status(group).Held {
		return time.Since(time.UnixMilli(int64(record.Epoch))).Abs() >= replicaLag // the epoch may come from another leader's clock
	}
	return !record.Phase.AtKafka()
}
