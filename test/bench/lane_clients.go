package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// laneClient is a client library. It returns the group of a trial, without members.
type laneClient func(*trial) trialGroup

// trialGroup runs members that note their calls in the trial's history, until close returns.
type trialGroup interface {
	start(member int, cost time.Duration) error
	close() error
}

// habits are the settings of a member. An empty field is the library's default, but franz-go commits after each poll.
type habits struct {
	protocol string // "eager", "cooperative" or "consumer"
	commits  string // "timer": automatically; "poll": after each poll, or with librdkafka also after each 100 records
}

// shareDrainBatch lets 24 members of a share group work within the 2,000 records of a partition that Kafka gives out at a time.
const shareDrainBatch = 50

// franzGroup has franz-go consumers with client ids of their own.
type franzGroup struct {
	*trial
	running sync.WaitGroup
}

// trialPollRecords bounds a poll, for which franz-go has no default. A cooperative hand-over waits for two polls, on Kafka too.
const trialPollRecords = 100

func franzClient(t *trial) trialGroup { return &franzGroup{trial: t} }

func (g *franzGroup) start(member int, cost time.Duration) error {
	options := []kgo.Opt{kgo.ConsumerGroup(g.name), kgo.BlockRebalanceOnPoll()}
	byTimer := g.habits.commits == "timer"
	if byTimer {
		options = append(options, kgo.AutoCommitMarks())
	} else {
		options = append(options, kgo.DisableAutoCommit())
	}
	switch g.habits.protocol {
	case "eager":
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	case "consumer":
		options = append(options, kgo.ServerSideBalancer())
	}
	if g.share {
		options = []kgo.Opt{kgo.ShareGroup(g.name), kgo.ShareMaxRecords(shareDrainBatch), kgo.ShareMaxRecordsStrict()}
	}
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(g.addr), kgo.ConsumeTopics(g.topic), kgo.ClientID(fmt.Sprint(g.name, "-m", member)))...)
	if err != nil {
		return err
	}
	m := &franzMember{index: member, cost: cost}
	g.running.Go(func() {
		defer client.CloseAllowingRebalance()
		err := pollAndCommit(g.life, client, trialPollRecords, byTimer, func(r *kgo.Record) error { return g.handle(m, r) })
		g.fail(fmt.Errorf("member %d: %w", member, err))
	})
	return nil
}

type franzMember struct {
	index int
	cost  time.Duration
	// overslept, at most cost, shortens the next sleep. Late timers would otherwise take much of a group's spare capacity.
	overslept time.Duration
}

func (g *franzGroup) handle(m *franzMember, r *kgo.Record) error {
	index, err := strconv.Atoi(string(r.Value[:min(indexDigits, len(r.Value))]))
	if err != nil {
		return err
	}
	c := call{member: m.index, partition: r.Partition, record: index, key: string(r.Key), begin: monotonic()}
	cost := m.cost - m.overslept
	if g.extraCost != nil {
		cost += g.extraCost(c.key)
	}
	time.Sleep(cost)
	c.end = monotonic()
	m.overslept = min(c.end-c.begin-cost, m.cost)
	g.note(c)
	return nil
}

func (g *franzGroup) close() error {
	g.fail(nil)
	g.running.Wait()
	return nil
}

// sleepers is a process with the members of several trials. It reads the lines "start GROUP BOOTSTRAP MEMBER COST_MS PROTOCOL COMMITS" and
// "stop GROUP", and exits at the end of its input. The last two words are the habits, or "default".
// For each record it prints "call GROUP MEMBER PARTITION INDEX KEY BEGIN END", with nanoseconds of the
// monotonic clock. Six more digits after a record's index are its own cost, in microseconds. It exits with an error if a member fails.
type sleepers struct {
	in io.Writer

	mu     sync.Mutex
	trials map[string]*trial // those that are not closed
}

type sleeperGroup struct {
	process *sleepers
	trial   *trial
}

func (s *sleepers) client(t *trial) trialGroup {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trials[t.name] = t
	return sleeperGroup{s, t}
}

func (g sleeperGroup) start(member int, cost time.Duration) error {
	t := g.trial
	_, err := fmt.Fprintln(g.process.in, "start", t.name, t.addr, member, cost.Milliseconds(), cmp.Or(t.habits.protocol, "default"), cmp.Or(t.habits.commits, "default"))
	return err
}

func (g sleeperGroup) close() error {
	g.process.mu.Lock()
	delete(g.process.trials, g.trial.name)
	g.process.mu.Unlock()
	_, err := fmt.Fprintln(g.process.in, "stop", g.trial.name)
	return err
}

func (s *sleepers) read(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var group string
		var c call
		if _, err := fmt.Sscanf(lines.Text(), "call %s %d %d %d %s %d %d", &group, &c.member, &c.partition, &c.record, &c.key, &c.begin, &c.end); err != nil {
			continue // Java also logs here
		}
		s.mu.Lock()
		if t := s.trials[group]; t != nil {
			t.note(c)
		}
		s.mu.Unlock()
	}
}

// laneRig is a daemon with lanes and a client library, for one measurement.
type laneRig struct {
	*env
	server  *lab.Server
	library string
	client  laneClient
}

// The libraries of a laneRig.
const (
	franz      = "franz-go"
	java       = "Java"
	librdkafka = "librdkafka"
	// The members of these two pay their cost for each batch or poll, and their calls take no time.
	kafkaJS     = "kafkajs"
	kafkaPython = "kafka-python"
)

// onLanes makes a measurement of f.
func onLanes(library string, f func(context.Context, *laneRig) error) func(context.Context, *env) error {
	return func(ctx context.Context, e *env) error {
		server, err := e.server(allLanes)
		if err != nil {
			return err
		}
		d, err := server.Start(ctx)
		if err != nil {
			return err
		}
		defer d.Kill()
		measure := func(ctx context.Context, client laneClient) error {
			return f(ctx, &laneRig{e, server, library, client})
		}
		if library == franz {
			return measure(ctx, franzClient)
		}
		return withSleepers(ctx, library, measure)
	}
}

// lanes prepares a trial behind the daemon. label is unique in the measurement.
func (r *laneRig) lanes(label string, partitions int) *trial {
	return &trial{name: r.measuring + "-" + label, addr: r.server.Bootstrap, partitions: partitions, client: r.client}
}

// control prepares a trial on plain Kafka.
func (r *laneRig) control(label string, partitions int) *trial {
	t := r.lanes(label+"-kafka", partitions)
	t.addr = r.kafka
	return t
}

func sleepersCommand(ctx context.Context, library string) (*exec.Cmd, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return nil, err
	}
	sources := filepath.Join(root, "test", "bench", "clients")
	if library == java {
		jars, err := realkafka.Install(ctx)
		return exec.CommandContext(ctx, "java", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars+"/*", filepath.Join(sources, "Sleepers.java")), err
	}
	if library == kafkaJS {
		packages, err := realkafka.NodePackages(ctx)
		return exec.CommandContext(ctx, "node", filepath.Join(sources, "batches.js"), packages), err
	}
	script := "sleepers.py"
	if library == kafkaPython {
		script = "batches.py"
	}
	python, err := realkafka.Venv(ctx)
	return exec.CommandContext(ctx, python, "-B", filepath.Join(sources, script)), err
}

// withSleepers runs the process of a library while f does.
func withSleepers(ctx context.Context, library string, f func(context.Context, laneClient) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer cancel(nil)
	cmd, err := sleepersCommand(ctx, library)
	if err != nil {
		return err
	}
	var log bytes.Buffer
	cmd.Stderr = &log
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	s := &sleepers{in: in, trials: map[string]*trial{}}
	reading.Go(func() {
		s.read(out)
		err := cmd.Wait()
		cancel(fmt.Errorf("%s has ended: %w: %s", library, err, log.Bytes()[max(0, log.Len()-2000):]))
	})
	return f(ctx, s.client)
}
