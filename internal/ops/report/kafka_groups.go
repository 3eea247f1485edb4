package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

const (
	// kafkaGroupsTimeout bounds the wait for Kafka's side of a list or description.
	kafkaGroupsTimeout = 2 * time.Second
	// kafkaListAge is how long Kafka's list of groups is reused: each open web page asks for it.
	kafkaListAge = 2 * time.Second
)

// kafkaList caches Kafka's groups.
type kafkaList struct {
	mu     sync.Mutex // held during a request
	read   time.Time
	groups map[string]httpapi.GroupSummary // replaced, never changed
}

// listKafka returns the groups that the daemon's user may describe, of the brokers that respond. Share groups are left out.
func (rep *Reporter) listKafka() map[string]httpapi.GroupSummary {
	l := &rep.list
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.read) < kafkaListAge {
		return l.groups
	}
	ctx, cancel := context.WithTimeout(rep.node.Context(), kafkaGroupsTimeout)
	defer cancel()
	l.groups = make(map[string]httpapi.GroupSummary)
	for _, shard := range rep.cfg.Directory().Client().RequestSharded(ctx, new(kmsg.ListGroupsRequest)) {
		if shard.Err != nil {
			continue
		}
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			if kind := cmp.Or(strings.ToLower(g.GroupType), "classic"); kind != "share" {
				l.groups[g.Group] = httpapi.GroupSummary{Group: g.Group, State: cmp.Or(g.GroupState, httpapi.StateUnknown), Type: kind, ProtocolType: g.ProtocolType}
			}
		}
	}
	l.read = time.Now()
	return l.groups
}

// shownFromKafka reports whether Kafka's group is the one to show under a name.
func (rep *Reporter) shownFromKafka(group string) bool {
	route := rep.parts.Homes.StoredRoute(group)
	return route.Kafka || route.New
}

// eachKafkaGroup visits the groups whose home is Kafka, and those that wait to be created. Groups in seen are left out; it adds to them.
func (rep *Reporter) eachKafkaGroup(seen map[string]bool, visit func(httpapi.GroupSummary)) {
	add := func(g httpapi.GroupSummary) {
		if !seen[g.Group] && rep.shownFromKafka(g.Group) {
			seen[g.Group] = true
			g.GroupHome = rep.parts.Homes.Describe(g.Group, true)
			visit(g)
		}
	}
	for _, g := range rep.listKafka() {
		add(g)
	}
	for name := range rep.parts.Homes.Mirror().Waiting() {
		add(httpapi.GroupSummary{Group: name, State: httpapi.StateUnknown})
	}
	for name, record := range rep.node.Loop().Homes() {
		if record.Phase.AtKafka() {
			add(httpapi.GroupSummary{Group: name, State: httpapi.StateUnknown})
		}
	}
}

// describeAtHome is like describe, but also finds the groups of Kafka.
func (rep *Reporter) describeAtHome(ctx context.Context, name string) (d coordinator.Description, onKafka, ok bool, err error) {
	d, ok, err = rep.describe(ctx, name)
	if err != nil {
		return d, false, false, err
	}
	if route := rep.parts.Homes.StoredRoute(name); !route.Kafka && (ok || !route.New) {
		return d, false, ok, nil
	}
	ctx, cancel := context.WithTimeout(ctx, rep.cfg.Directory().Patience(kafkaGroupsTimeout))
	defer cancel()
	d, ok, err = migrate.Client{Client: rep.cfg.Directory().Client()}.Describe(ctx, name)
	switch {
	case ok:
		return d, true, true, nil
	case rep.parts.Homes.Mirror().WaitsFor(name) != nil, rep.parts.Homes.Driver().Status(name).Phase.AtKafka():
		d.Group, d.State = name, httpapi.StateUnknown
		d.Generation = -1
		return d, true, true, nil
	case err != nil && !rep.parts.Homes.Takes(name) && !errors.Is(err, kerr.GroupAuthorizationFailed):
		return d, true, false, fmt.Errorf("the group is %w: cannot read it on Kafka: %w", httpapi.ErrUnavailable, err)
	}
	return d, true, false, nil
}

// missingACL returns the ACL for want of which the daemon does not take one of Kafka's groups, or "".
func (rep *Reporter) missingACL(ctx context.Context, name string, onKafka bool) proof.MissingACL {
	if !onKafka || !rep.parts.Homes.Takes(name) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, rep.cfg.Directory().Patience(kafkaGroupsTimeout))
	defer cancel()
	return rep.parts.Homes.Driver().MissingACL(ctx, name)
}

// measureKafka returns the lag of a group that Kafka has described.
func (rep *Reporter) measureKafka(ctx context.Context, d *coordinator.Description) lag.GroupLag {
	if d.State == httpapi.StateUnknown {
		return lag.GroupLag{Err: errors.New("the group cannot be read on Kafka")}
	}
	g, topics := lag.Group{Name: d.Group, Members: len(d.Members)}, topicsOf(d)
	for _, t := range d.Offsets {
		topic := lag.Topic{Name: t.Topic}
		for _, o := range t.Partitions {
			topic.Positions = append(topic.Positions, lag.Position{Partition: o.Partition, Steps: []lag.Step{{Offset: o.Offset}}})
		}
		g.Topics = append(g.Topics, topic)
	}
	rep.includeTopics(ctx, &g, topics)
	measured := rep.lag.Meter.Measure(ctx, g)
	doubtUncommitted(&measured, assignedIn(d))
	return measured
}

// assignedIn returns the partitions of a group's members, by topic. Without any, the next members may read all, and it returns nil.
func assignedIn(d *coordinator.Description) (assigned map[string][]int32) {
	for i := range d.Members {
		for _, t := range assignmentJSON(d, i) {
			if assigned == nil {
				assigned = make(map[string][]int32)
			}
			assigned[t.Topic] = append(assigned[t.Topic], t.Partitions...)
		}
	}
	return assigned
}

// doubtUncommitted marks the lag of a group on Kafka that reads partitions without a commit, in which it may have begun anywhere.
func doubtUncommitted(g *lag.GroupLag, assigned map[string][]int32) {
	var all int64
	for i := range g.Topics {
		t, records := &g.Topics[i], int64(0)
		for _, p := range t.Partitions {
			if p.Unread && (assigned == nil || slices.Contains(assigned[t.Name], p.Partition)) {
				records += p.End - p.From
			}
		}
		doubt(&t.Amount, records)
		all += records
	}
	doubt(&g.Amount, all)
}

// doubt makes a lag an estimate if further records may belong to it, and unknown if they would be the greater part.
func doubt(a *lag.Amount, further int64) {
	a.Estimated = a.Estimated || further > 0
	if a.Err == nil && further > a.Records() {
		a.Err = fmt.Errorf("partitions without a commit have up to %s", attention.Count(int(further), "record"))
	}
}
