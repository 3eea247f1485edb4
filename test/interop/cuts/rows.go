package cuts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// A row is one kind of cut.
type row struct {
	name string

	// Of the rows that cut a daemon off:
	leader  bool                    // the victim leads
	routes  func(v *victim) []route // are dropped
	unready bool                    // the victim must say so
	dies    bool                    // the victim is killed behind the cut, and starts again after the heal
}

// prompt tells whether the daemons promise that clients go on soon. Otherwise the clients' own timeouts decide.
func (w *row) prompt() bool { return w.routes != nil && !w.dies }

// victim is a daemon that is about to be cut off, and the other hosts.
type victim struct {
	host
	peers, brokers []host
	advertised     host // the broker that the daemon is advertised for
}

var rows = []*row{
	{name: "leader-peers", leader: true, unready: true, routes: func(v *victim) []route { return between(v.host, v.peers...) }},
	{name: "leader-kafka", leader: true, unready: true, routes: func(v *victim) []route { return between(v.host, v.brokers...) }},
	{name: "follower-peers", unready: true, routes: func(v *victim) []route { return between(v.host, v.peers...) }},
	{name: "follower-kafka", unready: true, routes: func(v *victim) []route { return between(v.host, v.brokers...) }},
	{name: "leader-in", leader: true, unready: true, routes: func(v *victim) []route { return inbound(v.host, v.peers...) }},
	{name: "leader-broker", leader: true, routes: func(v *victim) []route { return between(v.host, v.advertised) }},
	{name: "leader-out", leader: true, unready: true, routes: func(v *victim) []route { return outbound(v.host, v.peers...) }},
	{name: "controller"},
	{name: "vanishes", leader: true, dies: true, routes: func(v *victim) []route {
		return between(v.host, slices.Concat(v.peers, v.brokers, []host{clientHost})...)
	}},
}

// chooseRows returns the row of each cut.
func chooseRows(pattern string, cuts int) (chosen []*row, err error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("the rows: %w", err)
	}
	var names []string
	for _, w := range rows {
		if names = append(names, w.name); re.MatchString(w.name) {
			chosen = append(chosen, w)
		}
	}
	switch {
	case len(chosen) == 0:
		return nil, fmt.Errorf("no row matches %q; the rows are %s", pattern, strings.Join(names, ", "))
	case cuts < 0 || cuts > maxCuts:
		return nil, fmt.Errorf("the number of cuts must be from 0 to %d, not %d", maxCuts, cuts)
	case cuts == 0:
		return chosen, nil
	}
	// A vanished machine costs librdkafka a minute and a half, so that row sits out every second turn.
	quick := slices.DeleteFunc(slices.Clone(chosen), func(w *row) bool { return w.dies })
	return slices.Repeat(slices.Concat(chosen, quick), cuts)[:cuts], nil
}

const maxCuts = 1000

// How long a cut waits for the clients to go on.
const (
	promptLimit  = time.Minute
	timeoutLimit = 3 * time.Minute
)

// cut makes one cut, heals it, and waits until all clients have committed what was written meanwhile.
func (r *rig) cut(ctx context.Context, w *row) (*result, error) {
	if err := r.calm(ctx); err != nil {
		return nil, fmt.Errorf("before the cut: %w", err)
	}
	res, play := &result{row: w}, r.cutDaemon
	if w.routes == nil {
		play = r.cutController
	}
	from := member.Monotonic()
	if err := play(ctx, res); err != nil {
		return nil, err
	}
	if err := r.awaitClients(ctx, res.last, patience); err != nil {
		return nil, fmt.Errorf("after the heal: %w", err)
	}
	r.away = append(r.away, oracle.Span{From: from, To: member.Monotonic()})
	res.measure(r.clients, r.written())
	return res, nil
}

func (r *rig) drop(ctx context.Context, res *result, routes []route) error {
	res.began, res.first = time.Now(), max(0, r.nextRound()-2) // The last rounds may not be committed yet.
	return r.net.drop(ctx, routes)
}

func (r *rig) heal(ctx context.Context, res *result) error {
	res.healed, res.last = time.Now(), r.nextRound()-1
	return r.net.heal(ctx)
}

// cutDaemon cuts off the busiest daemon until all clients have committed a round that was written after the daemons have reacted.
func (r *rig) cutDaemon(ctx context.Context, res *result) error {
	w := res.row
	d, err := r.busiest(ctx)
	if err != nil {
		return err
	}
	r.victim.Store(d)
	defer r.victim.Store(nil)
	if err := r.setLeading(ctx, d, w.leader); err != nil {
		return err
	}
	v, err := r.surroundings(ctx, d)
	if err != nil {
		return err
	}
	res.victim = d.host.name
	if err := r.drop(ctx, res, w.routes(v)); err != nil {
		return err
	}
	limit := promptLimit
	if w.dies {
		d.process.Kill()
		limit = timeoutLimit
	}
	lab.Pause(ctx, r.Hold)
	round := r.nextRound()
	_ = r.awaitClients(ctx, round, limit) // The result names those that are behind.
	res.stuck = r.behind(round)
	if w.unready {
		res.stillReady = await(ctx, promptLimit/4, func(ctx context.Context) error {
			if _, err := d.get(ctx, "/readyz"); !errors.Is(err, errStatus) {
				return errors.New("it is ready")
			}
			return nil
		}) != nil
	}
	if err := r.heal(ctx, res); err != nil || !w.dies {
		return err
	}
	return r.startDaemon(ctx, d)
}

func (r *rig) surroundings(ctx context.Context, d *daemon) (*victim, error) {
	v := &victim{host: d.host}
	for _, o := range r.others(d) {
		v.peers = append(v.peers, o.host)
	}
	for id := 1; id <= hosts; id++ {
		v.brokers = append(v.brokers, brokerHost(id))
	}
	return v, await(ctx, patience, func(ctx context.Context) error {
		c, err := d.cluster(ctx)
		for _, n := range c.Nodes {
			if n.ID == uint64(d.id) && len(n.Brokers) > 0 {
				v.advertised = brokerHost(int(n.Brokers[0]))
				return nil
			}
		}
		return errors.Join(fmt.Errorf("daemon %d is advertised for no broker", d.id), err)
	})
}

// rejoinTime is how long a transaction stays open after the heal, while the deposed broker learns that it is one.
const rejoinTime = 4 * time.Second

// cutController cuts the leader of __consumer_offsets off from the controllers. It goes on answering under its old epoch after another
// broker has taken over. Meanwhile the aborter commits one transaction and stages the next, which it aborts after the heal.
// Consumers of Kafka itself wait at such a broker until the heal, so the cut does not wait for them.
func (r *rig) cutController(ctx context.Context, res *result) error {
	deposed, err := r.markerLeader(ctx, 1)
	if err != nil {
		return err
	}
	res.victim = brokerHost(deposed).name
	var routes []route
	for id := 1; id <= hosts; id++ {
		if id != deposed {
			routes = append(routes, r.toController(deposed, id), r.toController(id, deposed))
		}
	}
	var cutErr, healErr error
	cut := func() {
		if cutErr = r.drop(ctx, res, routes); cutErr != nil {
			return
		}
		cutErr = await(ctx, promptLimit, func(ctx context.Context) error {
			leader, err := r.markerLeader(ctx, deposed%hosts+1)
			if err == nil && leader == deposed {
				err = fmt.Errorf("broker %d still leads", deposed)
			}
			return err
		})
	}
	heal := func() {
		healErr = r.heal(ctx, res)
		lab.Pause(ctx, rejoinTime)
	}
	err = await(ctx, patience, func(context.Context) error {
		if res.unfinished = r.aborter.pair(ctx, cut, heal); res.began.IsZero() {
			return res.unfinished
		}
		return nil
	})
	if err == nil && res.healed.IsZero() {
		heal()
	}
	return errors.Join(err, cutErr, healErr)
}

func (r *rig) toController(from, to int) route {
	_, port, _ := net.SplitHostPort(r.kafka.Broker(to).Controller) // realkafka has made it.
	return route{from: brokerHost(from), to: brokerHost(to), port: port}
}

// markerLeader asks one broker for the leader of __consumer_offsets.
func (r *rig) markerLeader(ctx context.Context, broker int) (int, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("__consumer_offsets")}}
	resp, err := req.RequestWith(ctx, r.direct.Broker(broker))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 || resp.Topics[0].Partitions[0].Leader < 0 {
		return 0, fmt.Errorf("broker %d knows no leader of __consumer_offsets", broker)
	}
	return int(resp.Topics[0].Partitions[0].Leader), nil
}
