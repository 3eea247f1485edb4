// Command streams scales a running Kafka Streams application from one task to
// eight. It exits 1 when a count is wrong or the application is not at least
// four times as fast afterwards, 2 when it could not be run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/test/interop/streams"
)

func main() {
	binary := flag.String("binary", "", "the daemon to run; built from the source by default")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	right, err := run(ctx, *binary)
	stop()
	switch {
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(os.Stderr, "streams: it was stopped before its end")
		os.Exit(2)
	case err != nil:
		fmt.Fprintln(os.Stderr, "streams:", err)
		os.Exit(2)
	case !right:
		os.Exit(1)
	}
}

func run(ctx context.Context, binary string) (right bool, err error) {
	dir, err := os.MkdirTemp("", "streams-")
	if err != nil {
		return false, err
	}
	_, err = unix.IoctlGetWinsize(int(os.Stdout.Fd()), unix.TIOCGWINSZ)
	right, err = streams.Demo(ctx, binary, dir, os.Stdout, err == nil)
	if ctx.Err() == nil && (err != nil || !right) {
		fmt.Fprintln(os.Stderr, "\nthe logs are in", dir)
		return right, err
	}
	return right, errors.Join(err, os.RemoveAll(dir))
}
