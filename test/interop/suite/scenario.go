package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// stepTimeout bounds every wait of a scenario. The longest that a step takes
// by design is a session timeout and a rebalance; the rest is a busy machine.
const stepTimeout = 4 * time.Minute

// closeTimeout bounds how long a member may take to close.
const closeTimeout = time.Minute

const (
	// session is the session timeout of members without an instance id.
	session = 6 * time.Second
	// leaveTime is how soon a member that leaves when it is closed must have left: some do not wait for the answer to their
	// last request. It is well below the session timeout, which would end it too.
	leaveTime = session / 2
)

// A scenario is one run of one client on one target.
type scenario struct {
	client  *Client
	target  Target
	kind    Kind
	dir     string
	topic   string
	size    int32 // How many partitions the topic has; 0: Partitions.
	group   string
	journal *journal
	feeder  *feeder
	admin   *admin
	members map[string]*process // Those that run, by name.
	closed  int                 // How many were ended by SIGTERM.
	result  *Result
}

// newScenario makes one with a topic and a group of that name, whose members have their logs in dir.
func newScenario(c *Client, target Target, kind Kind, dir, name string) (*scenario, error) {
	return &scenario{
		client: c.through(target), target: target, kind: kind, dir: dir, topic: name, group: name + "-group",
		journal: newJournal(), members: map[string]*process{},
		result: &Result{Client: c.Name, Kind: kind, Steps: map[string]Step{}, Facts: map[string]string{}},
	}, os.MkdirAll(dir, 0o755)
}

// connect makes the clients by which the suite itself talks to the target.
func (s *scenario) connect() (err error) {
	if s.admin, err = newAdmin(s.target); err != nil {
		return err
	}
	if s.feeder, err = newFeeder(s.target, s.topic); err != nil {
		s.admin.close()
	}
	return err
}

func (s *scenario) disconnect() {
	s.feeder.close()
	s.admin.close()
}

func (s *scenario) killAll() {
	for _, p := range s.members {
		p.kill()
	}
}

// Run plays a scenario; logs of the members stay in dir. An error is one of
// the suite itself, what the client or the target does wrong is in the result.
func Run(ctx context.Context, c *Client, target Target, kind Kind, dir string) (*Result, error) {
	s, err := newScenario(c, target, kind, dir, topicOf(dir))
	if err != nil {
		return nil, err
	}
	if err := s.connect(); err != nil {
		return nil, err
	}
	defer s.disconnect()
	defer s.killAll()
	begin := time.Now()
	if s.step(ctx, "fill", s.fill) {
		s.feeder.run()
		switch guarded, ok := target.(*Guarded); {
		case ok:
			s.playSecure(ctx, guarded)
		case kind == Static && c.Consumer():
			s.playStaticConsumers(ctx)
		case kind == Static:
			s.playStatic(ctx)
		default:
			s.playDynamic(ctx)
		}
	}
	s.result.Took = time.Since(begin)
	return s.result, s.journal.save(filepath.Join(dir, "journal.jsonl"))
}

// fill creates the topic and produces what is there before the members are.
func (s *scenario) fill(ctx context.Context) error {
	topics := []string{s.topic}
	if s.client.Counts {
		topics = append(topics, s.topic+"-counts")
	}
	if err := s.admin.create(ctx, Partitions, nil, topics...); err != nil {
		return err
	}
	s.feeder.feed(prefill)
	return s.feeder.flush(ctx)
}

// finish plays what both scenarios end with: the coordinator dies, everything
// is read and committed, the members end, another one comes back.
func (s *scenario) finish(ctx context.Context, ok bool, members ...string) {
	ok = ok && s.step(ctx, "crash", func(ctx context.Context) error {
		return s.crash(ctx, members...)
	}) && s.step(ctx, "drain", func(ctx context.Context) error {
		if err := s.feeder.halt(ctx); err != nil {
			return err
		}
		return s.drained(ctx)
	}) && s.step(ctx, "end", func(ctx context.Context) error {
		return s.stop(ctx, members...)
	}) && s.step(ctx, "resume", func(ctx context.Context) error {
		at, mark := s.ends(), s.journal.mark()
		s.feeder.feed(10)
		if err := s.feeder.flush(ctx); err != nil {
			return err
		}
		// The sessions of static members go on without them: all come back.
		back := []string{"E"}
		if s.kind == Static {
			back = []string{"A3", "B3", "C3"}
		}
		if err := s.start(back...); err != nil {
			return err
		}
		if err := s.drained(ctx); err != nil {
			return err
		}
		if err := s.stop(ctx, back...); err != nil {
			return err
		}
		entries, _ := s.journal.since(mark)
		return resumed(entries, at)
	})
	// The judgement is worth having even when the scenario broke off, but
	// then not everything was read.
	s.result.Verdict = s.journal.judge(s.ends(), s.closed*s.client.Drops, s.client.Stale)
	if !ok {
		return
	}
	s.step(ctx, "records", func(ctx context.Context) error {
		if len(s.result.Verdict.Faults) > 0 {
			return errors.New(strings.Join(s.result.Verdict.Faults, "; "))
		}
		if s.client.Counts {
			return s.admin.counted(ctx, s.topic+"-counts", s.feeder.counts())
		}
		return nil
	})
	s.step(ctx, "offsets", func(ctx context.Context) error {
		return s.admin.atEnd(ctx, s.group, s.topic, s.ends())
	})
}

// crash kills the coordinator while members commit.
func (s *scenario) crash(ctx context.Context, members ...string) error {
	if s.client.Stale {
		if err := s.journal.wait(ctx, 0, func(entries []entry) error { return onlyOwnersCommit(entries, members) }); err != nil {
			return err
		}
	}
	mark := s.journal.mark()
	before, _ := s.journal.since(0)
	if err := s.target.Crash(ctx, s.group); err != nil {
		return err
	}
	var committed map[int32]int64
	err := retry(ctx, func(ctx context.Context) (err error) {
		committed, err = s.admin.committed(ctx, s.group, s.topic)
		return err
	})
	if err != nil {
		return err
	}
	for p, o := range acknowledged(before) {
		if committed[p] < o {
			return fmt.Errorf("partition %d: the commit of %d was acknowledged, after the crash it is %d", p, o, committed[p])
		}
	}
	if err := s.share(ctx, mark, members...); err != nil {
		return err
	}
	if err := retry(ctx, func(ctx context.Context) error {
		now, err := s.admin.committed(ctx, s.group, s.topic)
		if err != nil {
			return err
		}
		for p := range s.partitions() {
			if now[p] <= committed[p] {
				return fmt.Errorf("partition %d: no commit since the crash, still %d", p, now[p])
			}
		}
		return nil
	}); err != nil {
		return err
	}
	if err := s.readAsNewcomer(ctx); err != nil {
		return err
	}
	return s.target.Mend(ctx)
}

// readAsNewcomer starts kcat while a daemon of a cluster is dead, so that the first brokers that it hears of include aliases.
func (s *scenario) readAsNewcomer(ctx context.Context) error {
	if _, cluster := s.target.(*Cluster); !cluster || !s.client.kcat {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "kcat", "-b", s.target.Bootstrap(), "-C", "-E", "-m", "30", "-t", s.topic, "-o", "beginning", "-c", "1").CombinedOutput()
	if err != nil {
		return fmt.Errorf("a new kcat reads nothing while a daemon is dead: %w: %s", err, out)
	}
	return nil
}

// step plays one step and notes how it went.
func (s *scenario) step(ctx context.Context, name string, f func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	begin := time.Now()
	err := f(ctx)
	s.result.Steps[name] = Step{Took: time.Since(begin), Err: err}
	return err == nil
}

// instanceOf is the instance id of a static member. It has the first letter of the name, so that C2 is C restarted.
func instanceOf(name string) string { return "instance-" + name[:1] }

// start starts members.
func (s *scenario) start(names ...string) error {
	for _, n := range names {
		instance := ""
		if s.kind == Static {
			instance = instanceOf(n)
		}
		p, err := start(s.client, s.journal, s.dir, s.target.Bootstrap(), s.topic, s.group, n, instance)
		if err != nil {
			return err
		}
		s.members[n] = p
	}
	return nil
}

func (s *scenario) kill(name string) {
	s.members[name].kill()
	delete(s.members, name)
}

// stop ends members in order, all at once.
func (s *scenario) stop(ctx context.Context, names ...string) error {
	errs := make(chan error, len(names))
	for _, n := range names {
		p := s.members[n]
		delete(s.members, n)
		go func() { errs <- p.stop(ctx, closeTimeout) }()
	}
	s.closed += len(names)
	var all []error
	for range names {
		all = append(all, <-errs)
	}
	return errors.Join(all...)
}

// share waits until the members read all partitions among them.
func (s *scenario) share(ctx context.Context, mark int, members ...string) error {
	return s.journal.wait(ctx, mark, func(entries []entry) error {
		return errors.Join(s.alive(), dividedAmong(entries, int(s.partitions()), members, s.client.Even))
	})
}

// partitions is how many partitions members share.
func (s *scenario) partitions() int32 { return cmp.Or(s.size, Partitions) }

// alive is an error when a member ended by itself.
func (s *scenario) alive() error {
	for _, p := range s.members {
		if err := p.running(); err != nil {
			return err
		}
	}
	return nil
}

// drained waits until everything in the topic is committed.
func (s *scenario) drained(ctx context.Context) error {
	return retry(ctx, func(ctx context.Context) error {
		if err := s.alive(); err != nil {
			return err
		}
		return s.admin.atEnd(ctx, s.group, s.topic, s.ends())
	})
}

// ends is how many records each partition has.
func (s *scenario) ends() map[int32]int64 {
	ends := map[int32]int64{}
	for p := range s.feeder.partitions {
		ends[p] = s.feeder.n
	}
	return ends
}

// describe notes what DescribeGroups says of a classic group, and checks that a consumer group is one.
func (s *scenario) describe(ctx context.Context) error {
	if s.client.Consumer() {
		_, err := s.awaitConsumers(ctx)
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		facts, err := s.admin.describe(ctx, s.group)
		if err == nil {
			s.result.Facts["DescribeGroups"] = facts
		}
		return err
	})
}

// retry asks again every 100 ms until f succeeds or the step's time is over;
// the error is the last one.
func retry(ctx context.Context, f func(context.Context) error) error {
	t := time.NewTicker(100 * time.Millisecond)
	defer t.Stop()
	for {
		err := f(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-t.C:
		}
	}
}

// acknowledged is the last acknowledged commit by partition.
func acknowledged(entries []entry) map[int32]int64 {
	entries = slices.Clone(entries)
	slices.SortStableFunc(entries, byTime)
	out := map[int32]int64{}
	for _, e := range entries {
		maps.Copy(out, e.line.Offsets)
	}
	return out
}
