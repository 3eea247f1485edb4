package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/streams/mover"
)

// exportFlags are the flags of streams export.
type exportFlags struct {
	copyFlags
	yes, acceptMisplaced bool
}

// exportReport is the JSON output of streams export.
type exportReport struct {
	Application string              `json:"application"`
	Executed    bool                `json:"executed"`
	Inputs      []mover.InputReport `json:"inputs"`
}

func (a *app) streamsExportCommand() *cobra.Command {
	f := exportFlags{flag: exportFlag}
	cmd := &cobra.Command{
		Use:   "export APP --to host:port",
		Short: "Grow the inputs of a scaled application, and take it to plain Kafka",
		Long: `Pause the producers, let the application catch up, and stop it. The command grows
its inputs to a real partition for each task, commits its offsets at Kafka, and
removes the daemon's record. Then restart the producers, and start the
application with Kafka in bootstrap.servers, with the same id and disks.

The inputs grow for all their readers, and cannot shrink. To leave them as they
are, use streams undo. After a failure, run the same command again.`,
		Args: oneApplication,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			f.groups = args
			if err := f.check(); err != nil {
				return err
			}
			return f.withDaemon(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if err := a.export(ctx, client, args[0], &f); err != nil {
					return fmt.Errorf("cannot export %s: %w", args[0], err)
				}
				return nil
			})
		}),
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.dryRun, "dry-run", false, "check everything and show the plan, without a change")
	fs.BoolVar(&f.yes, "yes", false, "do not ask on a terminal")
	fs.BoolVar(&f.acceptMisplaced, "accept-misplaced-records", false, "continue even if records will reach a task without the state of their key")
	onlyOnCommandLine(cmd, "dry-run", "yes", "accept-misplaced-records")
	f.brokerFlags(cmd)
	f.kafkaFlags(cmd)
	f.unlimitedTime(cmd)
	return cmd
}

func (a *app) export(ctx context.Context, daemon *kgo.Client, name string, f *exportFlags) error {
	brokers, err := f.brokerClient()
	if err != nil {
		return err
	}
	defer brokers.Close()
	first, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	if err := f.checkSides(first, daemon, brokers); err != nil {
		return err
	}
	export, err := mover.NewApplication(daemon, name).PlanExport(ctx, brokers, f.acceptMisplaced)
	if err != nil {
		return err
	}
	report := exportReport{name, false, export.Report()}
	if f.dryRun {
		return a.printExport(f.output, report)
	}
	if !f.yes {
		if err := a.ask(ctx, "Grow these topics?", func(a *app) error { return a.printExport(formatText, report) }); err != nil {
			return err
		}
	}
	if err := export.Run(ctx); err != nil {
		return err
	}
	input := export.App.Inputs[0]
	if err := (migrate.Client{Client: daemon}).EndClaim(ctx, name, input.Topic, input.ID); err != nil {
		return fmt.Errorf("run groups export before the application starts at Kafka: %w", err)
	}
	report.Executed = true
	return a.printExport(f.output, report)
}

func (a *app) printExport(output format, r exportReport) error {
	if output == formatJSON {
		return a.printJSON(r)
	}
	if err := a.printInputs(r.Inputs); err != nil {
		return err
	}
	summary := "Each input of %s gets a partition for each task. That cannot be undone, moves keys for all its readers, and stops other " +
		"Kafka Streams applications with state. Nothing has been changed."
	if r.Executed {
		summary = "Restart the producers, so that they know the new partitions. Then start %s with Kafka in bootstrap.servers."
	}
	const partitioner = "All producers need the default partitioner of the Java client, or records miss the state of their key. " +
		"With librdkafka, set partitioner=murmur2_random."
	_, err := fmt.Fprintf(a.stdout, "\n"+partitioner+"\n"+summary+"\n", r.Application)
	return err
}

func (a *app) streamsForgetCommand() *cobra.Command {
	var f clientFlags
	cmd := &cobra.Command{
		Use:   "forget APP",
		Short: "Remove the factor of an application whose state is deleted",
		Long: `An application keeps its factor even when its group is deleted. Stop it, delete
its internal topics with kafka-streams-application-reset.sh, and wipe its state
directories. After this command it has one task for each partition again, which
starts at the lowest offset of the former tasks.`,
		Args: oneApplication,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			return f.withDaemon(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				removed, err := mover.NewApplication(client, args[0]).Forget(ctx)
				switch {
				case err != nil:
					return fmt.Errorf("cannot forget %s: %w", args[0], err)
				case f.output == formatJSON:
					return a.printJSON(map[string]any{"application": args[0], "removed": removed})
				case removed:
					_, err = fmt.Fprintf(a.stdout, "%s has one task for each partition again.\n", args[0])
				default:
					_, err = fmt.Fprintf(a.stdout, "%s is not scaled.\n", args[0])
				}
				return err
			})
		}),
	}
	f.kafkaFlags(cmd)
	return cmd
}
