package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

const (
	scaleFactor  = 8
	scaleEntries = 1_000_000
)

// flags declare the stores, whose made-up entries no input proves.
func (state streamsState) flags() []string {
	flags := []string{"--store=store=key-value"}
	if state == inBuffer {
		flags = append(flags, "--store=buffer-store=key-value")
	}
	return flags
}

// label begins the text of a row.
func (state streamsState) label() string {
	if state == inBuffer {
		return "streams scale, suppress()"
	}
	return "streams scale"
}

// scaleSpeed measures one process with a slow step on one partition, before and after it is scaled in place.
func (state streamsState) scaleSpeed(ctx context.Context, e *env) error {
	topic := "streams-scale-speed-" + string(state)
	d, err := e.viewDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.close()
	if err := e.spreadRecords(ctx, topic, 1, 100_000); err != nil {
		return err
	}
	s := streamsSpec{addr: d.Bootstrap, topic: topic, id: topic + ".app", threads: scaleFactor, work: 20 * time.Millisecond, state: state}
	return e.withStreamsApp(ctx, s, func(app *streamsApp) error {
		if state == inBuffer {
			if err := e.makeUpState(ctx, s, app, scaleEntries); err != nil {
				return err
			}
		}
		if _, err := app.add(1, 0); err != nil {
			return err
		}
		before, err := app.rates(e)
		if err != nil {
			return err
		}
		if _, err := d.scale(ctx, s); err != nil {
			return err
		}
		if _, err := app.resumed(scaleFactor); err != nil {
			return err
		}
		after, err := app.rates(e)
		if err != nil {
			return err
		}
		ratio := after.over(before)
		e.table.add(row{
			what: state.label() + ": records/s of one partition at factor 8, against the same process before", ours: after.String(), theirs: before.String(),
			ratio: ratio.String(), target: ">= 7.5 x", holds: verdictIf(ratio.median() >= 7.5),
		})
		return nil
	})
}

// scalePause measures the pause of an application with large state: scaled in place, and moved to a view under a new id.
func (state streamsState) scalePause(ctx context.Context, e *env) error {
	inPlace := func(d *viewDaemon, s streamsSpec, _ *streamsApp) error {
		_, err := d.scale(ctx, s)
		return err
	}
	moved := func(d *viewDaemon, s streamsSpec, app *streamsApp) error {
		view, err := d.createView(ctx, &filledTopic{name: s.topic, partitions: 1}, scaleFactor)
		if err := errors.Join(err, app.ask("stop"), app.ask("rename "+view.topic+" "+s.id+"2")); err != nil {
			return err
		}
		move := []string{"views", "move", "--streams", "--group", s.id, "--application-id", s.id + "2", "--to", view.topic}
		if _, err := d.command(ctx, append(move, state.flags()...)...); err != nil {
			return err
		}
		_, err = app.add(scaleFactor, 0)
		return err
	}
	var pauses [2]float64
	for side, change := range []func(*viewDaemon, streamsSpec, *streamsApp) error{inPlace, moved} {
		err := e.withState(ctx, fmt.Sprint("streams-scale-pause-", state, side), state, scaleEntries, func(d *viewDaemon, s streamsSpec, app *streamsApp) (err error) {
			if _, err := app.add(1, 0); err != nil {
				return err
			}
			lab.Pause(ctx, streamsHeartbeat) // the backlog is processed
			if err := errors.Join(app.ask("watch"), change(d, s, app)); err != nil {
				return err
			}
			pauses[side], err = app.resumed(scaleFactor)
			return err
		})
		if err != nil {
			return err
		}
	}
	ratio := pauses[0] / pauses[1]
	e.table.add(row{
		what: state.label() + ": pause with a million entries, against stop, views move and start, s", ours: fmt.Sprintf("%.3g", pauses[0]), theirs: fmt.Sprintf("%.3g", pauses[1]),
		ratio: fmt.Sprintf("%.2f", ratio), target: "<= 0.5 x", holds: verdictIf(ratio <= 0.5),
	})
	e.table.note("%s, pause: from the last record of the old task until each of the %d new ones has processed one. No JVM starts.", state.label(), scaleFactor)
	return nil
}

// scaleMemory compares the command's peak memory for two sizes of state.
func (state streamsState) scaleMemory(ctx context.Context, e *env) error {
	var peaks [2]float64
	for side, entries := range []int{4 * scaleEntries, scaleEntries} {
		err := e.withState(ctx, fmt.Sprint("streams-scale-memory-", state, side), state, entries, func(d *viewDaemon, s streamsSpec, _ *streamsApp) (err error) {
			peaks[side], err = d.scale(ctx, s)
			return err
		})
		if err != nil {
			return err
		}
	}
	ratio := peaks[0] / peaks[1]
	e.table.add(row{
		what: state.label() + ": the command's peak memory with four million entries, against one, MiB", ours: fmt.Sprintf("%.0f", peaks[0]), theirs: fmt.Sprintf("%.0f", peaks[1]),
		ratio: fmt.Sprintf("%.2f", ratio), target: "<= 1.25 x", holds: verdictIf(ratio <= 1.25),
	})
	return nil
}

// withState calls f with a stopped application whose changelog has so many entries. Its topic has one partition, and gets steady input.
func (e *env) withState(ctx context.Context, topic string, state streamsState, entries int, f func(*viewDaemon, streamsSpec, *streamsApp) error) error {
	return e.withSteadyInput(ctx, topic, 1, func(d *viewDaemon) error {
		s := streamsSpec{addr: d.Bootstrap, topic: topic, id: topic + ".app", threads: scaleFactor, state: state}
		return e.withStreamsApp(ctx, s, func(app *streamsApp) error {
			if err := e.makeUpState(ctx, s, app, entries); err != nil {
				return err
			}
			return f(d, s, app)
		})
	})
}

// makeUpState runs the application until it has its changelogs, stops it, and adds entries to its state.
func (e *env) makeUpState(ctx context.Context, s streamsSpec, app *streamsApp, entries int) error {
	if e.quick {
		entries /= 50
	}
	_, err := app.add(1, 0)
	if err := errors.Join(err, app.ask("stop"), e.expireFirst(ctx, s.topic)); err != nil {
		return err
	}
	changelog := fmt.Sprintf("%s-%s-changelog", s.id, s.state)
	if s.state == inBuffer {
		return e.repeatFirst(ctx, changelog, entries)
	}
	return e.spreadRecords(ctx, changelog, 1, entries)
}

// repeatFirst writes the value and headers of a topic's first record under so many keys. They then have the format of Kafka Streams.
func (e *env) repeatFirst(ctx context.Context, topic string, keys int) error {
	ctx, cancel := context.WithTimeout(ctx, streamsLimit)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(e.kafka), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic))
	if err != nil {
		return err
	}
	defer client.Close()
	fetches := client.PollRecords(ctx, 1)
	if fetches.Empty() {
		return fmt.Errorf("cannot read a record of %s: %w", topic, fetches.Err())
	}
	first, produced := fetches.Records()[0], kgo.AbortingFirstErrPromise(client)
	for n := range keys {
		client.Produce(ctx, &kgo.Record{Key: fmt.Append(nil, "entry-", n), Value: first.Value, Headers: first.Headers}, produced.Promise())
	}
	return produced.Err()
}

// expireFirst deletes the first record of a topic. A complete input would show that no record has the keys of the made-up entries.
func (e *env) expireFirst(ctx context.Context, topic string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(e.kafka))
	if err != nil {
		return err
	}
	defer client.Close()
	below := kadm.Offsets{}
	below.AddOffset(topic, 0, 1, -1)
	deleted, err := kadm.NewClient(client).DeleteRecords(ctx, below)
	return errors.Join(err, deleted.Error())
}

func (d *viewDaemon) scale(ctx context.Context, s streamsSpec, flags ...string) (peakMiB float64, err error) {
	args := []string{"streams", "scale", s.id, "--factor", fmt.Sprint(scaleFactor), "--assume-earliest", "--per-key=step,KSTREAM-PROCESSVALUES-0000000001,buffer"}
	return d.command(ctx, slices.Concat(args, s.state.flags(), flags)...)
}

// command runs an operator's command, and returns its peak resident memory. That of wait4 would include this process's.
func (d *viewDaemon) command(ctx context.Context, args ...string) (peakMiB float64, err error) {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, d.server.Bin, append(args, "--bootstrap", d.Bootstrap)...)
	cmd.Stdout, cmd.Stderr = &out, &out
	p, err := realkafka.StartProcess(cmd)
	if err != nil {
		return 0, err
	}
	for {
		select {
		case <-time.After(20 * time.Millisecond):
			if kb, err := procNumber(p.Pid(), "status", "VmHWM:"); err == nil {
				peakMiB = kb / 1024
			}
		case <-p.Done():
			if p.Err() != nil {
				return 0, fmt.Errorf("%s %s: %w: %s", args[0], args[1], p.Err(), &out)
			}
			return peakMiB, nil
		}
	}
}
