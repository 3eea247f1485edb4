package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// sideBySide is how many measurements with sleeping handlers run at a time.
const sideBySide = 6

// measureAll runs the measurements in turn, and neighbours in laneLoads and randomLoads side by side. One that fails does not stop the others.
func (e *env) measureAll(ctx context.Context, list []measurement) (err error) {
	for len(list) > 0 {
		n := 0
		for n < len(list) && slices.Contains(namesOf(slices.Concat(laneLoads, randomLoads)), list[n].name) {
			n++
		}
		if n == 0 {
			err = errors.Join(err, e.measure(ctx, list[0]))
		} else {
			err = errors.Join(err, e.measureSideBySide(ctx, list[:n]))
		}
		list = list[max(1, n):]
	}
	return err
}

func (e *env) measure(ctx context.Context, m measurement) error {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // the interrupted measurement has reported it
	}
	begin := time.Now()
	e.measuring = m.name
	e.say("%s …", m.name)
	err := m.run(ctx, e)
	if err != nil {
		err = fmt.Errorf("%s: %w", m.name, err)
		e.say("%v", err)
	}
	e.say("%s took %v", m.name, time.Since(begin).Round(time.Second))
	return err
}

// measureSideBySide gives each measurement a copy of e, so they must not use speedTopic or filledTopics.
func (e *env) measureSideBySide(ctx context.Context, list []measurement) error {
	blank := *e
	blank.table, blank.closers = table{}, nil
	copies := slices.Repeat([]env{blank}, len(list))
	errs := make([]error, len(list))
	var running errgroup.Group
	running.SetLimit(sideBySide)
	for i, m := range list {
		running.Go(func() error {
			errs[i] = copies[i].measure(ctx, m)
			return nil
		})
	}
	_ = running.Wait() // errs has the errors
	for i := range copies {
		e.table.extend(copies[i].table)
		e.closers = append(e.closers, copies[i].closers...)
	}
	return errors.Join(errs...)
}

func namesOf(list []measurement) (names []string) {
	for _, m := range list {
		names = append(names, m.name)
	}
	return names
}

// atOnce calls f for all items concurrently, and returns all errors.
func atOnce[T any](items []T, f func(int, T) error) error {
	errs := make([]error, len(items))
	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { errs[i] = f(i, item) })
	}
	running.Wait()
	return errors.Join(errs...)
}
