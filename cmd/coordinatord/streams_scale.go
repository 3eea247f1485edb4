package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/mover"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// scaleFlags are the flags of streams scale.
type scaleFlags struct {
	clientFlags
	request     mover.Request
	state       stateFlags
	inputs      []string
	topology    string // a file
	dryRun, yes bool
	words       []string // of the command line, but for --dry-run
}

// scaleReport is the JSON output of streams scale.
type scaleReport struct {
	Executed bool `json:"executed"`
	mover.Report
	// Command would run the plan, with the missing flags. It is absent after a run, if no flag ends some refusal, and if a flag
	// is needed that only the operator may add.
	Command string `json:"command,omitempty"`
	// unfinished is the command without such flags.
	unfinished string
}

func (a *app) streamsScaleCommand() *cobra.Command {
	var f scaleFlags
	cmd := &cobra.Command{
		Use:   "scale APP --factor N",
		Short: "Give an application N tasks for each partition, with its state",
		Long: `The application keeps its code, its topics and its application.id, and may run
meanwhile. Its changelogs grow, and each entry moves to its new task. Processing
pauses for the last step. A sub-topology that cannot be divided can keep its tasks.

Begin with --dry-run. That lists all refusals, and the command with the flags
that they ask for. After any failure, run the same command again. The first
scaling makes a backup, and streams undo is the way back.

With the present factor and --topology, it checks a later release instead, best
before its deploy.`,
		Args: oneApplication,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			if err := f.check(); err != nil {
				return err
			}
			defer f.state.closePrograms()
			if err := f.readTopology(); err != nil {
				return err
			}
			if !cmd.Flags().Changed("tombstone-retention") {
				f.request.TombstoneRetention = 0 // that of an earlier run stays
			}
			f.words = a.commandWords(cmd, args, "dry-run")
			return f.withDaemon(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if err := (migrate.Client{Client: client}).RequireDaemon(ctx, args[0]); err != nil {
					return fmt.Errorf("cannot scale %s: %s", args[0], printable(err.Error()))
				}
				if err := a.scale(ctx, mover.NewApplication(client, args[0]), &f); err != nil {
					return fmt.Errorf("cannot scale %s: %w", args[0], err)
				}
				return nil
			})
		}),
	}
	fs := cmd.Flags()
	fs.Int32Var(&f.request.Factor, "factor", 0, "`N` tasks for each real partition; a multiple of the present factor")
	fs.BoolVar(&f.dryRun, "dry-run", false, "check everything and show the plan, without a change")
	fs.BoolVar(&f.yes, "yes", false, "do not ask on a terminal")
	fs.StringArrayVar(&f.state.stores, "store", nil, "`NAME=KIND` of a store. key-value, window, session, suppressed-window, outer-join or subscriptions: its keys have the same bytes as those of its tasks' input; "+
		"program: the answers of --store-key have them; "+
		"keep: its sub-topology keeps its tasks, or the application does not have it. A wrong kind damages the state. Can be repeated")
	fs.StringArrayVar(&f.state.storeKeys, "store-key", nil, storeKeyUsage)
	fs.BoolVar(&f.state.move.AssumeNoStreamPartitioner, "assume-no-stream-partitioner", false, noStreamPartitionerUsage)
	fs.StringArrayVar(&f.state.repartitions, "repartition", nil, "`NAME=resize`: this repartition topic has no fixed size, and the default partitioner; "+
		"NAME=keep: the sub-topology that reads it keeps its tasks. Can be repeated")
	fs.StringArrayVar(&f.inputs, "input", nil, "`TOPIC=keep`: the sub-topology that reads this source topic keeps its tasks; TOPIC=resize: it does not, "+
		"and the application writes that topic, if at all, with the default partitioner; in a new join its keys have the bytes of the serde. Can be repeated")
	fs.StringVar(&f.topology, "topology", "", "`FILE` with the description of the topology, as from the JMX attribute topology-description or a log; "+
		"needed unless the application sends it with group.protocol=streams")
	fs.StringArrayVar(&f.request.Vouched.PerKey, "per-key", nil, "declare that the processors `NAME,...` use only the state of their record's key. Can be repeated")
	fs.StringArrayVar(&f.request.Vouched.Lost, "accept-state-loss", nil, "continue even if the stores `NAME,...`, which have no changelog, begin empty in the new tasks. Can be repeated")
	fs.StringArrayVar(&f.request.Vouched.Removed, "assume-removed", nil, "declare that an earlier release has left the topics `NAME,...`, which the description lacks. Can be repeated")
	fs.StringArrayVar(&f.state.move.Unversioned, "assume-unversioned", nil, "declare that the store `NAME` is not versioned, although it has a min.compaction.lag.ms. Can be repeated")
	fs.BoolVar(&f.state.move.AssumeEarliest, "assume-earliest", false,
		"declare that all sources have auto.offset.reset=earliest; needed if a running task has no committed offset in a partition with records")
	fs.BoolVar(&f.state.move.AcceptExpired, "accept-expired-windows", false, "continue even if Kafka may have deleted open windows from a changelog")
	fs.BoolVar(&f.request.AcceptLate, "accept-late-records", false, "continue even if windows behind a repartition topic will drop records of a backlog as late")
	fs.BoolVar(&f.request.AcceptUnordered, "accept-unordered", false, "spread the records without a key over all tasks, which loses their order")
	fs.BoolVar(&f.request.AcceptOld, "accept-old-version", false, "continue even if Kafka Streams is older than "+scale.OldestVersion+", and may give wrong results with several tasks")
	fs.StringArrayVar(&f.request.ClientIDs, "client-id", nil, "`PREFIX` of the client.id, if the application sets one. Can be repeated")
	fs.StringArrayVar(&f.request.RemovedClientIDs, "remove-client-id", nil, "`PREFIX` of an earlier --client-id that no instance uses any more. Can be repeated")
	fs.DurationVar(&f.request.WarmUpTimeout, "warm-up-timeout", 10*time.Minute, "with group.protocol=streams: how long new tasks may restore before the pause; 0: not at all")
	fs.DurationVar(&f.request.TombstoneRetention, "tombstone-retention", mover.DefaultTombstoneRetention,
		"how long the changelogs keep tombstones for disks from before the scaling, until streams end-retention; it stays for later runs")
	onlyOnCommandLine(cmd, "factor", "tombstone-retention", "dry-run", "yes", "store", "repartition", "input", "topology", "assume-earliest",
		"accept-late-records", "accept-unordered", "accept-expired-windows", "client-id", "remove-client-id", "warm-up-timeout")
	onlyOnCommandLine(cmd, "store-key", "assume-no-stream-partitioner", "per-key", "accept-state-loss", "assume-removed", "assume-unversioned", "accept-old-version")
	fs.BoolVar(&f.request.NoBackup, "no-backup", false, "do not copy the state for streams undo --rewind")
	onlyOnCommandLine(cmd, "no-backup")
	f.kafkaFlags(cmd)
	f.unlimitedTime(cmd)
	return cmd
}

func (f *scaleFlags) check() (err error) {
	switch q := &f.request; {
	case q.Factor < 2 || q.Factor > scale.MaxFactor:
		return usagef("--factor is needed, from 2 to %d", scale.MaxFactor)
	case slices.Contains(q.ClientIDs, ""):
		return usagef("--client-id: the prefix is empty")
	case q.TombstoneRetention < mover.MinTombstoneRetention:
		return usagef("--tombstone-retention must be at least %.0fh", mover.MinTombstoneRetention.Hours())
	case q.WarmUpTimeout < 0:
		return usagef("--warm-up-timeout must not be negative")
	}
	f.request.Inputs, err = parseKinds("--input", f.inputs, map[string]mover.Kind{"resize": mover.KeyValue, "keep": mover.Keep})
	if err != nil {
		return err
	}
	return f.state.parse()
}

func (f *scaleFlags) readTopology() error {
	if f.topology == "" {
		return nil
	}
	file, err := os.ReadFile(f.topology)
	if err != nil {
		return usagef("--topology: %v", err)
	}
	f.request.Description, err = description.Parse(file)
	if err != nil {
		return usagef("--topology %s: %v", f.topology, err)
	}
	return nil
}

// propose sets the command that would run the plan.
func (r *scaleReport) propose(words []string) {
	flags := slices.DeleteFunc(slices.Clone(r.MissingFlags), func(flag string) bool { return slices.Contains(r.Reserved, flag) })
	line := shellLine(slices.Concat(withoutOverruled(words, flags), flags, r.ProvenFlags))
	if len(r.Reserved) > 0 {
		r.unfinished = line
	} else {
		r.Command = line
	}
	for _, flag := range r.ProvenFlags {
		r.Warnings = append(r.Warnings, flag+" is proven by records that the application will purge, so keep it in the command below.")
	}
}

func (a *app) scale(ctx context.Context, application mover.Application, f *scaleFlags) error {
	bar := &progressBar{w: a.stderr, redraw: isTerminal(a.stderr), printedAt: time.Now()}
	f.request.Declared, f.request.Observer = f.state.move, bar
	scaling, err := application.Plan(ctx, f.request)
	bar.clear()
	if scaling == nil {
		return err
	}
	plan := scaleReport{Report: scaling.Report()}
	if err != nil || f.dryRun {
		if plan.FlagsSuffice {
			plan.propose(f.words)
		}
		return errors.Join(err, a.printScaling(f.output, plan))
	}
	if scaling.Begins() && !f.yes {
		question := fmt.Sprintf("Scale %s from factor %d to %d?", plan.Application, plan.PreviousFactor, plan.Factor)
		if err := a.ask(ctx, question, func(a *app) error { return a.printScaling(formatText, plan) }); err != nil {
			return err
		}
	}
	err = scaling.Run(ctx)
	bar.clear()
	if err != nil {
		return err
	}
	return a.printScaling(f.output, scaleReport{Executed: true, Report: scaling.Report()})
}

func (a *app) printScaling(output format, r scaleReport) error {
	if output == formatJSON {
		return a.printJSON(r)
	}
	if r.Factor == r.PreviousFactor {
		return a.printUnscaled(r)
	}
	if err := errors.Join(a.printInputs(r.Inputs), a.printStores(r.Stores), a.printSubtopologies(r.Subtopologies)); err != nil {
		return err
	}
	if l := r.Load; l != nil {
		fmt.Fprintf(a.stdout, "\nStores for each instance: %d, without standbys (running instances: %d). In all there are %d instead of %d, each with its own memory and files.\n",
			l.PerInstance, l.Instances, l.After, l.Before)
	}
	if b := r.Backup; b != nil {
		fmt.Fprintf(a.stdout, "\nBackup for streams undo --rewind: %s before compression and replication, in the topics %s. To delete it later: %s\n",
			byteSize(b.Bytes), b.Topics, b.Delete)
	}
	a.printList("Note", r.Warnings)
	summary := fmt.Sprintf("%s has %d tasks for each partition.%s", r.Application, r.Factor, keptSentence(r.Inputs))
	if r.Pause > 0 {
		summary += fmt.Sprintf(" Its tasks were held for %.1f s.", float64(r.Pause)/1000)
	}
	if !r.Executed {
		a.printList("Lasting effects", r.Irreversible)
		summary = fmt.Sprintf("Expected pause: about %.0f s. Nothing has been changed.", float64(r.ExpectedPause)/1000)
	}
	_, err := fmt.Fprintf(a.stdout, "\n%s%s\n", summary, r.nextStep("To scale it"))
	return err
}

// printUnscaled prints the report of a command with the present factor.
func (a *app) printUnscaled(r scaleReport) error {
	summary := fmt.Sprintf("%s has the factor %d already.", r.Application, r.Factor)
	if r.AcceptsLate {
		summary += " Its releases may have windows behind a repartition topic."
	}
	fmt.Fprintln(a.stdout, summary+keptSentence(r.Inputs))
	a.printList("Note", r.Warnings)
	if r.Release == nil {
		return nil
	}
	a.printList("This release adds", r.Release.Additions)
	summary = "The release is checked, and may run."
	if !r.Executed {
		summary = "Nothing has been changed."
	}
	_, err := fmt.Fprintf(a.stdout, "\n%s%s\n", summary, r.nextStep("To let it run"))
	return err
}

// nextStep returns the lines with the command that would run the plan; "" if there is none.
func (r *scaleReport) nextStep(purpose string) string {
	switch {
	case r.unfinished != "":
		return "\nRead each refusal. This command lacks the flags that accept a loss or vouch for your code. Add each only if its refusal's condition holds:\n  " + r.unfinished
	case r.Command == "":
		return ""
	case len(r.MissingFlags) > 0:
		return "\nRead each refusal. If all their conditions hold, run:\n  " + r.Command
	}
	return "\n" + purpose + ", run:\n  " + r.Command
}

func (a *app) printStores(stores []mover.StoreReport) error {
	if len(stores) == 0 {
		return nil
	}
	t := table{heading: []string{"STORE", "VERDICT", "RECORDS", "SIZE", "TASKS"}}
	for _, s := range stores {
		if s.Declared && s.Refusal == "" {
			s.Verdict += " (declared)"
		}
		if strings.HasPrefix(s.Verdict, string(mover.Keep)) { // it is not read
			t.add(s.Name, s.Verdict, "-", "-", s.Tasks)
			continue
		}
		t.add(s.Name, s.Verdict, s.Records, byteSize(s.Bytes), s.Tasks)
	}
	fmt.Fprintln(a.stdout)
	return a.printTable(&t)
}

// progressBar implements [mover.Observer]. A terminal gets one line that is redrawn; a log gets a line every five seconds.
type progressBar struct {
	w         io.Writer
	redraw    bool
	printedAt time.Time
}

func (b *progressBar) Phase(phase scale.Phase) {
	b.clear()
	fmt.Fprintln(b.w, "phase:", phase)
}

func (b *progressBar) Progress(activity string, done, total int64) {
	// A line that wraps could not be erased.
	layout, interval := eraseLine+"%.79s", 100*time.Millisecond
	if !b.redraw {
		layout, interval = "%s\n", 5*time.Second
	}
	if time.Since(b.printedAt) < interval {
		return
	}
	b.printedAt = time.Now()
	if total > 0 {
		const width = 30
		done = min(done, total)
		activity += fmt.Sprintf(" [%-*s] %d %%", width, strings.Repeat("=", int(width*done/total)), 100*done/total)
	}
	fmt.Fprintf(b.w, layout, printable(activity))
}

func (b *progressBar) clear() {
	if b.redraw {
		fmt.Fprint(b.w, eraseLine)
	}
}
