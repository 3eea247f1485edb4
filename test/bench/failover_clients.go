package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// library is a client library. run runs one consumer for each of killGroups groups until ctx ends; each subscribes to
// failoverTopic and commits synchronously, failoverPace apart.
type library struct {
	name string
	run  func(ctx context.Context, bootstrap, prefix string, seen *recovery) error
}

// libraries installs the client libraries where they are missing.
func libraries(ctx context.Context, e *env) ([]library, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return nil, err
	}
	jars, err := realkafka.Install(ctx)
	if err != nil {
		return nil, err
	}
	python, err := realkafka.Venv(ctx)
	if err != nil {
		return nil, err
	}
	sources := filepath.Join(root, "test", "bench", "clients")
	javac := exec.CommandContext(ctx, "javac", "-proc:none", "-d", e.dir, "-cp", jars+"/*", filepath.Join(sources, "Committers.java"))
	if out, err := javac.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("javac: %w: %s", err, out)
	}
	const short = 50 * time.Millisecond
	return []library{
		external("Java", e.dir, "java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", e.dir+":"+jars+"/*", "Committers"),
		external("librdkafka", e.dir, python, filepath.Join(sources, "committers.py")),
		franzGo("franz-go"),
		franzGo("franz-go, 50 ms backoff", kgo.RetryBackoffFn(func(int) time.Duration { return short }), kgo.RequestRetries(600)),
	}, nil
}

// external is a library in a program of its own. Its arguments are the bootstrap servers, the topic, the prefix and number of the
// groups, and the pace in ms. For each successful commit it prints the group's index and the Unix ms at which the commit began and
// ended. It exits at the end of its input.
func external(name, dir string, command ...string) library {
	return library{name, func(ctx context.Context, bootstrap, prefix string, seen *recovery) error {
		args := []string{bootstrap, failoverTopic, prefix, fmt.Sprint(killGroups), fmt.Sprint(failoverPace.Milliseconds())}
		cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], args)...)
		log, err := os.Create(filepath.Join(dir, name+".log"))
		if err != nil {
			return err
		}
		defer log.Close()
		cmd.Stderr = log
		if _, err := cmd.StdinPipe(); err != nil {
			return err
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			return err
		}
		if err := cmd.Start(); err != nil {
			return err
		}
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var group int
			var begun, ended int64
			if _, err := fmt.Sscan(lines.Text(), &group, &begun, &ended); err == nil { // Java also logs here
				seen.committed(group, time.UnixMilli(begun), time.UnixMilli(ended))
			}
		}
		if err := cmd.Wait(); ctx.Err() == nil {
			text, _ := os.ReadFile(log.Name()) // only adds to the error
			return fmt.Errorf("%s has ended: %w: %s", name, err, text[max(0, len(text)-2000):])
		}
		return nil
	}}
}

func franzGo(name string, opts ...kgo.Opt) library {
	return library{name, func(ctx context.Context, bootstrap, prefix string, seen *recovery) error {
		var consumers sync.WaitGroup
		for group := range killGroups {
			client, err := kgo.NewClient(append([]kgo.Opt{
				kgo.WithContext(ctx), kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.ConsumerGroup(fmt.Sprint(prefix, group)),
				kgo.ConsumeTopics(failoverTopic), kgo.DisableAutoCommit(),
			}, opts...)...)
			if err != nil {
				return err
			}
			consumers.Go(func() {
				defer client.Close()
				for ctx.Err() == nil {
					poll, cancel := context.WithTimeout(ctx, failoverPace)
					client.PollFetches(poll)
					cancel()
					begun := time.Now()
					_, generation := client.GroupMetadata()
					if generation > 0 && client.CommitRecords(ctx, &kgo.Record{Topic: failoverTopic, Offset: -1, LeaderEpoch: -1}) == nil {
						seen.committed(group, begun, time.Now())
					}
				}
			})
		}
		consumers.Wait()
		return nil
	}}
}

// recovery notes when each group first completes a commit that it began after a mark. A commit in flight at the mark does not
// count, since its answer may have come from the killed process.
type recovery struct {
	mu    sync.Mutex
	since time.Time
	first map[int]time.Time
}

func (r *recovery) mark() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since, r.first = time.Now(), map[int]time.Time{}
}

func (r *recovery) committed(group int, begun, ended time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.first[group]; !ok && begun.After(r.since) {
		r.first[group] = ended
	}
}

// wait returns when the last group had committed.
func (r *recovery) wait(ctx context.Context) (last time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	for {
		r.mu.Lock()
		missing := killGroups - len(r.first)
		for _, at := range r.first {
			if at.After(last) {
				last = at
			}
		}
		r.mu.Unlock()
		if missing == 0 {
			return last, nil
		}
		if lab.Pause(ctx, failoverPace); ctx.Err() != nil {
			return last, fmt.Errorf("%d groups do not commit: %w", missing, context.Cause(ctx))
		}
	}
}
