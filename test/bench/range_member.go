package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/worker"
)

// memberCommand is the first argument of the benchmark when it starts itself as a range member: a process of its own, that
// can be killed.
const memberCommand = "member"

// memberFlags are what a member is told.
type memberFlags struct {
	addr, group, topic, workers string
	session, heartbeat, cost    time.Duration
	bare                        int
}

// set returns a set of flags that has the values of f as defaults and changes them.
func (f *memberFlags) set() *flag.FlagSet {
	fs := flag.NewFlagSet(memberCommand, flag.ContinueOnError)
	fs.StringVar(&f.addr, "addr", f.addr, "bootstrap server")
	fs.StringVar(&f.group, "group", f.group, "group")
	fs.StringVar(&f.topic, "topic", f.topic, "topic")
	fs.StringVar(&f.workers, "workers", f.workers, "ids of the workers, with commas between them")
	fs.DurationVar(&f.session, "session", f.session, "session timeout; 0: the usual one")
	fs.DurationVar(&f.heartbeat, "heartbeat", f.heartbeat, "heartbeat interval; 0: the usual one")
	fs.DurationVar(&f.cost, "cost", f.cost, "what a record takes")
	fs.IntVar(&f.bare, "bare", f.bare, "run the handler for so many made-up records, without the library and Kafka")
	return fs
}

// args returns the command line of a member with these flags.
func (f memberFlags) args() []string {
	args := []string{memberCommand}
	f.set().VisitAll(func(g *flag.Flag) { args = append(args, "-"+g.Name, g.Value.String()) })
	return args
}

// runMember consumes until SIGTERM, and then leaves. It prints a line for each record that it has handled, and at the end how
// many bytes it has fetched.
func runMember(args []string) error {
	var f memberFlags
	if err := f.set().Parse(args); err != nil {
		return err
	}
	var waits waiters
	handle := func(worker string, r *kgo.Record) error {
		h, err := waits.handle(worker, r, f.cost)
		if err == nil {
			_, err = os.Stdout.WriteString(h.line())
		}
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if f.bare > 0 {
		return runBare(ctx, f, handle)
	}
	var read reading
	cfg := worker.Config{
		Brokers: []string{f.addr}, Group: f.group, Topics: []string{f.topic}, Concurrency: 1,
		SessionTimeout: f.session, HeartbeatInterval: f.heartbeat,
		Logger:  slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Options: []kgo.Opt{kgo.WithHooks(&read)},
		Handler: func(ctx context.Context, r *kgo.Record) error {
			info, _ := worker.InfoFrom(ctx)
			return handle(info.Worker, r)
		},
	}
	for id := range strings.SplitSeq(f.workers, ",") {
		cfg.Workers = append(cfg.Workers, worker.Worker{ID: id})
	}
	c, err := worker.New(cfg)
	if err != nil {
		return err
	}
	if err := c.Run(ctx); err != nil {
		return err
	}
	_, err = fmt.Println(readLine, read.bytes.Load())
	return err
}

// readLine begins the line that says how many bytes a member has fetched.
const readLine = "read"

// handling is one record that was handled, with times that all processes have in common.
type handling struct {
	worker     string
	offset     int64
	key        string
	begin, end time.Duration
}

func (h *handling) line() string {
	return fmt.Sprintf("%s %d %d %d %s\n", h.worker, h.offset, h.begin, h.end, h.key)
}

func readHandling(line string) (h handling, err error) {
	f := strings.SplitN(line, " ", 5)
	if len(f) != 5 {
		return h, fmt.Errorf("a member says %q", line)
	}
	var n [3]int64
	for i := range n {
		if n[i], err = strconv.ParseInt(f[i+1], 10, 64); err != nil {
			return h, fmt.Errorf("a member says %q: %w", line, err)
		}
	}
	return handling{worker: f[0], offset: n[0], begin: time.Duration(n[1]), end: time.Duration(n[2]), key: f[4]}, nil
}

// monotonic returns the time of the machine's monotonic clock.
func monotonic() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic(err) // every Linux has this clock
	}
	return time.Duration(t.Nano())
}
