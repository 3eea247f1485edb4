// Command coordinatord is a consumer-group coordinator beside an unmodified Apache Kafka: clients point bootstrap.servers
// at it. It also holds the operator's commands.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		cancel()
		// A second signal skips the graceful shutdown.
		<-signals
		os.Exit(exitInterrupted)
	}()
	// SIGHUP is never taken as the second signal: a closed terminal sends two. Under nohup it stays ignored.
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP)
	}
	os.Exit(run(ctx, takeArguments(os.Args[1:]), os.Environ(), os.Stdout, os.Stderr))
}
