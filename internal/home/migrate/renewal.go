package migrate

import (
	"time"
)

// The mirror writes only the offsets that have changed. But Kafka lets each offset expire by the time of its own last commit, so the others
// are written again now and then. That is a renewal.
//
// The link's RetainedSince is the time of the last renewal. While the group has a later commit, the next renewal follows within
// renewAfter. So Kafka keeps each offset for its whole retention after the group's last commit, and for that long an offset that Kafka
// lacks is known to have been deleted.

const maxRenewAfter = 10 * time.Minute

// renewAfter is half the brokers' retention, or of the lowest possible one if that is not known.
func (m *Mirror) renewAfter() time.Duration {
	return min(max(m.cfg.Directory.GroupSettings().Retention(), minRetention)/2, maxRenewAfter)
}

// renew widens a job's commit to all offsets if that is due, or else notes when it will be. now precedes the read of onKafka.
func (j *job) renew(onKafka *Group, now time.Time, after time.Duration) {
	if !j.renewable || j.standing < guarded && onKafka.expiresAsGroup || j.authority == kafkaAuthority {
		return
	}
	last := termsOf(j.LinkedGroup).RetainedSince
	if j.commit == nil && (last == 0 || j.LastCommit <= last) {
		return
	}
	leaving := j.standing >= handingOver && !onKafka.expiresAsGroup // a group that returns gets no later renewal
	if due := time.UnixMilli(last).Add(after); now.Before(due) && !leaving {
		j.renewAt = due
		return
	}
	j.commit = j.want
	if j.after == nil {
		j.after = new(*j.before)
	}
}

// dueRenewals returns and forgets the groups whose time has come.
func (m *Mirror) dueRenewals(now time.Time) (groups []string) {
	for group, at := range m.renewals {
		if !now.Before(at) {
			groups = append(groups, group)
			delete(m.renewals, group)
		}
	}
	return groups
}
