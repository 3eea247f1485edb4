package streams

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"

	"github.com/coordinatord/coordinatord/interop/suite"
)

const (
	factor  = 8
	threads = 8 // of each application, as examples/streams has it
	first   = 8 // orders, one in each virtual partition: when they are counted, both applications are ready
	// atLeast is how many times as fast the view must be: half of what is possible, since the machine may be busy.
	atLeast = factor / 2.0
	// raceLimit bounds the whole race. The slower application needs about 70 seconds.
	raceLimit = 5 * time.Minute
)

// A runner is the application on one of the two topics.
type runner struct {
	topic      string
	partitions int
	bootstrap  string
	name       string // of the application
	*instance
	counted int64
	rate    float64 // records a second, lately
	counts  []count
}

// Race has one application count the same orders twice at the same time: from a topic of one partition, and from its view. It
// returns whether all counts are right and the view was fast enough.
func Race(ctx context.Context, bin, dir string, out io.Writer, terminal bool) (right bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, raceLimit, fmt.Errorf("it has not come to its end within %v; the machine may be too busy for it", raceLimit))
	defer cancel()
	s := newScreen(out, terminal)
	defer s.print("")
	s.say("starting Apache Kafka %s and coordinatord; the first time Kafka is fetched", realkafka.Version)
	program, err := suite.Java(ctx, "examples/streams/CountOrders.java")
	if err != nil {
		return false, err
	}
	lab, err := Open(ctx, bin, dir)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	customers := Customers(factor, 50)
	orders := Rounds(customers, 8)
	runners := []*runner{
		{topic: "orders", partitions: 1, bootstrap: lab.cluster.Bootstrap(), name: "before"},
		{topic: "orders.x8", partitions: factor, bootstrap: lab.daemon.Bootstrap(), name: "after"},
	}
	if err := lab.CreateTopic(ctx, "orders", 1); err != nil {
		return false, err
	}
	command, err := lab.CreateView(ctx, "orders.x8", "orders", factor)
	if err != nil {
		return false, err
	}
	s.say("$ %s", command)
	s.say("starting examples/streams/CountOrders.java twice, with %d threads each: on orders at Kafka, and on orders.x8 at coordinatord", threads)
	for _, r := range runners {
		if err := lab.CreateTopic(ctx, r.name+"-counts", 1); err != nil {
			return false, err
		}
		if r.instance, err = startInstance(program, filepath.Join(dir, r.name), nil, r.bootstrap, r.topic, r.name); err != nil {
			return false, err
		}
		defer r.Kill()
	}
	if err := orders.Produce(ctx, lab.cluster.Bootstrap(), "orders", 0, first); err != nil {
		return false, err
	}
	if err := lab.follow(ctx, runners, first, pollEvery, func() {}); err != nil {
		return false, err
	}
	if err := orders.Produce(ctx, lab.cluster.Bootstrap(), "orders", first, len(orders)); err != nil {
		return false, err
	}
	s.say("both are ready: there are %d orders of %d customers, and each takes 20 ms", len(orders), len(customers))
	if err := lab.follow(ctx, runners, len(orders), s.every(), func() { s.show(runners, len(orders)) }); err != nil {
		return false, err
	}
	for _, r := range runners {
		// What an application writes when it is stopped would show in its counts.
		if err := r.stop(); err != nil {
			return false, err
		}
		records, err := lab.read(ctx, r.name+"-counts")
		if err != nil {
			return false, err
		}
		if r.counts, err = countsOf(records); err != nil {
			return false, err
		}
	}
	text, right := report(orders, len(customers), runners)
	s.print(text)
	return right, nil
}

// follow looks now and then how far the applications are, until both have counted so many orders.
func (l *Lab) follow(ctx context.Context, runners []*runner, orders int, every time.Duration, show func()) error {
	last := time.Now()
	return poll(ctx, every, func() (bool, error) {
		done, now := true, time.Now()
		for _, r := range runners {
			n, err := l.records(ctx, r.name+"-counts")
			if err := errors.Join(err, r.running()); err != nil {
				return false, err
			}
			r.counted, r.rate = n, float64(n-r.counted)/now.Sub(last).Seconds()
			done = done && n >= int64(orders)
		}
		last = now
		show()
		return done, nil
	})
}

// shownFaults is how many wrong counts are listed.
const shownFaults = 10

// report compares the applications, and what they counted with what there was to count.
func report(orders Orders, customers int, runners []*runner) (text string, right bool) {
	var b, faults strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 3, ' ', 0)
	row := func(what string, of func(r *runner) string) {
		fmt.Fprintf(w, "%s\t%s\t%s\n", what, of(runners[0]), of(runners[1]))
	}
	right = true
	row("", func(r *runner) string { return r.topic })
	row("partitions, and so tasks", func(r *runner) string { return fmt.Sprint(r.partitions) })
	row("orders/s while all tasks have work", func(r *runner) string { return fmt.Sprintf("%.1f", pace(r.counts[first:], r.partitions)) })
	row("orders counted", func(r *runner) string { return fmt.Sprintf("%d of %d", len(r.counts), len(orders)) })
	row("customers with a wrong count", func(r *runner) string {
		wrong := orders.wrong(r.counts)
		right = right && len(wrong) == 0
		for _, text := range wrong[:min(len(wrong), shownFaults)] {
			fmt.Fprintf(&faults, "WRONG on %s: %s\n", r.topic, text)
		}
		return fmt.Sprintf("%d of %d", len(wrong), customers)
	})
	_ = w.Flush()
	times := 0.0
	if before := pace(runners[0].counts[first:], 1); before > 0 {
		times = pace(runners[1].counts[first:], factor) / before
	}
	fmt.Fprintf(&b, "\n%.1f times as fast on the view\n", times)
	if times < atLeast {
		right = false
		fmt.Fprintf(&faults, "TOO SLOW: the view should be at least %.0f times as fast; the machine may be too busy for it\n", atLeast)
	}
	return "\n" + b.String() + faults.String(), right
}
