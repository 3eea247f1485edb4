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

// undoFlags are the flags of streams undo.
type undoFlags struct {
	copyFlags
	request mover.UndoRequest
	state   stateFlags
	yes     bool
}

// undoReport is the JSON output of streams undo.
type undoReport struct {
	Executed bool `json:"executed"`
	mover.UndoReport
}

func (a *app) streamsUndoCommand() *cobra.Command {
	f := undoFlags{flag: exportFlag}
	cmd := &cobra.Command{
		Use:   "undo APP --to host:port",
		Short: "Take a scaled application back to its real partitions, and to plain Kafka",
		Long: `Pause the producers, let the application catch up, and stop it. The command merges
the state of its tasks, and commits its offsets at Kafka and at the daemon. It can
then start at either, with the same application.id. Its inputs do not change.
It deletes the backup, so no rewind can follow.

With --rewind it gets the state and the offsets of the moment before its first
scaling, and processes its input since then again. That repairs a wrong scaling,
and needs no pause of the producers.

Begin with --dry-run. After any failure, run the same command again.`,
		Args: oneApplication,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			f.groups = args
			if err := f.check(); err != nil {
				return err
			}
			if err := f.state.parse(); err != nil {
				return err
			}
			return f.withDaemon(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if err := a.undo(ctx, client, args[0], &f); err != nil {
					return fmt.Errorf("cannot undo the scaling of %s: %w", args[0], err)
				}
				return nil
			})
		}),
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.request.Rewind, "rewind", false, "go back to the state and the offsets of the moment before the first scaling")
	fs.BoolVar(&f.dryRun, "dry-run", false, "check everything and show the plan, without a change")
	fs.BoolVar(&f.yes, "yes", false, "do not ask on a terminal")
	fs.StringArrayVar(&f.request.OwnTopics, "own-topic", nil, "with --rewind: only the application writes this input `TOPIC`, so skip its records since the scaling. Can be repeated")
	fs.BoolVar(&f.request.AssumeWiped, "assume-wiped-disks", false, "declare that all state directories are wiped, if the command asks")
	fs.BoolVar(&f.state.move.AssumeReadCommitted, "assume-read-committed", false, "declare that the application skips the records of aborted transactions, if the command asks")
	fs.BoolVar(&f.state.move.AcceptInexactFinals, "accept-inexact-final-results", false, "continue even if onWindowClose() will repeat some final results, or omit those of a task that is far behind")
	fs.StringArrayVar(&f.state.stores, "store", nil, "`NAME=KIND` of a store that no scaling has checked, or NAME=keep to leave it alone, if the command asks. Can be repeated")
	fs.StringArrayVar(&f.state.repartitions, "repartition", nil, "`NAME=resize` or NAME=keep for a repartition topic of a later release, if the command asks. Can be repeated")
	fs.BoolVar(&f.state.move.AcceptExpired, "accept-expired-windows", false, "continue even if Kafka may have deleted open windows from a changelog")
	fs.BoolVar(&f.state.move.AcceptMisplaced, "accept-misplaced-records", false, "continue even if the state of a key is split between tasks, or its records will miss it")
	fs.StringArrayVar(&f.request.Lost, "accept-state-loss", nil, "continue even if the stores `NAME,...`, which have no changelog, lose entries. Can be repeated")
	fs.StringArrayVar(&f.request.Removed, "assume-removed", nil, "declare that no rollback will read the sources `TOPIC,...` of an earlier release, if the command asks. Can be repeated")
	onlyOnCommandLine(cmd, "assume-removed", "accept-state-loss", "accept-inexact-final-results", "assume-read-committed")
	onlyOnCommandLine(cmd, "rewind", "dry-run", "yes", "own-topic", "assume-wiped-disks", "store", "repartition", "accept-expired-windows", "accept-misplaced-records")
	f.brokerFlags(cmd)
	f.kafkaFlags(cmd)
	f.unlimitedTime(cmd)
	return cmd
}

func (a *app) undo(ctx context.Context, daemon *kgo.Client, name string, f *undoFlags) error {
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
	bar := &progressBar{w: a.stderr, redraw: isTerminal(a.stderr), printedAt: time.Now()}
	f.request.Declared, f.request.Observer = f.state.move, bar
	undo, err := mover.NewApplication(daemon, name).PlanUndo(ctx, brokers, f.request)
	bar.clear()
	if err != nil {
		return err
	}
	report := undoReport{UndoReport: undo.Report()}
	if f.dryRun {
		return a.printUndo(f.output, report)
	}
	if undo.Begins() && !f.yes {
		if err := a.ask(ctx, "Undo the scaling?", func(a *app) error { return a.printUndo(formatText, report) }); err != nil {
			return err
		}
	}
	err = undo.Run(ctx)
	bar.clear()
	if err != nil {
		return err
	}
	if input, id := undo.Input(); input != "" {
		if err := (migrate.Client{Client: daemon}).EndClaim(ctx, name, input, id); err != nil {
			return fmt.Errorf("run the same command again before the application starts at Kafka: %w", err)
		}
	}
	report.Executed = true
	return a.printUndo(f.output, report)
}

func (a *app) printUndo(output format, r undoReport) error {
	if output == formatJSON {
		return a.printJSON(r)
	}
	if len(r.Topics) > 0 {
		t := table{heading: []string{"TOPIC", "PARTITIONS-BEFORE", "PARTITIONS-AFTER", "RECORDS"}}
		for _, topic := range r.Topics {
			t.add(topic.Name, topic.Before, topic.Partitions, topic.Records)
		}
		if err := a.printTable(&t); err != nil {
			return err
		}
	}
	if len(r.Repeated) > 0 {
		fmt.Fprint(a.stdout, "\nThe application processes these offsets again:\n")
		t := table{heading: []string{"INPUT", "PARTITION", "FROM", "TO", "OFFSETS"}}
		for _, p := range r.Repeated {
			t.add(p.Input, p.Partition, p.From, p.To, p.To-p.From)
		}
		if err := a.printTable(&t); err != nil {
			return err
		}
	}
	a.printList("Note", r.Warnings)
	summary := "Nothing has been changed. After the undo, %s has one task for each partition."
	if r.Executed {
		summary = "%s has one task for each partition. Start it with Kafka or the daemon in bootstrap.servers."
	}
	_, err := fmt.Fprintf(a.stdout, "\n"+summary+"\n", r.Application)
	return err
}
