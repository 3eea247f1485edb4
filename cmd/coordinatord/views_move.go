package main

import (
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

	"github.com/coordinatord/coordinatord/internal/coordinator/migrate"
	"github.com/coordinatord/coordinatord/internal/view"
)

// moveFlags say which group goes over to what.
type moveFlags struct {
	clientFlags
	group, from string
	to          []string
	streams     bool   // the group is that of a Kafka Streams application
	application string // its new id
	state       stateFlags
	dryRun      bool
}

func (a *app) viewsMoveCommand() *cobra.Command {
	var f moveFlags
	cmd := &cobra.Command{
		Use:   "move --group GROUP --to NAME",
		Short: "Take the offsets of a group from a topic to its view, to another view of it, or back",
		Long: `Stop the consumers of the group, move it, and start them on NAME. Each partition goes on where all that
it has was read: nothing is lost, and each key stays in order. Where NAME has fewer partitions than what the
group has read, some records come again. The offsets of what the group has read before are deleted.

A Kafka Streams application with state cannot go on under its application.id when the number of partitions
changes. With --streams its changelogs are copied to a new id, each key to the task that has it then, and the
new id goes on where the old one was. The old id keeps all it has: one can go back to it. Copying may take as
long as --timeout says, an hour by default. After an error, give the same command again.
Where the command cannot tell how a store or a repartition topic is keyed, it names it and asks for a flag.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			switch {
			case f.group == "":
				return usagef("--group is needed")
			case len(f.to) == 0 || slices.Contains(f.to, ""):
				return usagef("--to is needed: a view, or the topic itself")
			case slices.Contains(f.to, f.from):
				return usagef("--from and --to name the same")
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
	fs.StringArrayVar(&f.to, "to", nil, "what the group will read: a view, or the topic itself; may be repeated for other topics")
	fs.StringVar(&f.from, "from", "", "what it has read; only needed where it has offsets of several views of the topic")
	fs.BoolVar(&f.streams, "streams", false, "the group is that of a Kafka Streams application: take its state along, too")
	fs.StringVar(&f.application, "application-id", "", "with --streams: the application's new id (default GROUP.NAME)")
	fs.BoolVar(&f.dryRun, "dry-run", false, "only show")
	for _, name := range []string{"group", "to", "from", "streams", "application-id", "dry-run"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	f.state.register(fs)
	f.kafkaFlags(cmd)
	return cmd
}

// relocation is where a group goes on in one partition.
type relocation struct {
	Partition int32  `json:"partition"`
	Current   *int64 `json:"current"` // null: nothing committed
	New       *int64 `json:"new"`     // null: nothing, as before
	From      *int32 `json:"from"`    // the partition that the offset comes from; null: the start of the log
	LogStart  int64  `json:"log_start"`
	Note      string `json:"note,omitempty"`

	epoch    int32
	metadata string
}

// input is a topic that the group reads, or a view of it, and what takes its place.
type input struct {
	From       string       `json:"from"`
	To         string       `json:"to"`
	Partitions []relocation `json:"partitions"` // of To

	from, to *view.View // a real topic is a view of factor 1
}

// relocationReport is what move prints as JSON.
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
	if err := f.refuseMembers(ctx, admin, f.group); err != nil {
		return err
	}
	committed, err := f.stableOffsets(ctx, client)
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
	done := "Nothing has been changed: %s would go on in %s where it is in %s.\n"
	if !f.dryRun {
		done = "%s goes on in %s where it was in %s.\n"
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

// stableOffsets returns what the group has committed. Offsets of a transaction that is under way could still come, or not.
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
		return nil, fmt.Errorf("the offsets of group %s cannot be read: %w", printable(f.group), f.refused(err))
	}
	return committed, nil
}

// inputs finds for each --to what the group has read: the topic behind it, or a view of that.
func (f *moveFlags) inputs(ctx context.Context, admin *kadm.Client, committed kadm.OffsetResponses) ([]input, error) {
	names := append(slices.Sorted(maps.Keys(committed)), f.to...)
	if f.from != "" {
		names = append(names, f.from)
	}
	of, err := f.shown(ctx, admin, names)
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
			return nil, usagef("--to names %s and %s, which are of one topic", printable(by[topic]), printable(to))
		}
		by[topic] = to
	}
	if to := by[of[f.from]]; f.from != "" && to == "" {
		return nil, fmt.Errorf("%s is not of the topic %s, as %s is", printable(f.from), printable(of[f.to[0]]), printable(f.to[0]))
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
			return "", fmt.Errorf("group %s has committed nothing of %s", printable(f.group), printable(f.from))
		}
		return f.from, nil
	}
	var sources []string
	for _, name := range slices.Sorted(maps.Keys(committed)) {
		if name != to && of[name] == topic {
			sources = append(sources, printable(name))
		}
	}
	switch len(sources) {
	case 0:
		return "", fmt.Errorf("group %s has committed nothing of the topic %s but for %s itself", printable(f.group), printable(topic), printable(to))
	case 1:
		return sources[0], nil
	}
	return "", fmt.Errorf("group %s has offsets of %s: name one with --from", printable(f.group), strings.Join(sources, " and "))
}

// shown returns for each name which topic it shows: a view another one, a topic itself. What does not exist is missing.
func (f *moveFlags) shown(ctx context.Context, admin *kadm.Client, names []string) (map[string]string, error) {
	configs, err := admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, f.refused(err)
	}
	of := make(map[string]string, len(names))
	for _, c := range configs {
		switch {
		case errors.Is(c.Err, kerr.UnknownTopicOrPartition):
			continue
		case c.Err != nil:
			return nil, fmt.Errorf("what %s is cannot be found out: %w", printable(c.Name), f.topicError(c.ErrMessage, c.Err))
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

// relocate finds where the group goes on in each partition of what it will read.
func (f *moveFlags) relocate(ctx context.Context, client *kgo.Client, in *input, committed kadm.OffsetResponses) error {
	from, _, err := migrate.Client{Client: client}.View(ctx, in.From)
	if err != nil {
		return fmt.Errorf("no group can move from %s: %w", printable(in.From), err)
	}
	to, starts, err := migrate.Client{Client: client}.View(ctx, in.To)
	if err != nil {
		return fmt.Errorf("no group can move to %s: %w", printable(in.To), err)
	}
	if shown := int(to.RealPartitions()); shown < len(starts) {
		return fmt.Errorf("%s shows %d of the %d partitions of %s: see coordinatord views describe", printable(in.To), shown, len(starts), printable(to.Topic))
	}
	logStarts := make([]int64, to.Size())
	for v := range logStarts {
		logStarts[v] = starts[to.Real(int32(v))]
	}
	begins := view.Begins(from, to, starts, func(u int32) int64 {
		if o, ok := committed.Lookup(in.From, u); ok {
			return o.At
		}
		return -1
	})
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
			r.From, r.epoch, r.metadata = &b.From, o.LeaderEpoch, o.Metadata
		}
		if b.Offset < logStarts[v] {
			b.Offset, r.Note = logStarts[v], fmt.Sprintf("%d is before the log", b.Offset)
		}
		r.New = &b.Offset
	}
	in.from, in.to, in.Partitions = from, to, plan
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

// commit stores the new offsets first, and deletes the old ones then: whatever fails between the two can be done again.
func (f *moveFlags) commit(ctx context.Context, admin *kadm.Client, inputs []input, committed kadm.OffsetResponses) error {
	resps, err := admin.CommitOffsets(ctx, f.group, newOffsets(inputs))
	if err == nil {
		err = resps.Error()
	}
	if err != nil {
		return fmt.Errorf("the new offsets of group %s are not committed: %s", printable(f.group), groupError(unwrapShard(err)))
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
		return fmt.Errorf("group %s goes on in %s, but its offsets of what it has read before are still there: %s",
			printable(f.group), printable(strings.Join(f.to, " and ")), groupError(unwrapShard(err)))
	}
	return nil
}
