package streams

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/jvm"
	"github.com/coordinatord/coordinatord/test/interop/suite"
)

const (
	demoApp = "shop"
	factor  = 8
	// atLeast is how many times as fast the application must become: half of what is possible, since the machine may be busy.
	atLeast   = factor / 2.0
	demoLimit = 5 * time.Minute
	// stopPatience is how long an application may take to commit and to close its state.
	stopPatience = 30 * time.Second

	// The orders are written in parts, which end at these numbers.
	endBefore = 600  // one task counts them
	endDuring = 800  // they wait or are in progress when the command starts
	endReady  = 808  // one for each new task
	endAfter  = 5600 // all tasks count them

	demoCustomers = 400
	shownFaults   = 10 // wrong counts that are listed
)

// A demo is the running application with its orders.
type demo struct {
	*screen
	lab      *Lab
	instance *jvm.Process
	orders   Orders
	written  int
}

// Demo scales an application that counts the orders of one partition, while it runs. It returns whether all counts are right and the
// application has become fast enough.
func Demo(ctx context.Context, bin, dir string, out io.Writer, terminal bool) (right bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, demoLimit, fmt.Errorf("it has not come to its end within %v; the machine may be too busy for it", demoLimit))
	defer cancel()
	d := &demo{screen: newScreen(out, terminal), orders: Rounds(Customers(factor, demoCustomers/factor), endAfter/demoCustomers)}
	defer d.print("")
	d.say("starting Apache Kafka %s and coordinatord; the first time Kafka is fetched", realkafka.Version)
	program, err := suite.Java(ctx, "examples/streams/CountOrders.java")
	if err != nil {
		return false, err
	}
	if d.lab, err = Open(ctx, bin, dir); err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, d.lab.Close()) }()
	if err := errors.Join(d.lab.CreateTopic(ctx, "orders", 1), d.lab.CreateTopic(ctx, demoApp+"-counts", 1)); err != nil {
		return false, err
	}
	d.say("starting examples/streams/CountOrders.java with 8 threads; its topic has one partition, and an order takes 20 ms")
	files := jvm.Options{Disk: filepath.Join(dir, demoApp)}
	if d.instance, err = jvm.Program(program).With(jvm.LogWarnings).Start(files, d.lab.daemon.Bootstrap(), "orders", demoApp); err != nil {
		return false, err
	}
	defer d.instance.Kill()
	if err := d.play(ctx); err != nil {
		return false, err
	}
	records, err := d.lab.read(ctx, demoApp+"-counts")
	if err != nil {
		return false, err
	}
	counts, err := countsOf(records)
	if err != nil {
		return false, err
	}
	text, right := report(d.orders, counts)
	d.print(text)
	return right, nil
}

// play has all orders counted, and scales the application in between.
func (d *demo) play(ctx context.Context) error {
	if err := d.count(ctx, endBefore); err != nil {
		return err
	}
	if err := d.write(ctx, endDuring); err != nil {
		return err
	}
	args := []string{"streams", "scale", demoApp, "--factor", fmt.Sprint(factor), "--assume-earliest"} // its first commit may take 30 s
	d.say("$ coordinatord %s", strings.Join(args, " "))
	out, err := exec.CommandContext(ctx, d.lab.bin, append(args, "--bootstrap", d.lab.daemon.Bootstrap())...).CombinedOutput()
	d.print(string(out))
	if err != nil {
		return fmt.Errorf("scale the application: %w", err)
	}
	d.say("the same process goes on, with its counts")
	for _, end := range []int{endReady, endAfter} {
		if err := d.count(ctx, end); err != nil {
			return err
		}
	}
	return d.instance.StopWithin(stopPatience) // anything that it writes now would show in its counts
}

func (d *demo) write(ctx context.Context, end int) error {
	from := d.written
	d.written = end
	return d.orders.Produce(ctx, d.lab.cluster.Bootstrap(), "orders", from, end)
}

// count writes the orders up to end, and shows the progress until they are counted.
func (d *demo) count(ctx context.Context, end int) error {
	if err := d.write(ctx, end); err != nil {
		return err
	}
	var before int64
	var last time.Time
	return poll(ctx, d.every(), func() (bool, error) {
		counted, err := d.lab.records(ctx, demoApp+"-counts")
		if !last.IsZero() {
			d.show(fmt.Sprintf("%4d of %d orders counted, %3.0f/s", counted, len(d.orders), float64(counted-before)/time.Since(last).Seconds()))
		}
		before, last = counted, time.Now()
		return counted >= int64(end), errors.Join(err, d.instance.Running())
	})
}

// report compares the rates before and after the scaling, and the counts with the orders.
func report(orders Orders, counts []count) (text string, right bool) {
	before, after := pace(counts[:endBefore], 1), pace(counts[endReady:], factor)
	wrong := orders.wrong(counts)
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 3, ' ', 0)
	fmt.Fprintf(w, "\n\tbefore\tafter\ntasks\t1\t%d\norders/s while all tasks have work\t%.1f\t%.1f\n", factor, before, after)
	_ = w.Flush()
	fmt.Fprintf(&b, "\n%.1f times as fast; %d of %d orders counted; %d of %d customers with a wrong count\n",
		after/before, len(counts), len(orders), len(wrong), demoCustomers)
	for _, text := range wrong[:min(len(wrong), shownFaults)] {
		fmt.Fprintln(&b, "WRONG:", text)
	}
	fast := after >= atLeast*before
	if !fast {
		fmt.Fprintf(&b, "TOO SLOW: it should be at least %.0f times as fast; the machine may be too busy for it\n", atLeast)
	}
	return b.String(), fast && len(wrong) == 0
}
