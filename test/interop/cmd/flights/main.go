// Command flights sends 336,776 real flights through the daemon on a real
// Kafka of three brokers and reads them with three groups of three different
// clients, while the daemon and a broker are killed. Then it sends them keyed
// by carrier, and compares workers that share partitions by key ranges with
// plain consumers, while two processes are killed. It exits 1 unless every
// group saw every record, each carrier's in order, and has committed all of
// them, and the workers are faster, as coordinatord estimate has predicted.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/coordinatord/coordinatord/test/lab"

	"github.com/coordinatord/coordinatord/test/interop/suite"
)

func main() {
	binary := flag.String("binary", "", "the daemon to run; built from the source by default")
	clients := flag.String("clients", "^(java-4.4|confluent-kafka|kafkajs)$", "a regular expression of the clients, a group of each")
	runs := flag.String("runs", "clients,carriers", "what to run")
	logs := flag.String("logs", "", "where logs go; default a temporary directory, kept when something fails")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *runs, *binary, *clients, *logs)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "flights:", err)
		os.Exit(1)
	}
	fmt.Fprintln(os.Stdout, "every group saw every flight and has committed all of them")
}

func run(ctx context.Context, runs, binary, pattern, logs string) (err error) {
	wanted, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	clients := slices.DeleteFunc(suite.Clients(), func(c *suite.Client) bool { return !wanted.MatchString(c.Name) })
	worker := suite.RangeMembers()[0]
	if err := suite.Install(ctx, append(clients, worker)); err != nil {
		return err
	}
	if logs == "" {
		if logs, err = os.MkdirTemp("", "flights-"); err != nil {
			return err
		}
		defer func() {
			if err == nil {
				err = os.RemoveAll(logs)
			} else {
				fmt.Fprintln(os.Stderr, "logs are in", logs)
			}
		}()
	}
	if binary == "" {
		if binary, err = lab.Build(ctx, logs); err != nil {
			return err
		}
	}
	for name := range strings.SplitSeq(runs, ",") {
		switch name {
		case "clients":
			err = suite.RunFlights(ctx, binary, logs, clients, os.Stdout)
		case "carriers":
			err = suite.RunCarriers(ctx, binary, logs, worker, os.Stdout)
		default:
			err = fmt.Errorf("--runs: %q is none of clients, carriers", name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
