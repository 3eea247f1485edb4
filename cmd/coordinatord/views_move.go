package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// moveFlags are the flags of views move.
type moveFlags struct {
	clientFlags
	group, from string
	to          []string
	streams     bool   // the group is that of a Kafka Streams application
	application string // its new id
	state       stateFlags
	dryRun      bool
	force       bool

	record *scale.App // nil unless the group is that of an application that is scaled in place
}

func (a *app) viewsMoveCommand() *cobra.Command {
	var f moveFlags
	cmd := &cobra.Command{
		Use:   "move --group GROUP --to NAME",
		Short: "Move a group's offsets between a topic and its views",
		Long: `Stop the group's consumers, move it, and start them on NAME. Each partition of
NAME starts at an offset below which all its records were consumed: nothing is
lost, and each key stays in order. If NAME has fewer partitions than the group's
previous input, records may repeat: the command then says how many, and needs
--force. The previous offsets are deleted.

A Kafka Streams application with state cannot keep its application.id when the
number of partitions changes. With --streams its changelogs are copied to a new
id, each key to its new task, and the new id resumes where the old one stopped.
The old id is left unchanged, so you can go back to it. The copy is limited by
--timeout, one hour by default. After an error, run the same command again. If
the command cannot detect how a store or a repartition topic is keyed, it names
the flag that declares it.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			switch {
			case f.group == "":
				return usagef("--group is needed")
			case len(f.to) == 0 || slices.Contains(f.to, ""):
				return usagef("--to is needed: a view, or the topic itself")
			case slices.Contains(f.to, f.from):
				return usagef("--from and --to must differ")
			}
			if err := f.checkApplication(); err != nil {
				return err
			}
			timeout := f.timeout
			if f.streams && !cmd.Flags().Changed("timeout") {
				timeout = copyTimeout
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			return a.moveGroup(ctx, &f)
		}),
	}
	fs := cmd.Flags()
	fs.StringVar(&f.group, "group", "", "the group, which must have no members")
	fs.StringArrayVar(&f.to, "to", nil, "the view or topic that the group will read; can be repeated for other topics")
	fs.StringVar(&f.from, "from", "", "the view or topic that the group has read; needed only if it has offsets in several views of the topic")
	fs.BoolVar(&f.streams, "streams", false, "the group is a Kafka Streams application: move its state too")
	fs.StringVar(&f.application, "application-id", "", "with --streams: the application's new id (default GROUP.NAME)")
	fs.BoolVar(&f.dryRun, "dry-run", false, "show the new offsets without committing them")
	for _, name := range []string{"group", "to", "from", "streams", "application-id", "dry-run"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	forceFlag(cmd, &f.force, "move although that repeats records")
	f.state.register(fs)
	f.kafkaFlags(cmd)
	return cmd
}

// relocation is a group's new offset in one partition.
type relocation struct {
	Partition int32  `json:"partition"`
	Current   *int64 `json:"current"` // null: nothing committed
	New       *int64 `json:"new"`     // null: nothing is committed, as before
	From      *int32 `json:"from"`    // the partition that the offset comes from; null: the start of the log
	LogStart  int64  `json:"log_start"`
	Note      string `json:"note,omitempty"`

	epoch    int32
	metadata string
}

// input is a topic or view that the group reads, and its replacement.
type input struct {
	From       string       `json:"from"`
	To         string       `json:"to"`
	Partitions []relocation `json:"partitions"` // one for each partition of To

	from, to *view.View // a real topic is a view of factor 1
	repeats  int64      // see [view.Repeats]
}

// relocationReport is the JSON output of move.
type relocationReport struct {
	Group    string  `json:"group"`
	Executed bool    `json:"executed"`
	Inputs   []input `json:"inputs"`
	applicationReport
}

func (a *app) moveGroup(ctx context.Context, f *moveFlags) error {
	client, err := f.client()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if err := f.refuseMembers(ctx, client, f.group); err != nil {
		return err
	}
	if err := (migrate.Client{Client: client}).RequireDaemon(ctx, cmp.Or(f.application, f.group), f.to...); err != nil {
		return fmt.Errorf("cannot move group %s: %s", printable(f.group), printable(err.Error()))
	}
	committed, err := f.stableOffsets(ctx, client)
	if err == nil {
		committed, err = f.taskOffsets(ctx, client, committed)
	}
	if err != nil {
		return err
	}
	inputs, err := f.inputs(ctx, admin, committed)
	if err != nil {
		return err
	}
	for i := range inputs {
		if err := f.relocate(ctx, client, &inputs[i], committed); err != nil {
			return err
		}
	}
	if err := a.allowMove(ctx, f, client, inputs); err != nil {
		return err
	}
	var application applicationReport
	switch {
	case f.streams:
		application, err = f.moveApplication(ctx, inputs, committed)
	case !f.dryRun:
		err = f.commit(ctx, admin, inputs, committed)
	}
	if err != nil {
		return err
	}
	if f.output == formatJSON {
		return a.printJSON(relocationReport{f.group, !f.dryRun, inputs, application})
	}
	t := table{heading: []string{"TOPIC", "PARTITION", "CURRENT", "NEW", "FROM", "LOG-START", "NOTE"}}
	var from, to []string
	for _, in := range inputs {
		from, to = append(from, printable(in.From)), append(to, printable(in.To))
		for _, r := range in.Partitions {
			t.add(in.To, r.Partition, orDash(r.Current), orDash(r.New), orDash(r.From), r.LogStart, r.Note)
		}
	}
	if err := a.printTable(&t); err != nil {
		return err
	}
	before, after := strings.Join(from, " and "), strings.Join(to, " and ")
	if f.streams {
		return a.printApplication(f, before, after, application)
	}
	done := "Nothing has been changed: %s would resume in %s from its offsets in %s.\n"
	if !f.dryRun {
		done = "%s resumes in %s from its offsets in %s.\n"
	}
	_, err = fmt.Fprintf(a.stdout, done, printable(f.group), after, before)
	return err
}

func orDash[T int32 | int64](n *T) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(int64(*n), 10)
}

// stableOffsets returns the group's committed offsets. It fails if an open transaction could still change them.
func (f *moveFlags) stableOffsets(ctx context.Context, client *kgo.Client) (kadm.OffsetResponses, error) {
	admin := kadm.NewClient(client)
	committed, err := admin.FetchOffsets(ctx, f.group)
	if err == nil {
		err = migrate.Client{Client: client}.Stable(ctx, f.group, append(sortedKeys(committed), f.to...)...)
	}
	if err == nil { // a transaction may have ended since the first fetch
		committed, err = admin.FetchOffsets(kadm.RequireStable(ctx), f.group)
	}
	if err == nil {
		err = committed.Error()
	}
	switch {
	case errors.Is(err, kerr.UnstableOffsetCommit):
		return nil, fmt.Errorf("group %s has offsets in a transaction that has not ended: let it end first", printable(f.group))
	case err != nil:
		return nil, fmt.Errorf("cannot fetch the offsets of group %s: %w", printable(f.group), f.explain(err))
	}
	return committed, nil
}

// inputs finds the group's previous input for each --to: the underlying topic, or another view of it.
func (f *moveFlags) inputs(ctx context.Context, admin *kadm.Client, committed kadm.OffsetResponses) ([]input, error) {
	names := append(slices.Sorted(maps.Keys(committed)), f.to...)
	if f.from != "" {
		names = append(names, f.from)
	}
	of, err := f.realTopics(ctx, admin, names)
	if err != nil {
		return nil, err
	}
	var inputs []input
	by := map[string]string{} // --to, by topic
	for _, to := range f.to {
		topic, ok := of[to]
		if !ok {
			return nil, fmt.Errorf("there is no view or topic %s", printable(to))
		}
		if by[topic] != "" {
			return nil, usagef("--to names %s and %s, which belong to the same topic", printable(by[topic]), printable(to))
		}
		by[topic] = to
	}
	if to := by[of[f.from]]; f.from != "" && to == "" {
		return nil, fmt.Errorf("%s does not belong to the topic %s, as %s does", printable(f.from), printable(of[f.to[0]]), printable(f.to[0]))
	}
	for _, to := range f.to {
		from, err := f.source(of, to, committed)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, input{From: from, To: to})
	}
	return inputs, nil
}

func (f *moveFlags) source(of map[string]string, to string, committed kadm.OffsetResponses) (string, error) {
	topic := of[to]
	if f.from != "" && of[f.from] == topic {
		if len(committed[f.from]) == 0 {
			return "", fmt.Errorf("group %s has no committed offsets for %s", printable(f.group), printable(f.from))
		}
		return f.from, nil
	}
	if f.record.Input(topic) != nil {
		return topic, nil
	}
	var sources []string
	for _, name := range slices.Sorted(maps.Keys(committed)) {
		if name != to && of[name] == topic {
			sources = append(sources, printable(name))
		}
	}
	switch len(sources) {
	case 0:
		return "", fmt.Errorf("group %s has no committed offsets for the topic %s, except in %s itself", printable(f.group), printable(topic), printable(to))
	case 1:
		return sources[0], nil
	}
	return "", fmt.Errorf("group %s has offsets for %s: name one with --from", printable(f.group), strings.Join(sources, " and "))
}

// realTopics maps each name to its real topic: a view to the topic behind it, a topic to itself. Unknown names are omitted.
func (f *moveFlags) realTopics(ctx context.Context, admin *kadm.Client, names []string) (map[string]string, error) {
	configs, err := admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, f.explain(err)
	}
	of := make(map[string]string, len(names))
	for _, c := range configs {
		switch {
		case errors.Is(c.Err, kerr.UnknownTopicOrPartition):
			continue
		case c.Err != nil:
			return nil, fmt.Errorf("cannot describe the configs of %s: %w", printable(c.Name), f.topicError(c.ErrMessage, c.Err))
		}
		of[c.Name] = c.Name
		for _, setting := range c.Configs {
			if setting.Key == view.ConfigOf && setting.Value != nil {
				of[c.Name] = *setting.Value
			}
		}
	}
	return of, nil
}

// relocate computes the group's new offset in each partition of in.To.
func (f *moveFlags) relocate(ctx context.Context, client *kgo.Client, in *input, committed kadm.OffsetResponses) error {
	from, _, err := migrate.Client{Client: client}.View(ctx, in.From)
	if scaled := f.record.View(in.From); err == nil && scaled != nil {
		*from, err = scaled.Grow(from.Partitions)
	}
	if err != nil {
		return fmt.Errorf("cannot move a group from %s: %w", printable(in.From), err)
	}
	to, starts, err := migrate.Client{Client: client}.View(ctx, in.To)
	if err != nil {
		return fmt.Errorf("cannot move a group to %s: %w", printable(in.To), err)
	}
	if shown := int(to.RealPartitions()); shown < len(starts) {
		return fmt.Errorf("%s shows %d of the %d partitions of %s: see coordinatord views describe", printable(in.To), shown, len(starts), printable(to.Topic))
	}
	logStarts := make([]int64, to.Size())
	for v := range logStarts {
		logStarts[v] = starts[to.Real(int32(v))]
	}
	begins := view.Begins(from, to, starts, offsetsIn(committed, in.From))
	in.repeats = view.Repeats(from, to, starts, offsetsIn(committed, in.From))
	plan := make([]relocation, to.Size())
	for v, b := range begins {
		r := &plan[v]
		*r = relocation{Partition: int32(v), LogStart: logStarts[v], epoch: -1}
		if o, ok := committed.Lookup(in.To, int32(v)); ok && o.At >= 0 {
			r.Current = &o.At
		}
		switch {
		case b.Offset < 0:
			r.Note = "nothing is committed"
			continue
		case to.Real(int32(v)) >= from.RealPartitions():
			r.Note = printable(in.From) + " does not show its records: from the start"
		case b.From < 0:
			r.Note = "a partition of " + printable(in.From) + " has no offset: from the start"
		default:
			o, _ := committed.Lookup(in.From, b.From)
			r.From = &b.From
			r.epoch = o.LeaderEpoch
			r.metadata = o.Metadata
		}
		if b.Offset < logStarts[v] {
			b.Offset, r.Note = logStarts[v], fmt.Sprintf("%d is before the log", b.Offset)
		}
		r.New = &b.Offset
	}
	in.from = from
	in.to = to
	in.Partitions = plan
	return nil
}

func newOffsets(inputs []input) kadm.Offsets {
	offsets := make(kadm.Offsets)
	for _, in := range inputs {
		for _, r := range in.Partitions {
			if r.New != nil {
				offsets.Add(kadm.Offset{Topic: in.To, Partition: r.Partition, At: *r.New, LeaderEpoch: r.epoch, Metadata: r.metadata})
			}
		}
	}
	return offsets
}

// commit stores the new offsets before it deletes the old ones, so that the command can be repeated after a failure in between.
func (f *moveFlags) commit(ctx context.Context, admin *kadm.Client, inputs []input, committed kadm.OffsetResponses) error {
	resps, err := admin.CommitOffsets(ctx, f.group, newOffsets(inputs))
	if err == nil {
		err = resps.Error()
	}
	if err != nil {
		return fmt.Errorf("cannot commit the new offsets of group %s: %s", printable(f.group), groupError(rootCause(err)))
	}
	old := make(kadm.TopicsSet)
	for _, in := range inputs {
		for p := range committed[in.From] {
			old.Add(in.From, p)
		}
	}
	deleted, err := admin.DeleteOffsets(ctx, f.group, old)
	if err == nil {
		err = deleted.Error()
	}
	if err != nil {
		return fmt.Errorf("group %s was moved to %s, but its previous offsets could not be deleted: %s",
			printable(f.group), printable(strings.Join(f.to, " and ")), groupError(rootCause(err)))
	}
	return nil
}
