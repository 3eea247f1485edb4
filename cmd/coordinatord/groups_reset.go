package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
)

// resetFlags are the flags of groups reset-offsets.
type resetFlags struct {
	clientFlags
	topics    []string
	allTopics bool

	toEarliest, toLatest bool
	toOffset, shiftBy    int64
	toDatetime           string
	byDuration           string
	at                   time.Time // the time that one of those two names; zero: neither is given

	execute, dryRun, force, running bool
}

// The targets, of which exactly one is given.
var resetTargets = []string{"to-earliest", "to-latest", "to-offset", "to-datetime", "by-duration", "shift-by"}

func (a *app) groupsResetCommand() *cobra.Command {
	var f resetFlags
	cmd := &cobra.Command{
		Use:   "reset-offsets GROUP (--topic T... | --all-topics) --to-...",
		Short: "Reset the committed offsets of a stopped or a running group",
		Long: `Shows the new offsets, and commits them with --execute. A target outside the log
is clamped to its start or end. A parked key goes back with the others, but never
forward: only keys skip drops its records.

A group that has members needs --running. It is then paused, reset and resumed, and
no member restarts. If the command fails or dies, the group resumes too. One that
was paused before stays paused.

With lanes or workers, keys can be at different offsets, and CURRENT is the lowest.
A reset moves them all, so one that passes a bad record repeats the other keys. The
command says how many records repeat, and needs --force unless it is a replay:
--to-earliest, or an offset or a time below all keys that are not parked.`,
		Args: oneGroup,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			if err := f.check(cmd); err != nil {
				return err
			}
			if f.running && f.execute && a.sources["timeout"] == 0 {
				f.timeout = releaseTimeout
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
			defer cancel()
			return a.resetOffsets(ctx, &f, cmd, args[0])
		}),
	}
	fs := cmd.Flags()
	fs.StringArrayVar(&f.topics, "topic", nil, "topic, or topic:0,1,2 for some of its partitions; can be repeated")
	fs.BoolVar(&f.allTopics, "all-topics", false, "every topic for which the group has offsets")
	fs.BoolVar(&f.toEarliest, "to-earliest", false, "to the log start offset")
	fs.BoolVar(&f.toLatest, "to-latest", false, "to the log end offset")
	fs.Int64Var(&f.toOffset, "to-offset", 0, "to this offset")
	fs.StringVar(&f.toDatetime, "to-datetime", "", "to the first record at or after this time, such as 2026-01-31T15:04:05Z")
	fs.StringVar(&f.byDuration, "by-duration", "", "to the first record of this much time before now, such as 2h or PT2H")
	fs.Int64Var(&f.shiftBy, "shift-by", 0, "by this many offsets from the committed one; a negative number rewinds")
	fs.BoolVar(&f.dryRun, "dry-run", false, "show the changes without making them (the default)")
	fs.BoolVar(&f.execute, "execute", false, "commit the new offsets")
	fs.BoolVar(&f.running, "running", false, "pause the group for the reset, and resume it; --timeout is then 1m by default")
	forceFlag(cmd, &f.force, "reset although keys that are ahead would repeat records, or a pause would lose a position")
	for _, name := range append([]string{"topic", "all-topics", "dry-run", "execute", "running"}, resetTargets...) {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	f.kafkaFlags(cmd)
	return cmd
}

func (f *resetFlags) check(cmd *cobra.Command) (err error) {
	var given []string
	for _, name := range resetTargets {
		if cmd.Flags().Changed(name) {
			given = append(given, "--"+name)
		}
	}
	switch {
	case len(given) == 0:
		return usagef("one of --%s is needed", strings.Join(resetTargets, ", --"))
	case len(given) > 1:
		return usagef("%s are mutually exclusive", strings.Join(given, " and "))
	case f.allTopics && len(f.topics) > 0:
		return usagef("--all-topics and --topic are mutually exclusive")
	case !f.allTopics && len(f.topics) == 0:
		return usagef("--topic or --all-topics is needed")
	case f.execute && f.dryRun:
		return usagef("--execute and --dry-run are mutually exclusive")
	case cmd.Flags().Changed("to-offset") && f.toOffset < 0:
		return usagef("--to-offset: must be at least 0")
	case cmd.Flags().Changed("to-earliest") && !f.toEarliest:
		return usagef("--to-earliest: cannot be false; omit the flag instead")
	case cmd.Flags().Changed("to-latest") && !f.toLatest:
		return usagef("--to-latest: cannot be false; omit the flag instead")
	case cmd.Flags().Changed("to-datetime"):
		f.at, err = parseTime(f.toDatetime)
	case cmd.Flags().Changed("by-duration"):
		f.at, err = parseAgo(f.byDuration, time.Now())
	}
	return err
}

// move is one partition's change.
type move struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Current   *int64 `json:"current"` // null: nothing committed
	New       int64  `json:"new"`
	LogStart  int64  `json:"log_start"`
	LogEnd    int64  `json:"log_end"`
	Note      string `json:"note,omitempty"`
	// SparedKeys counts the parked keys that stay below the new offset.
	SparedKeys int `json:"spared_keys,omitempty"`
	// Repeats bounds the processed records that come again, in a partition whose keys are at different offsets.
	Repeats int64 `json:"repeats,omitempty"`
}

func (m *move) addNote(note string) { m.Note = strings.TrimPrefix(m.Note+"; "+note, "; ") }

// resetReport is the JSON output of reset-offsets.
type resetReport struct {
	Group    string `json:"group"`
	Executed bool   `json:"executed"`
	Moves    []move `json:"moves"`
	Paused   bool   `json:"paused,omitempty"` // the group was paused before, and stays so

	spared int // parked keys that stay below their new offsets
	uneven unevenReset
}

func (a *app) resetOffsets(ctx context.Context, f *resetFlags, cmd *cobra.Command, group string) error {
	client, err := f.client()
	if err != nil {
		return err
	}
	defer client.Close()
	running, err := f.isRunning(ctx, client, group)
	if err != nil {
		return err
	}
	var report resetReport
	reset := func() (err error) {
		if report, err = f.planReset(ctx, client, cmd, group); err != nil || !f.execute {
			return err
		}
		return commitMoves(ctx, kadm.NewClient(client), group, report.Moves)
	}
	if running && f.execute {
		if _, err := f.planReset(ctx, client, cmd, group); err != nil {
			return err
		}
		var staysPaused bool
		staysPaused, err = a.whilePaused(ctx, &laneClient{&f.clientFlags, client}, group, f.force, reset)
		report.Paused = staysPaused
	} else if err = reset(); err == nil && f.execute {
		state, _ := (&laneClient{&f.clientFlags, client}).pauseOf(ctx, group) // the reset needs no right to read it
		report.Paused = state.Pause != nil && state.Pause.Until.IsZero()
	}
	if err != nil {
		return err
	}
	return a.printReset(f, &report, running)
}

// isRunning reports whether a group has members, which is an error without --running.
func (f *resetFlags) isRunning(ctx context.Context, client *kgo.Client, group string) (bool, error) {
	err := f.refuseMembers(ctx, client, group)
	switch _, hasMembers := errors.AsType[membersError](err); {
	case hasMembers && f.running:
		return true, nil
	case hasMembers:
		return true, fmt.Errorf("%w; or add --running, which pauses them", err)
	}
	return false, err
}

// planReset computes the moves from the present offsets.
func (f *resetFlags) planReset(ctx context.Context, client *kgo.Client, cmd *cobra.Command, group string) (r resetReport, err error) {
	admin := kadm.NewClient(client)
	current, err := admin.FetchOffsets(ctx, group)
	if err != nil {
		return r, fmt.Errorf("cannot fetch the offsets of group %s: %w", printable(group), rootCause(err))
	}
	wanted, err := f.partitions(ctx, admin, group, current)
	if err != nil {
		return r, err
	}
	moves, err := f.plan(ctx, admin, cmd, wanted, current)
	if err != nil {
		return r, err
	}
	keys, err := f.readKeys(ctx, &laneClient{&f.clientFlags, client}, group)
	if err != nil {
		return r, err
	}
	r = resetReport{Group: group, Executed: f.execute, Moves: moves, spared: noteSpared(moves, keys.Keys), uneven: noteRepeats(moves, &keys, f.intent(cmd))}
	if r.uneven.unasked > 0 && f.execute && !f.force {
		return r, fmt.Errorf("group %s: %s. To reset all keys, add --force", printable(group), r.uneven.repeatsText(group))
	}
	return r, nil
}

// skipsText spares the operator a comparison of all rows. The current offset of a split partition is that of its slowest key.
func skipsText(moves []move) string {
	var skipped int64
	for _, m := range moves {
		from := m.LogStart
		if m.Current != nil {
			from = max(from, *m.Current)
		}
		skipped += max(0, m.New-from)
	}
	if skipped == 0 {
		return "No record would be skipped."
	}
	return "Up to " + plural(int(skipped), "record") + " would be skipped."
}

func (a *app) printReset(f *resetFlags, r *resetReport, running bool) (err error) {
	if f.output == formatJSON {
		return a.printJSON(r)
	}
	t := table{heading: []string{"TOPIC", "PARTITION", "CURRENT", "NEW", "LOG-START", "LOG-END", "NOTE"}}
	for _, m := range r.Moves {
		from := "-"
		if m.Current != nil {
			from = strconv.FormatInt(*m.Current, 10)
		}
		t.add(m.Topic, m.Partition, from, m.New, m.LogStart, m.LogEnd, m.Note)
	}
	if err := a.printTable(&t); err != nil {
		return err
	}
	if r.spared > 0 {
		fmt.Fprintln(a.stdout, prefixed("note: ", sparedText(r.spared)))
	}
	for _, note := range r.uneven.notes(r.Group, !f.execute && !f.force) {
		fmt.Fprintln(a.stdout, prefixed("note: ", note))
	}
	switch {
	case !f.execute:
		_, err = fmt.Fprintln(a.stdout, skipsText(r.Moves), "Nothing has been changed; add --execute to apply.")
	case r.Paused:
		_, err = fmt.Fprintln(a.stdout, "The group stays paused. After groups resume, its members go on at the new offsets.")
	case running:
		_, err = fmt.Fprintln(a.stdout, "The members go on at the new offsets.")
	}
	return err
}

// membersError refuses a group that has members.
type membersError struct{ error }

// refuseMembers returns an error for a group that has members.
func (c *clientFlags) refuseMembers(ctx context.Context, client *kgo.Client, group string) error {
	g, err := groupinfo.Describe(ctx, client, group)
	switch _, refused := errors.AsType[*kerr.Error](err); {
	case refused:
		return fmt.Errorf("cannot describe group %s: %s", printable(group), groupError(err))
	case err != nil:
		return fmt.Errorf("cannot describe group %s: %w", printable(group), c.explain(err))
	case g.InUse():
		return membersError{fmt.Errorf("group %s has %s (%s): stop its members first, or their next commit would undo the change",
			printable(group), plural(g.Members, "member"), g.State)}
	}
	return nil // offsets can be set before the first member joins
}

// partitions resolves --topic and --all-topics.
func (f *resetFlags) partitions(ctx context.Context, admin *kadm.Client, group string, current kadm.OffsetResponses) (kadm.TopicsSet, error) {
	set := make(kadm.TopicsSet)
	if f.allTopics {
		current.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 {
				set.Add(o.Topic, o.Partition)
			}
		})
		if len(set) == 0 {
			return nil, fmt.Errorf("group %s has no committed offsets: name the topics with --topic", printable(group))
		}
		return set, nil
	}
	for _, arg := range f.topics {
		name, list, some := cutPartitions(arg)
		details, err := admin.ListTopics(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("cannot look up topic %s: %w", printable(name), rootCause(err))
		}
		d, ok := details[name]
		if !ok || errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
			return nil, fmt.Errorf("there is no topic %s", printable(name))
		}
		if d.Err != nil {
			return nil, fmt.Errorf("cannot look up topic %s: %w", printable(name), d.Err)
		}
		if !some {
			for p := range d.Partitions {
				set.Add(name, p)
			}
			continue
		}
		for s := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseInt(s, 10, 32)
			if err != nil || n < 0 {
				return nil, usagef("--topic: %q is not topic:partition,...", arg)
			}
			if _, ok := d.Partitions[int32(n)]; !ok {
				return nil, fmt.Errorf("topic %s has no partition %d", printable(name), n)
			}
			set.Add(name, int32(n))
		}
	}
	return set, nil
}

// cutPartitions splits topic:0,1; a topic's name has no colon.
func cutPartitions(arg string) (name, list string, some bool) { return strings.Cut(arg, ":") }

func (f *resetFlags) plan(ctx context.Context, admin *kadm.Client, cmd *cobra.Command, wanted kadm.TopicsSet, current kadm.OffsetResponses) ([]move, error) {
	topics := wanted.Topics()
	starts, err := listed(admin.ListStartOffsets(ctx, topics...))
	if err != nil {
		return nil, fmt.Errorf("cannot list the log start offsets: %w", err)
	}
	ends, err := listed(admin.ListEndOffsets(ctx, topics...))
	if err != nil {
		return nil, fmt.Errorf("cannot list the log end offsets: %w", err)
	}
	target := ends
	switch {
	case f.toEarliest:
		target = starts
	case cmd.Flags().Changed("to-datetime"), cmd.Flags().Changed("by-duration"):
		// A negative time would ask for the log's start or end.
		if target, err = listed(admin.ListOffsetsAfterMilli(ctx, max(0, f.at.UnixMilli()), topics...)); err != nil {
			return nil, fmt.Errorf("cannot list the offsets for that time: %w", err)
		}
	}
	var moves []move
	for _, t := range wanted.Sorted() {
		for _, p := range t.Partitions {
			start, ok1 := starts.Lookup(t.Topic, p)
			end, ok2 := ends.Lookup(t.Topic, p)
			if !ok1 || !ok2 {
				return nil, fmt.Errorf("partition %s-%d no longer exists in Kafka: leave it out", printable(t.Topic), p)
			}
			m := move{Topic: t.Topic, Partition: p, LogStart: start.Offset, LogEnd: end.Offset}
			if o, ok := current.Lookup(t.Topic, p); ok && o.At >= 0 {
				m.Current = &o.At
			}
			switch {
			case cmd.Flags().Changed("to-offset"):
				m.New = f.toOffset
			case cmd.Flags().Changed("shift-by"):
				if m.Current == nil {
					return nil, fmt.Errorf("--shift-by: nothing is committed for %s-%d", printable(t.Topic), p)
				}
				m.New = shift(*m.Current, f.shiftBy)
			default:
				m.New = end.Offset // for a time after the last record
				if o, ok := target.Lookup(t.Topic, p); ok && o.Offset >= 0 {
					m.New = o.Offset
				}
			}
			m.clamp()
			moves = append(moves, m)
		}
	}
	return moves, nil
}

func (m *move) clamp() {
	switch {
	case m.New < m.LogStart:
		m.New, m.Note = m.LogStart, fmt.Sprintf("%d is before the log", m.New)
	case m.New > m.LogEnd:
		m.New, m.Note = m.LogEnd, fmt.Sprintf("%d is past the log", m.New)
	}
}

// shift adds without wrapping around.
func shift(at, by int64) int64 {
	sum := at + by
	switch {
	case by > 0 && sum < at:
		return 1<<63 - 1
	case by < 0 && sum > at:
		return 0
	}
	return sum
}

func listed(offsets kadm.ListedOffsets, err error) (kadm.ListedOffsets, error) {
	if err == nil {
		err = offsets.Error()
	}
	if err != nil {
		return nil, rootCause(err)
	}
	return offsets, nil
}

// parseTime takes RFC 3339, and the form of Kafka's own tool, which has no zone and means UTC.
func parseTime(s string) (time.Time, error) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.000", "2006-01-02T15:04:05", "2006-01-02"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, usagef("--to-datetime: %q is not a time such as 2026-01-31T15:04:05Z", s)
}

// isoDuration matches the form of Kafka's own tool, such as P1DT2H30M.
var isoDuration = regexp.MustCompile(`^P(?:(\d{1,5})D)?(?:T((?:[\d.]+[HMS])+))?$`)

// parseAgo returns the time that lies a duration before now.
func parseAgo(s string, now time.Time) (time.Time, error) {
	days, text := 0, s
	if m := isoDuration.FindStringSubmatch(s); m != nil && s != "P" {
		days, _ = strconv.Atoi(m[1]) // 0 if it is left out
		text = cmp.Or(strings.ToLower(m[2]), "0")
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return time.Time{}, usagef("--by-duration: %q is not a duration such as 90m, 48h or P2D", s)
	}
	return now.Add(-d).Add(-time.Duration(days) * 24 * time.Hour), nil
}

func commitMoves(ctx context.Context, admin *kadm.Client, group string, moves []move) error {
	offsets := make(kadm.Offsets)
	for _, m := range moves {
		offsets.AddOffset(m.Topic, m.Partition, m.New, -1)
	}
	resps, err := admin.CommitOffsets(ctx, group, offsets)
	if err == nil {
		err = resps.Error()
	}
	if err != nil {
		return fmt.Errorf("cannot commit the new offsets of group %s: %s", printable(group), groupError(rootCause(err)))
	}
	return nil
}

// groupError describes a coordinator's error code for the operator.
func groupError(err error) string {
	switch {
	case errors.Is(err, kerr.NonEmptyGroup):
		return "the group has members"
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.RebalanceInProgress), errors.Is(err, kerr.IllegalGeneration):
		return "a member has joined the group meanwhile, or its pause has ended"
	case errors.Is(err, kerr.GroupIDNotFound):
		return "there is no such group"
	}
	if k, ok := errors.AsType[*kerr.Error](err); ok {
		return k.Message + ": " + k.Description
	}
	return err.Error()
}
