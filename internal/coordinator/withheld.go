package coordinator

import (
	"context"
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

const (
	// withheldLife outlasts the longest pause of a crash loop on Kubernetes.
	withheldLife = 6 * time.Minute
	// maxWithheld bounds the groups: a refused client can name any.
	maxWithheld = 100
)

// withheldTasks has the last reason for which each group was refused tasks, until its next assignment. A refused join or assignment
// leaves no trace in the group itself. Only the loop uses it.
type withheldTasks map[string]withholding

type withholding struct {
	reason string
	at     time.Time
}

func (all withheldTasks) note(now time.Time, n *event.Notice) {
	switch n.Kind { //nolint:exhaustive // other events say nothing about tasks.
	case event.TasksWithheld:
		delete(all, n.Group)
		all.expire(now)
		if len(all) < maxWithheld {
			all[n.Group] = withholding{n.Reason, now}
		}
	case event.AssignmentStored, event.GroupDeleted:
		delete(all, n.Group)
	}
}

func (all withheldTasks) expire(now time.Time) {
	maps.DeleteFunc(all, func(_ string, w withholding) bool { return now.Sub(w.at) > withheldLife })
}

// RefusedTasks returns, by group, when and why a scaling has lately refused a join or an assignment. It fails unless this daemon leads.
func (l *Loop) RefusedTasks(ctx context.Context) (map[string]string, error) {
	reasons := make(map[string]string)
	err := l.whileLeading(ctx, func(*image.State) {
		now := l.cfg.Clock.Now()
		l.withheld.expire(now)
		for group, w := range l.withheld {
			reasons[group] = "refused " + now.Sub(w.at).Truncate(time.Second).String() + " ago: " + w.reason
		}
	})
	if err != nil {
		return nil, err
	}
	return reasons, nil
}
