package suite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

const (
	rangePartitions = 2   // of the scenario Range: fewer than it has members
	rangeKeys       = 64  // of each partition of a range group
	mixedBurst      = 2   // records by partition and tick
	mixedPrefill    = 100 // records by partition before the members start
	// enough is how many records a member must have handled to count as one that works.
	enough = 3
	// latest is how many of the last records must have been handled by members that are there.
	latest = 50
	// longAway is how long the coordinator may be away without any member having to fence itself.
	longAway = 4 * time.Second
)

// What a result of a range group says beyond its steps.
const (
	againFact = "handled again"    // records that were handled more than once, by cause
	shareFact = "did of its share" // of Example: a fraction
)

// RangeFlags are the flags of a daemon for a range group: ranges move more often than by default.
var RangeFlags = []string{"--group.keyrange.rebalance.pause.ms=500"}

// crowd is one run of a scenario of a range group.
type crowd struct {
	scenario
	clients map[string]*Client // by name
	killed  map[string]int64   // when members were killed, in nanoseconds of the monotonic clock
	drops   []string           // members that may have dropped a record when they were closed
	away    []oracle.Span
	stalls  func() []oracle.Span // ends the watch for them; nil: there is none
	skew    int64
}

// RunRange plays a scenario of a range group: Range with a client that is a range member, Mixed with plain clients too.
// It also plays WithClassic and WithRange, whose clients are one of the consumer protocol and the other one.
// The logs of the members stay in dir. An error is one of the suite itself; what goes wrong is in the result.
func RunRange(ctx context.Context, kind Kind, name string, clients []*Client, target Target, dir string) (*Result, error) {
	s, err := newCrowd(kind, name, dir)
	if err != nil {
		return nil, err
	}
	for _, c := range clients {
		s.clients[c.Name] = c
	}
	s.target, s.topic = target, topicOf(dir)
	s.group = s.topic + "-group"
	if err := s.connect(); err != nil {
		return nil, err
	}
	defer s.disconnect()
	defer s.killAll()
	s.feeder.keys = rangeKeys
	if kind == Range {
		s.feeder.partitions = rangePartitions
	} else {
		s.feeder.burst = mixedBurst // what two workers can do
	}
	begin := time.Now()
	if s.step(ctx, "fill", s.fillRange) {
		s.stalls = watchStalls()
		s.feeder.run()
		switch kind { //nolint:exhaustive // The others are not played here.
		case Mixed:
			s.playMixed(ctx)
		case WithClassic, WithRange:
			s.playConversion(ctx, clients[0].Name, clients[1].Name)
		default:
			s.playRange(ctx, name)
		}
	}
	s.result.Took = time.Since(begin)
	return s.result, s.journal.save(filepath.Join(dir, "journal.jsonl"))
}

// newCrowd makes an empty group whose members have their logs in dir.
func newCrowd(kind Kind, name, dir string) (*crowd, error) {
	topic := fmt.Sprintf("interop-%s-%s", name, kind)
	return &crowd{
		kind: kind, dir: dir, topic: topic, group: topic + "-group", journal: newJournal(), members: map[string]*process{},
		result:  &Result{Client: name, Kind: kind, Steps: map[string]Step{}, Facts: map[string]string{}},
		clients: map[string]*Client{}, killed: map[string]int64{}, skew: clockSkew(),
	}, os.MkdirAll(dir, 0o755)
}

func (s *crowd) fillRange(ctx context.Context) error {
	if err := s.admin.create(ctx, s.feeder.partitions, nil, s.topic); err != nil {
		return err
	}
	n := int64(prefill)
	if s.kind != Range {
		n = mixedPrefill
	}
	s.feeder.feed(n)
	return s.feeder.flush(ctx)
}

// playRange has five members of one client on two partitions.
func (s *crowd) playRange(ctx context.Context, client string) {
	ok := s.step(ctx, "join", func(ctx context.Context) error {
		return s.works(ctx, func() error { return s.join(client, "A", "B", "C", "D", "E") })
	}) && s.step(ctx, "leave", func(ctx context.Context) error {
		return s.works(ctx, func() error { return s.leave(ctx, "C") })
	}) && s.step(ctx, "kill", func(ctx context.Context) error {
		return s.works(ctx, func() error { s.slay("B"); return nil })
	}) && s.step(ctx, "rejoin", func(ctx context.Context) error {
		return s.works(ctx, func() error { return s.join(client, "F", "G") })
	})
	s.finishRange(ctx, ok, client)
}

// playMixed has range members in all languages, and plain members that come and go one by one. kafkajs has no assignor in
// common with the others.
func (s *crowd) playMixed(ctx context.Context) {
	var ranged, plain []string
	for _, name := range slices.Sorted(maps.Keys(s.clients)) {
		if s.clients[name].ranged() {
			ranged = append(ranged, name)
		} else {
			plain = append(plain, name)
		}
	}
	all := func(clients []string, generation int, f func(client, name string) error) func(context.Context) error {
		return func(ctx context.Context) error {
			for _, c := range clients {
				if err := s.works(ctx, func() error { return f(c, fmt.Sprintf("%s-%d", c, generation)) }); err != nil {
					return err
				}
			}
			return nil
		}
	}
	start := func(client, name string) error { return s.join(client, name) }
	half := len(plain) / 2
	ok := s.step(ctx, "join", all(ranged, 1, start)) &&
		s.step(ctx, "plain", all(plain, 1, start)) &&
		s.step(ctx, "leave", all(plain[:half], 1, func(_, name string) error { return s.leave(ctx, name) })) &&
		s.step(ctx, "kill", all(append(slices.Clone(plain[half:]), ranged[0]), 1, func(_, name string) error { s.slay(name); return nil })) &&
		s.step(ctx, "rejoin", func(ctx context.Context) error {
			return errors.Join(all(plain, 2, start)(ctx), all(ranged[:1], 2, start)(ctx))
		})
	s.finishRange(ctx, ok, plain[0])
}

// finishRange plays what both scenarios end with: the coordinator dies, everything is handled and committed, the members
// leave, another one comes and begins where they ended.
func (s *crowd) finishRange(ctx context.Context, ok bool, back string) {
	ok = ok && s.step(ctx, "crash", s.crashRange) && s.step(ctx, "drain", func(ctx context.Context) error {
		if err := s.feeder.halt(ctx); err != nil {
			return err
		}
		return s.drained(ctx)
	}) && s.step(ctx, "end", func(ctx context.Context) error {
		// Range members first: plain members without an assignor in common are left.
		for _, ranged := range []bool{true, false} {
			var names []string
			for name, p := range s.members {
				if p.client.ranged() == ranged {
					names = append(names, name)
				}
			}
			if err := s.leave(ctx, names...); err != nil {
				return err
			}
		}
		return nil
	}) && s.step(ctx, "resume", func(ctx context.Context) error {
		return s.resumeRange(ctx, back)
	})
	j := s.judgeAll()
	if !ok {
		return
	}
	s.step(ctx, "records", func(context.Context) error {
		if s.kind == WithClassic { // The oracle lets plain members repeat records; this judge knows their commits.
			if faults := s.journal.judge(s.ends(), 0, false).Faults; len(faults) > 0 {
				return errors.New(strings.Join(faults, "; "))
			}
		}
		return j.Err()
	})
	s.step(ctx, "offsets", func(ctx context.Context) error {
		if err := s.admin.atEnd(ctx, s.group, s.topic, s.ends()); err != nil {
			return err
		}
		return s.toolAgrees(ctx)
	})
}

// resumeRange lets one member read what came after all had ended: nothing else, each once, in order of the keys.
func (s *crowd) resumeRange(ctx context.Context, client string) error {
	at, mark := s.ends(), s.journal.mark()
	s.feeder.feed(10)
	if err := s.feeder.flush(ctx); err != nil {
		return err
	}
	if err := s.join(client, "back"); err != nil {
		return err
	}
	if err := s.drained(ctx); err != nil {
		return err
	}
	if err := s.leave(ctx, "back"); err != nil {
		return err
	}
	entries, _ := s.journal.since(mark)
	for _, e := range entries {
		if (e.line.Event == "record" || e.line.Event == "end") && e.line.Offset < at[e.line.Partition] {
			return fmt.Errorf("partition %d was committed up to %d, and %d was read again", e.line.Partition, at[e.line.Partition], e.line.Offset)
		}
	}
	return nil
}

// crashRange kills the coordinator while members handle records.
func (s *crowd) crashRange(ctx context.Context) error {
	before, err := s.admin.committed(ctx, s.group, s.topic)
	if err != nil {
		return err
	}
	err = s.works(ctx, func() error {
		from := member.Monotonic()
		if err := s.target.Crash(ctx, s.group); err != nil {
			return err
		}
		if to := member.Monotonic(); time.Duration(to-from) > longAway {
			s.away = append(s.away, oracle.Span{From: from, To: to})
		}
		if err := retry(ctx, func(ctx context.Context) error { return s.admin.passed(ctx, s.group, s.topic, before) }); err != nil {
			return fmt.Errorf("committed before the crash: %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.target.Mend(ctx)
}

// works does something to the group, and waits until all members handle records, and only they do, and everything that was
// in the topic is committed: nothing stands still.
func (s *crowd) works(ctx context.Context, do func() error) error {
	if err := do(); err != nil {
		return err
	}
	ends, err := s.admin.ends(ctx, s.topic)
	if err != nil {
		return err
	}
	mark := s.journal.mark()
	names := slices.Sorted(maps.Keys(s.members))
	return retry(ctx, func(ctx context.Context) error {
		if err := s.alive(); err != nil {
			return err
		}
		entries, _ := s.journal.since(mark)
		if err := busy(entries, names); err != nil {
			return err
		}
		if err := s.admin.passed(ctx, s.group, s.topic, ends); err != nil {
			return err
		}
		return s.shown(ctx)
	})
}

// busy says whether each of the members has handled records, and nobody else did lately.
func busy(entries []entry, names []string) error {
	handled := map[string]int{}
	var by []string
	for _, e := range entries {
		if e.line.Event == "record" || e.line.Event == "end" {
			handled[e.member]++
			by = append(by, e.member)
		}
	}
	for _, name := range names {
		if handled[name] < enough {
			return fmt.Errorf("%s has handled %d records: %v", name, handled[name], handled)
		}
	}
	if len(by) < latest {
		return fmt.Errorf("only %d records were handled", len(by))
	}
	for _, name := range by[len(by)-latest:] {
		if !slices.Contains(names, name) {
			return fmt.Errorf("%s still handles records, which is none of %v", name, names)
		}
	}
	return nil
}

// shown is an error if the group is not shown with its members, and with the type that they call for.
func (s *crowd) shown(ctx context.Context) error {
	var ranged, consumer bool
	for _, p := range s.members {
		ranged, consumer = ranged || p.client.ranged(), consumer || p.client.Consumer()
	}
	if consumer && !ranged {
		_, err := s.stableConsumers(ctx)
		return err
	}
	g, err := s.admin.group(ctx, s.group)
	if err != nil {
		return err
	}
	if g.State != "Stable" || (g.Protocol == "keyrange") != ranged || len(g.Members) != len(s.members) {
		return fmt.Errorf("the group is shown as %s %q with %d members, there are %d", g.State, g.Protocol, len(g.Members), len(s.members))
	}
	return nil
}

// join starts members of a client.
func (s *crowd) join(client string, names ...string) error {
	for _, n := range names {
		p, err := start(s.clients[client], s.journal, s.dir, s.target.Bootstrap(), s.topic, s.group, n, "")
		if err != nil {
			return err
		}
		s.members[n] = p
	}
	return nil
}

// leave closes members; they must be gone from the group soon.
func (s *crowd) leave(ctx context.Context, names ...string) error {
	for _, n := range names {
		if s.members[n].client.Drops > 0 {
			s.drops = append(s.drops, n)
		}
	}
	if err := s.stop(ctx, names...); err != nil {
		return err
	}
	for closed := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		members, err := s.admin.members(ctx, s.group)
		if err != nil {
			return err
		}
		if len(members) == len(s.members) {
			return nil
		}
		if time.Since(closed) >= leaveTime {
			return fmt.Errorf("after %v were closed the group has %d members, there are %d", names, len(members), len(s.members))
		}
	}
}

// slay ends a member with SIGKILL.
func (s *crowd) slay(name string) {
	s.killed[name] = member.Monotonic()
	s.kill(name)
}

// judgeAll applies the oracle to all that was printed.
func (s *crowd) judgeAll() *oracle.Verdict {
	if s.stalls != nil {
		s.away = append(s.away, s.stalls()...)
	}
	e := oracle.Evidence{
		Unit: time.Nanosecond, Keys: s.feeder.content(), HandlerCalls: s.journal.handlerCalls(s.killed, s.skew), Killed: s.killed, Closed: s.drops, Away: s.away,
	}
	j := e.Judge()
	s.result.Verdict = verdictOf(j)
	s.result.Facts[againFact] = j.Causes()
	return j
}

// toolAgrees compares the low watermarks and lags that kafka-consumer-groups shows with the ends of the log.
func (s *crowd) toolAgrees(ctx context.Context) error {
	rows, err := lags(ctx, s.target.Bootstrap(), s.group, s.topic)
	if err != nil {
		return err
	}
	for p, end := range s.ends() {
		if r, ok := rows[p]; !ok || r != (lagRow{end, end, 0}) {
			return fmt.Errorf("kafka-consumer-groups shows %+v of partition %d, whose log ends at %d (any: %v)", r, p, end, ok)
		}
	}
	return nil
}
