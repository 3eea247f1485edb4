package suite

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/twmb/franz-go/pkg/kadm"
)

// Rollable is a target of several processes that can be restarted in order, one after another, as in an upgrade.
type Rollable interface {
	Target
	// Roll does it and returns once all serve again.
	Roll(ctx context.Context) error
}

const (
	rollingGroups = 20 // steady ones, beside those of the clients
	rollingBurst  = 1
)

// Rolled is what clients saw of a rolling restart.
type Rolled struct {
	Rebalances map[string]int           // by client: how often partitions were assigned or taken away
	Complaints map[string]int           // by client: lines on standard error
	Pauses     map[string]time.Duration // by client: the longest time between two acknowledged commits of a group, or two records where it does not tell its commits
	Steady     load.Tally               // of groups that commit every few milliseconds
	Took       time.Duration
}

// Moved is how often partitions were assigned or taken away, of all clients, and members had to join again.
func (r *Rolled) Moved() int { return sum(r.Rebalances) + r.Steady.Joins }

// Complained is how many lines the clients wrote.
func (r *Rolled) Complained() int { return sum(r.Complaints) }

func sum(m map[string]int) (n int) {
	for _, v := range m {
		n += v
	}
	return n
}

// RunRolling has two members of each client consume a topic of their own, and steady groups commit, while the target is
// restarted. Logs stay in dir. An error is a promise that was broken, or that something did not work before or after.
func RunRolling(ctx context.Context, target Rollable, clients []*Client, dir string) (*Rolled, error) {
	var encryption *tls.Config
	if c, ok := target.(*Cluster); ok && c.authority != nil {
		encryption = c.authority.Client()
	}
	if slices.ContainsFunc(clients, (*Client).Consumer) {
		if err := awaitConsumerProtocol(ctx, target.Bootstrap(), encryption); err != nil {
			return nil, err
		}
	}
	before := map[string]kadm.DescribedConsumerGroup{} // by client of the consumer protocol
	var crowds []*scenario
	defer func() {
		for _, s := range crowds {
			s.killAll()
			s.disconnect()
		}
	}()
	for _, c := range clients {
		s, err := startPair(ctx, c, target, filepath.Join(dir, c.Name))
		if s != nil {
			crowds = append(crowds, s)
		}
		if err == nil && c.Consumer() {
			err = within(ctx, func(ctx context.Context) (err error) {
				before[c.Name], err = s.awaitConsumers(ctx)
				return err
			})
		}
		if err != nil {
			return nil, fmt.Errorf("%s, before the restart: %w", c.Name, err)
		}
	}
	control := target.Kafka() == target.Bootstrap()
	steady := lab.StartSteady(ctx, rollingGroups, load.SteadyConfig{
		Group: "steady-" + filepath.Base(dir), Topic: crowds[0].topic, Partitions: Partitions, Addrs: strings.Split(target.Bootstrap(), ","), TLS: encryption,
		Session: steadySession, Pace: steadyPace, Forgive: control,
	})
	defer func() { _ = steady.Stop() }()
	again := func(ctx context.Context) error {
		_, err := steady.Served(ctx)
		return err
	}
	if err := within(ctx, again); err != nil {
		return nil, err
	}
	steady.ResetTally() // finding the coordinator does not count

	marks, written := make([]int, len(crowds)), make([]int, len(crowds))
	for i, s := range crowds {
		marks[i], written[i] = s.journal.mark(), s.complaints()
	}
	begin := time.Now()
	err := target.Roll(ctx)
	r := &Rolled{Took: time.Since(begin), Rebalances: map[string]int{}, Complaints: map[string]int{}, Pauses: map[string]time.Duration{}}
	if err == nil {
		err = within(ctx, again)
	}
	err = cmp.Or(steady.Stop(), err)
	r.Steady = steady.Tally()
	for i, s := range crowds {
		name := s.client.Name
		if ended := s.alive(); ended != nil { // the waits below would last until their timeouts
			err = errors.Join(err, fmt.Errorf("%s: %w", name, ended))
			continue
		}
		err = errors.Join(err, within(ctx, func(ctx context.Context) error { return s.share(ctx, s.journal.mark(), "A", "B") }))
		entries, _ := s.journal.since(marks[i])
		if s.client.Consumer() {
			// franz-go calls its listeners without partitions whenever it has lost its connection.
			entries = slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
				return (e.line.Event == "assigned" || e.line.Event == "revoked") && len(e.line.Partitions) == 0
			})
			if !control {
				err = errors.Join(err, within(ctx, func(ctx context.Context) error { return s.keptPlaces(ctx, before[name]) }))
			}
		}
		r.Rebalances[name] = moves(entries, "A") + moves(entries, "B")
		r.Complaints[name] = s.complaints() - written[i]
		r.Pauses[name] = pauseOf(entries)
	}
	return r, err
}

// startPair starts two members of a client and waits until they share a topic that is being filled.
func startPair(ctx context.Context, c *Client, target Target, dir string) (*scenario, error) {
	// Both runs of a comparison are on one Kafka: each has topics of its own, named after where its logs are.
	name := filepath.Base(filepath.Dir(dir)) + "-" + strings.ReplaceAll(c.Name, ".", "-")
	s, err := newScenario(c, target, Dynamic, dir, name)
	if err != nil {
		return nil, err
	}
	if err := s.connect(); err != nil {
		return nil, err
	}
	s.feeder.burst = rollingBurst
	return s, within(ctx, func(ctx context.Context) error {
		if err := s.fill(ctx); err != nil {
			return err
		}
		s.feeder.run()
		mark := s.journal.mark()
		if err := s.start("A", "B"); err != nil {
			return err
		}
		return s.share(ctx, mark, "A", "B")
	})
}

// complaints counts the lines that the members have written to standard error. That kcat is at the end of a partition is none.
func (s *scenario) complaints() (n int) {
	for _, p := range s.members {
		text, _ := os.ReadFile(p.log)
		n += bytes.Count(text, []byte("\n")) - bytes.Count(text, []byte("% Reached end of topic"))
	}
	return n
}

// pauseOf is the longest time between two commits in a journal, or between two records if there are no commits.
func pauseOf(entries []entry) time.Duration {
	var longest time.Duration
	for _, event := range []string{"committed", "record"} {
		last := int64(0)
		for _, e := range entries {
			if e.line.Event != event {
				continue
			}
			if last > 0 {
				longest = max(longest, time.Duration(e.at-last)*time.Microsecond)
			}
			last = e.at
		}
		if last > 0 {
			break
		}
	}
	return longest
}
