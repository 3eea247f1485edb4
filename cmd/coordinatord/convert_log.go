package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/raftstore"
)

func (a *app) convertLogCommand() *cobra.Command {
	dir, to, output := "", "", formatText
	cmd := &cobra.Command{
		Use:   "convert-log --data-dir DIR --to STORE",
		Short: "Move the Raft log of a stopped daemon to another log store",
		Long: `Copies the Raft log into another log store, switches the data directory over in
one step, and removes the old log. Run it as the daemon's user. It needs disk
space for a second copy of the log. After an interruption the directory is
usable; run the command again to finish. The nodes of a cluster may have
different log stores.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(*cobra.Command, []string) error {
			if dir == "" {
				return usagef("--data-dir: a directory to convert is required")
			}
			if to == "" {
				return usagef("--to: a log store is required: segments, bbolt or wal")
			}
			if err := raftstore.CheckLogStore(to); err != nil {
				return usagef("--to: %v", err)
			}
			if to == raftstore.LogStoreWAL {
				_, _ = fmt.Fprintln(a.stderr, "warning: the log store wal is deprecated; use --to segments")
			}
			done, err := raftstore.ConvertLog(dir, to)
			switch {
			case err != nil:
				err = raftstore.Sentence(err)
			case output == formatJSON:
				err = a.printJSON(done)
			case done.From == to:
				_, err = fmt.Fprintf(a.stdout, "the log is in %s already\n", to)
			default:
				_, err = fmt.Fprintf(a.stdout, "%d entries moved from %s to %s\nif the daemon's settings have --raft-log-store, change it too\n", done.Entries, done.From, to)
			}
			return err
		}),
	}
	fs := cmd.Flags()
	fs.StringVar(&dir, "data-dir", "", "the daemon's data directory")
	fs.StringVar(&to, "to", "", "the log store: segments, bbolt or wal (deprecated)")
	_ = fs.SetAnnotation("to", commandLineOnly, []string{"yes"})
	registerOutput(cmd, &output)
	return cmd
}
