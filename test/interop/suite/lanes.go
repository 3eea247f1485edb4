package suite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

const (
	laneKeys    = 128 // of each partition: several for the narrowest lane
	lanePrefill = 100 // records by partition before the members start
)

// LaneFlags are the flags of a daemon for a scenario of lanes.
func LaneFlags(kind Kind) []string {
	flags := ConsumerFlags(kind)
	if kind == LanesMirror {
		flags = append(flags, "--mirror-offsets")
	}
	if kind == LanesExport { // the mirror would write the offsets first
		flags = append(flags, "--mirror-offsets=false")
	}
	return flags
}

// Plays is whether the client can play a scenario of lanes.
func (c *Client) Plays(kind Kind) bool {
	return !c.Counts && (kind != LanesJoined || c.Static && c.Patterns && !c.Consumer()) && (kind != LanesSecure || !c.Outdated)
}

// laneGroup is one run of a scenario of lanes. Its members are plain, and keep their library's default client id.
type laneGroup struct {
	scenario
	bin     string
	feeders []*feeder // one for each topic
	history laneHistory
}

// RunLanes plays a scenario of lanes; bin is the daemon's binary. The logs of the members stay in dir. An error is one of the suite
// itself; what goes wrong is in the result.
func RunLanes(ctx context.Context, bin string, c *Client, target Target, kind Kind, dir string) (*Result, error) {
	unnamed := *c
	unnamed.unnamed = true
	base, err := newScenario(&unnamed, target, kind, dir, topicOf(dir))
	if err != nil {
		return nil, err
	}
	s := &laneGroup{scenario: *base, bin: bin, history: laneHistory{killed: map[string]int64{}, stale: c.Stale, skew: clockSkew()}}
	if err := s.connect(); err != nil {
		return nil, err
	}
	defer s.disconnect()
	defer s.killAll()
	s.feeders, s.size = []*feeder{s.feeder}, 1
	play := s.playScaling
	switch kind { //nolint:exhaustive // The others have one topic of one partition.
	case Lanes3:
		s.size = 3
	case LanesJoined:
		second, err := newFeeder(target, s.topic+"-second")
		if err != nil {
			return nil, err
		}
		defer second.close()
		s.feeders, s.size, play = append(s.feeders, second), 2, s.playJoined
	case LanesMirror, LanesExport:
		play = s.playReturn
	}
	begin := time.Now()
	stalls := watchStalls()
	ok := s.step(ctx, "fill", s.fillLanes) && play(ctx) && s.step(ctx, "drain", s.drainLanes)
	s.history.stalls = stalls()
	s.halt()
	verdict := s.judgeLanes() // It is worth having even when the scenario broke off.
	if ok {
		s.step(ctx, "records", func(context.Context) error { return verdict })
	}
	s.result.Took = time.Since(begin)
	return s.result, s.journal.save(filepath.Join(dir, "journal.jsonl"))
}

// fillLanes creates the topics, and starts to produce about 50 records a second to each.
func (s *laneGroup) fillLanes(ctx context.Context) error {
	for _, f := range s.feeders {
		f.partitions, f.keys, f.burst = s.size, laneKeys, int64(max(1, 2/s.size))
		if err := s.admin.create(ctx, s.size, nil, f.topic); err != nil {
			return err
		}
		f.feed(lanePrefill)
		if err := f.flush(ctx); err != nil {
			return err
		}
	}
	s.produce()
	return nil
}

func (s *laneGroup) produce() {
	for _, f := range s.feeders {
		f.run()
	}
}

func (s *laneGroup) halt() {
	for _, f := range s.feeders {
		f.end()
	}
}

// playScaling takes the group from one member to eight, four, two and one.
func (s *laneGroup) playScaling(ctx context.Context) bool {
	others := []string{"B", "C", "D", "E", "F", "G", "H"}
	secure, isSecure := s.target.(*SecureCluster)
	ok := !isSecure || s.step(ctx, "rights", func(ctx context.Context) error { return s.rights(ctx, secure) })
	ok = ok && s.change(ctx, "join", func(context.Context) error { return s.join("A") }) && s.change(ctx, "split", func(ctx context.Context) error {
		if s.kind == Lanes3 {
			return errors.Join(s.switchLanes(ctx, "enable"), s.join(others...))
		}
		return s.joinAndEnable(ctx, others...)
	})
	if isSecure {
		ok = ok && s.outage(ctx, "daemon", secure.killDaemon, secure.Mend) && s.outage(ctx, "broker", secure.killLeader, secure.restart)
	}
	return ok && s.change(ctx, "leave", func(ctx context.Context) error {
		return s.leave(ctx, "A", "C", "E", "G")
	}) && s.change(ctx, "kill", func(context.Context) error {
		s.slay("B", "F")
		return nil
	}) && s.step(ctx, "merge", func(ctx context.Context) error {
		if err := s.leave(ctx, "D"); err != nil {
			return err
		}
		return s.awaitWhole(ctx)
	})
}

// change plays a step after which all members must work.
func (s *laneGroup) change(ctx context.Context, step string, do func(context.Context) error) bool {
	return s.step(ctx, step, func(ctx context.Context) error {
		if err := do(ctx); err != nil {
			return err
		}
		return s.awaitWork(ctx)
	})
}

// awaitWork waits until each member has had records since the last rebalance, and records that came after the call are committed in
// all lanes.
func (s *laneGroup) awaitWork(ctx context.Context) error {
	mark := s.journal.mark()
	allBusy := func(context.Context) error {
		entries, _ := s.journal.since(mark)
		return busy(sinceRebalance(entries), slices.Sorted(maps.Keys(s.members)))
	}
	if err := s.await(ctx, allBusy); err != nil {
		return err
	}
	for _, f := range s.feeders {
		var ends map[int32]int64
		if err := s.await(ctx, func(ctx context.Context) (err error) {
			if ends == nil {
				if ends, err = s.admin.ends(ctx, f.topic); err != nil {
					return err
				}
			}
			return s.admin.passed(ctx, s.group, f.topic, ends)
		}); err != nil {
			return err
		}
	}
	return s.await(ctx, allBusy)
}

// awaitWhole waits until the members read all partitions under their real numbers.
func (s *laneGroup) awaitWhole(ctx context.Context) error {
	mark := s.journal.mark()
	return s.await(ctx, func(context.Context) error {
		entries, _ := s.journal.since(mark)
		return whole(entries, s.size)
	})
}

// await is retry, but gives up when a member has ended by itself.
func (s *laneGroup) await(ctx context.Context, f func(context.Context) error) error {
	var ended error
	err := retry(ctx, func(ctx context.Context) error {
		if ended = s.alive(); ended != nil {
			return nil //nolint:nilerr // It is returned below.
		}
		return f(ctx)
	})
	return errors.Join(ended, err)
}

func (s *laneGroup) join(names ...string) error {
	if s.kind != LanesJoined {
		return s.start(names...)
	}
	for _, name := range names {
		p, err := start(s.client, s.journal, s.dir, s.target.Bootstrap(), "^"+s.topic+".*", s.group, name, instanceOf(name))
		if err != nil {
			return err
		}
		s.members[name] = p
	}
	return nil
}

// joinAndEnable switches the group on once it has all its members, some of them idle.
func (s *laneGroup) joinAndEnable(ctx context.Context, names ...string) error {
	if err := s.join(names...); err != nil {
		return err
	}
	if err := s.awaitMembers(ctx); err != nil {
		return err
	}
	return s.switchLanes(ctx, "enable")
}

// awaitMembers waits until the group has as many members as are running.
func (s *laneGroup) awaitMembers(ctx context.Context) error {
	return s.await(ctx, func(ctx context.Context) error {
		members, err := s.admin.members(ctx, s.group)
		if err == nil && len(members) != len(s.members) {
			return fmt.Errorf("the group has %d members, and %d are running", len(members), len(s.members))
		}
		return err
	})
}

// leave closes members. A client that drops a record at SIGTERM is closed while it has none, so that no loss needs an excuse.
func (s *laneGroup) leave(ctx context.Context, names ...string) error {
	if s.client.Drops > 0 {
		defer s.produce()
		if err := s.awaitEnd(ctx); err != nil {
			return err
		}
	}
	return s.stop(ctx, names...)
}

func (s *laneGroup) slay(names ...string) {
	for _, name := range names {
		s.kill(name)
		s.history.killed[name] = member.Monotonic()
	}
}

// outage plays a step in which a server is killed. The members must work without it, and again after its return.
func (s *laneGroup) outage(ctx context.Context, step string, kill, restart func(context.Context) error) bool {
	return s.change(ctx, step, func(ctx context.Context) error {
		from := member.Monotonic()
		defer func() { s.history.outages = append(s.history.outages, oracle.Span{From: from, To: member.Monotonic()}) }()
		if err := kill(ctx); err != nil {
			return err
		}
		if err := s.awaitWork(ctx); err != nil {
			return err
		}
		return restart(ctx)
	})
}

// awaitEnd stops the producers, and waits until the committed offsets are the log ends.
func (s *laneGroup) awaitEnd(ctx context.Context) error {
	s.halt()
	for _, f := range s.feeders {
		if err := f.flush(ctx); err != nil {
			return err
		}
		ends := map[int32]int64{}
		for p := range f.partitions {
			ends[p] = f.n
		}
		if err := s.await(ctx, func(ctx context.Context) error { return s.admin.atEnd(ctx, s.group, f.topic, ends) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *laneGroup) drainLanes(ctx context.Context) error {
	if err := s.awaitEnd(ctx); err != nil {
		return err
	}
	return s.stop(ctx, slices.Collect(maps.Keys(s.members))...)
}

// switchLanes runs lanes enable or lanes disable, as a user who may do everything.
func (s *laneGroup) switchLanes(ctx context.Context, verb string) error {
	if verb == "enable" {
		s.history.enabled = member.Monotonic()
		return s.command(ctx, owner, "lanes", verb, s.group, "--order-by=key") // the feeder chooses partitions
	}
	return s.command(ctx, owner, "lanes", verb, s.group)
}

// command runs a command of the daemon's binary against the target. The user counts only where there are logins.
func (s *laneGroup) command(ctx context.Context, user string, args ...string) error {
	all := append(slices.Clone(args), "--bootstrap", s.target.Bootstrap())
	if secure, ok := s.target.(*SecureCluster); ok {
		l := loginOf(secure.authority, user)
		all = append(all, "--kafka-security-protocol", "SASL_SSL", "--kafka-tls-ca", l.ca,
			"--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", l.user, "--kafka-sasl-password", l.password)
	}
	if out, err := exec.CommandContext(ctx, s.bin, all...).CombinedOutput(); err != nil {
		return fmt.Errorf("coordinatord %v: %w: %s", args, err, bytes.TrimSpace(out))
	}
	return nil
}

// judgeLanes judges all that was printed, topic by topic.
func (s *laneGroup) judgeLanes() error {
	entries, _ := s.journal.since(0)
	all := oracle.Verdict{Duplicates: map[oracle.Cause]int{}}
	var errs []error
	for _, f := range s.feeders {
		v, err := s.history.judge(entries, f.topic, f.content())
		errs = append(errs, err, v.Err())
		s.result.Verdict.Records += v.Handled
		s.result.Verdict.Duplicates += v.Handled - v.Processed
		for cause, n := range v.Duplicates {
			all.Duplicates[cause] += n
		}
	}
	s.result.Facts[againFact] = all.Causes()
	return errors.Join(errs...)
}
