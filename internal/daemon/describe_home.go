package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/lag"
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
func (p *process) listKafka() map[string]httpapi.GroupSummary {
	l := &p.migration.list
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.read) < kafkaListAge {
		return l.groups
	}
	ctx, cancel := context.WithTimeout(p.ctx, kafkaGroupsTimeout)
	defer cancel()
	l.groups = make(map[string]httpapi.GroupSummary)
	for _, shard := range p.directory.Client().RequestSharded(ctx, new(kmsg.ListGroupsRequest)) {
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
func (p *process) shownFromKafka(group string) bool {
	route := routes{p}.Route(group)
	return route.Kafka || route.New
}

// eachKafkaGroup visits the groups whose home is Kafka, and those that wait to be created. Groups in seen are left out; it adds to them.
func (p *process) eachKafkaGroup(seen map[string]bool, visit func(httpapi.GroupSummary)) {
	add := func(g httpapi.GroupSummary) {
		if !seen[g.Group] && p.shownFromKafka(g.Group) {
			seen[g.Group] = true
			g.GroupHome = p.homeOf(g.Group, true)
			visit(g)
		}
	}
	for _, g := range p.listKafka() {
		add(g)
	}
	for name := range p.migration.mirror.Waiting() {
		add(httpapi.GroupSummary{Group: name, State: httpapi.StateUnknown})
	}
	for name, record := range p.loop.Load().Homes() {
		if record.Phase.AtKafka() {
			add(httpapi.GroupSummary{Group: name, State: httpapi.StateUnknown})
		}
	}
}

// describeAtHome is like describe, but also finds the groups of Kafka.
func (p *process) describeAtHome(ctx context.Context, name string) (d coordinator.Description, onKafka, ok bool, err error) {
	d, ok, err = p.describe(ctx, name)
	if err != nil {
		return d, false, false, err
	}
	if route := (routes{p}).Route(name); !route.Kafka && (ok || !route.New) {
		return d, false, ok, nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.directory.Patience(kafkaGroupsTimeout))
	defer cancel()
	d, ok, err = migrate.Client{Client: p.directory.Client()}.Describe(ctx, name)
	switch {
	case ok:
		return d, true, true, nil
	case p.migration.mirror.WaitsFor(name) != nil, p.homes.Status(name).Phase.AtKafka():
		d.Group, d.State = name, httpapi.StateUnknown
		d.Generation = -1
		return d, true, true, nil
	case err != nil && !p.takes(name) && !errors.Is(err, kerr.GroupAuthorizationFailed):
		return d, true, false, fmt.Errorf("the group is %w: cannot read it on Kafka: %w", httpapi.ErrUnavailable, err)
	}
	return d, true, false, nil
}

// measureKafka returns the lag of a group that Kafka has described.
func (p *process) measureKafka(ctx context.Context, d *coordinator.Description) lag.GroupLag {
	if d.State == httpapi.StateUnknown {
		return lag.GroupLag{Amount: lag.Amount{Err: errors.New("the group cannot be read on Kafka")}}
	}
	g, topics := lag.Group{Name: d.Group, Members: len(d.Members)}, topicsOf(d)
	for _, t := range d.Offsets {
		topic := lag.Topic{Name: t.Topic}
		for _, o := range t.Partitions {
			topic.Positions = append(topic.Positions, lag.Position{Partition: o.Partition, Steps: []lag.Step{{Offset: o.Offset}}})
		}
		g.Topics = append(g.Topics, topic)
	}
	p.includeTopics(ctx, &g, topics)
	return p.lag.Meter.Measure(ctx, g)
}

// homeOf says where a group runs, and why. It does not block. Only the leader knows all reasons.
func (p *process) homeOf(group string, onKafka bool) httpapi.GroupHome {
	h := httpapi.GroupHome{Home: httpapi.HomeDaemon}
	if onKafka {
		h.Home = httpapi.HomeKafka
	}
	status := p.homes.Status(group)
	h.Reason = status.Reason
	if status.Phase != home.None && status.Phase != home.OnKafka {
		h.Phase = status.Phase.String()
	}
	mirror := p.migration.mirror
	switch waits := mirror.WaitsFor(group); {
	case mirror.OnBothSides(group):
		h.Phase, h.Reason = httpapi.PhaseBothSides, "it also has members on Kafka, which consume the same records: stop one side"
	case waits != nil:
		h.Phase, h.Reason = httpapi.PhaseWaiting, waits.Error()
	case status.Exposed && status.Phase == home.Returning:
	case status.Exposed:
		h.Phase = home.Unguarded.String()
	case !onKafka && mirror.Stopped(group):
		h.Phase, h.Reason = httpapi.PhaseMirrorStopped, "another client has used its group on Kafka, whose offsets are no longer the daemon's"
	case p.loop.Load().HasApp(group):
		h.Reason = "it is scaled in place, and returns to Kafka only by streams export"
	case h.Reason != "" || !p.adopts():
	case onKafka && !p.takes(group):
		h.Reason = "--coordinate-groups does not name it; lanes enable would add it"
	case onKafka && status.Phase == home.None:
		h.Reason = "none of its members comes through the daemon"
	case !onKafka && !p.mirrorsAll() && !status.FromKafka:
		h.Reason = "it began on the daemon, and needs --mirror-offsets to roll to Kafka"
	}
	return h
}
