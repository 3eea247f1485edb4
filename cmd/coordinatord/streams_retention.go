package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover"
)

// retentionFlags are the flags of streams end-retention.
type retentionFlags struct {
	clientFlags
	dryRun, yes bool
}

// retentionReport is the JSON output of streams end-retention.
type retentionReport struct {
	Application string `json:"application"`
	Executed    bool   `json:"executed"`
	mover.Retained
}

func (a *app) streamsEndRetentionCommand() *cobra.Command {
	var f retentionFlags
	cmd := &cobra.Command{
		Use:   "end-retention APP",
		Short: "Delete the backup of a scaling, and end the long retention of tombstones",
		Long: `A scaling raises delete.retention.ms of the changelogs, so that an instance with
an older disk still learns which entries have moved. This command sets the
original value again, and deletes the backup, so that streams undo --rewind is no
longer possible. The application may run meanwhile.

First wipe each state directory that has not caught up since the last scaling
or undo, as on a stopped host or in a snapshot. Kafka Streams would not notice
that it has missed tombstones, and would keep stale entries.`,
		Args: oneApplication,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			return f.withDaemon(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if err := a.endRetention(ctx, client, args[0], &f); err != nil {
					return fmt.Errorf("cannot end the retention of %s: %w", args[0], err)
				}
				return nil
			})
		}),
	}
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "check everything and show the plan, without a change")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask on a terminal")
	onlyOnCommandLine(cmd, "dry-run", "yes")
	f.kafkaFlags(cmd)
	f.unlimitedTime(cmd)
	return cmd
}

func (a *app) endRetention(ctx context.Context, client *kgo.Client, name string, f *retentionFlags) error {
	application := mover.NewApplication(client, name)
	retained, err := application.Retained(ctx)
	if err != nil {
		return err
	}
	plan := retentionReport{name, false, retained}
	if f.dryRun || len(retained.Changelogs)+len(retained.Topics) == 0 {
		return a.printRetention(f.output, plan)
	}
	if !f.yes {
		if err := a.ask(ctx, "End the retention?", func(a *app) error { return a.printRetention(formatText, plan) }); err != nil {
			return err
		}
	}
	ended, err := application.EndRetention(ctx)
	if err != nil {
		return err
	}
	return a.printRetention(f.output, retentionReport{name, true, ended})
}

func (a *app) printRetention(output format, r retentionReport) error {
	if output == formatJSON {
		return a.printJSON(r)
	}
	if len(r.Topics) > 0 {
		heading := "To be deleted, which ends streams undo --rewind"
		if r.Executed {
			heading = "Deleted"
		}
		fmt.Fprintf(a.stdout, "%s: %s\n\n", heading, strings.Join(r.Topics, ", "))
	}
	if len(r.Changelogs) == 0 {
		_, err := fmt.Fprintf(a.stdout, "No changelog of %s has a raised delete.retention.ms.\n", r.Application)
		return err
	}
	t := table{heading: []string{"CHANGELOG", "RAISED-MS", "ORIGINAL-MS"}}
	for _, c := range r.Changelogs {
		t.add(c.Changelog, c.Present, cmp.Or(c.Original, "broker default"))
	}
	if err := a.printTable(&t); err != nil {
		return err
	}
	summary := "Nothing has been changed."
	if r.Executed {
		summary = "The changelogs have their original delete.retention.ms again."
	}
	_, err := fmt.Fprintf(a.stdout, "\nWipe each state directory that has not caught up since the last scaling: it would keep stale entries.\n%s\n", summary)
	return err
}
