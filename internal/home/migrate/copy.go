package migrate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
)

// Side is one of the two coordinators of a [Copier].
type Side struct {
	Client
	Name    string // for messages
	IsKafka bool
}

// Copier copies the offsets of stopped groups from one coordinator to the other. The source keeps its offsets.
type Copier struct {
	From, To Side
	Execute  bool // false: a dry run
	// Allow, unless nil, gets a bound on the records that the folding of views repeats. It returns [Copied.Warning], or refuses the copy.
	Allow func(viewRepeats int64) (warning string, err error)
	// Uneven says that the daemon's group has uneven lanes, for which its guard member may stay until the copy is allowed.
	Uneven bool
}

// CopierClientID returns a client id for the daemon's side of a [Copier], which must not be shown Kafka's offsets.
func CopierClientID() string { return coordinator.CopierClientID + rand.Text()[:8] }

// Copied reports the copy of one group. Lags are measured at the destination, over the partitions that are copied.
type Copied struct {
	Group      string            `json:"group"`
	Copied     bool              `json:"copied"`
	Error      string            `json:"error,omitempty"`
	Warning    string            `json:"warning,omitempty"`
	LagBefore  int64             `json:"lag_before"` // a partition without an offset counts from its log start
	LagAfter   int64             `json:"lag_after"`
	Partitions []CopiedPartition `json:"partitions"`

	viewRepeats int64
}

// CopiedPartition is one real partition of [Copied].
type CopiedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Current   *int64 `json:"current"` // at the destination; null: nothing committed
	New       int64  `json:"new"`     // the offset that the copy commits
	LogEnd    int64  `json:"log_end"`
	LagBefore int64  `json:"lag_before"`
	LagAfter  int64  `json:"lag_after"`
}

// ErrNoOffsets says that the source has nothing to copy.
var ErrNoOffsets = errors.New("no committed offsets")

// Copy copies one group. It refuses a group with members on either side. After an error it may be called again.
func (c *Copier) Copy(ctx context.Context, group string) (Copied, error) {
	report := Copied{Group: group, Partitions: []CopiedPartition{}}
	if err := c.daemon().RequireDaemon(ctx, group); err != nil {
		return report, err
	}
	from, to := c.read(ctx, group, !c.Uneven)
	held := c.Uneven && to.Guarded
	to.Guarded = to.Guarded && !held
	if from.Err == nil && (!from.Exists || len(from.Offsets) == 0 && !from.HasMembers && !from.Guarded) {
		return report, fmt.Errorf("%w on %s", ErrNoOffsets, c.From.Name)
	}
	// The daemon also shows the members of a group that runs on Kafka, and a guard member stands for those of the daemon.
	if to.HasMembers && (c.To.IsKafka || !from.HasMembers) {
		return report, c.To.stopped(to)
	}
	if err := cmp.Or(c.From.stopped(from), c.To.stopped(to)); err != nil {
		return report, err
	}
	if err := c.refuseScaled(ctx, group); err != nil {
		return report, err
	}
	offsets := maps.Clone(from.Offsets)
	if err := c.resolve(ctx, &report, offsets); err != nil {
		return report, err
	}
	if len(offsets) == 0 {
		return report, fmt.Errorf("%w of topics that exist", ErrNoOffsets)
	}
	if c.Allow != nil {
		warning, err := c.Allow(report.viewRepeats)
		if err != nil {
			return report, err
		}
		report.Warning = warning
	}
	if err := c.addLag(ctx, &report, to.Offsets, offsets); err != nil || !c.Execute {
		return report, err
	}
	first := offsets.Sorted()[0]
	if held {
		if err := c.releaseGuard(ctx, group, first.Topic, offsets[first].TopicID); err != nil {
			return report, err
		}
	}
	if err := c.To.Commit(ctx, group, offsets); err != nil {
		return report, fmt.Errorf("cannot commit the offsets on %s: %w", c.To.Name, err)
	}
	if err := c.From.stopped(c.From.Read(ctx, group)[group]); err != nil {
		return report, fmt.Errorf("the copy may be outdated: %w", err)
	}
	if err := c.daemon().EndClaim(ctx, group, first.Topic, offsets[first].TopicID); err != nil {
		return report, fmt.Errorf("the offsets are copied, but the command must be repeated: %w", err)
	}
	report.Copied = true
	return report, nil
}

// releaseGuard makes the guard member of a stopped group leave, and waits for that. topic is one of the group's.
func (c *Copier) releaseGuard(ctx context.Context, group, topic string, id image.TopicID) error {
	if err := c.daemon().EndClaim(ctx, group, topic, id); err != nil {
		return err
	}
	from, to := c.read(ctx, group, true)
	return cmp.Or(c.From.stopped(from), c.To.stopped(to))
}

func (c *Copier) daemon() Side {
	if c.From.IsKafka {
		return c.To
	}
	return c.From
}

// refuseScaled refuses an application that is scaled in place: its state fits only the daemon's offsets. A copy needs no right
// to the group's configs.
func (c *Copier) refuseScaled(ctx context.Context, group string) error {
	if status, _ := (scaleclient.Client{Daemon: c.daemon().Client.Client}).Status(ctx, group); status.App != nil {
		return errors.New("the application is scaled in place: coordinatord streams undo takes it to Kafka")
	}
	return nil
}

// read returns both sides of a group. With awaitGuard it waits for the guard member of a stopped group to write the offsets and leave.
func (c *Copier) read(ctx context.Context, group string, awaitGuard bool) (from, to *Group) {
	for {
		from, to = c.From.readStable(ctx, group), c.To.readStable(ctx, group)
		if !awaitGuard || from.HasMembers || to.HasMembers || !from.Guarded && !to.Guarded || !await.Sleep(ctx, maxBackoff) {
			return from, to
		}
	}
}

func (s Side) stopped(g *Group) error {
	switch {
	case g.HasMembers:
		return fmt.Errorf("the group has members on %s: stop them first", s.Name)
	case g.Guarded:
		return fmt.Errorf("the daemon's guard member still holds the group on %s: it writes the offsets and leaves once the group is empty", s.Name)
	case errors.Is(g.Err, kerr.UnstableOffsetCommit):
		return fmt.Errorf("the group has offsets in an open transaction on %s: let it end first", s.Name)
	case g.Err != nil:
		return fmt.Errorf("cannot read the group on %s: %w", s.Name, g.Err)
	}
	return nil
}

// resolve turns the source's offsets into offsets of the destination's topics.
func (c *Copier) resolve(ctx context.Context, report *Copied, offsets Offsets) error {
	admin := kadm.NewClient(c.To.Client.Client)
	topics, err := admin.ListTopicsWithInternal(ctx, offsets.Topics()...)
	if err != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	atSource, err := kadm.NewClient(c.From.Client.Client).ListTopicsWithInternal(ctx, offsets.Topics()...)
	if err != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	for _, name := range offsets.Topics() {
		t, ok := topics[name]
		unknown := !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition)
		// The ids differ where Kafka has a stray topic under the name of a view.
		if source := atSource[name]; unknown || t.Err == nil && source.Err == nil && source.ID != t.ID {
			if err := c.foldView(ctx, report, offsets, name, unknown); err != nil {
				return fmt.Errorf("view %s: %w", name, err)
			}
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	if topics, err = admin.ListTopicsWithInternal(ctx, offsets.Topics()...); cmp.Or(err, topics.Error()) != nil {
		return fmt.Errorf("cannot look up the group's topics: %w", cmp.Or(err, topics.Error()))
	}
	offsets.keepPresent(func(name string) (image.TopicID, bool) { return image.TopicID(topics[name].ID), true })
	return nil
}

// foldView folds the offsets of a name that is missing or another topic at the destination. It drops them if they belong to a deleted or
// stray topic.
func (c *Copier) foldView(ctx context.Context, report *Copied, offsets Offsets, name string, unknown bool) error {
	v, starts, err := c.From.View(ctx, name)
	switch {
	case errors.Is(err, ErrUnknownName):
		offsets.dropTopic(name)
	case err != nil:
		return err
	case v.Topic != name:
		report.viewRepeats += offsets.foldRepeats(v, starts)
		offsets.Fold(v, starts)
	case unknown:
		return fmt.Errorf("the topic is not known to %s yet", c.To.Name)
	default:
		offsets.dropTopic(name)
	}
	return nil
}

func (c *Copier) addLag(ctx context.Context, report *Copied, current, offsets Offsets) error {
	admin := kadm.NewClient(c.To.Client.Client)
	starts, startErr := admin.ListStartOffsets(ctx, offsets.Topics()...)
	ends, endErr := admin.ListEndOffsets(ctx, offsets.Topics()...)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return fmt.Errorf("cannot read the lag: %w", err)
	}
	for _, p := range offsets.Sorted() {
		row := CopiedPartition{Topic: p.Topic, Partition: p.Number, New: offsets[p].At, LogEnd: ends[p.Topic][p.Number].Offset}
		before := starts[p.Topic][p.Number].Offset
		if o, ok := current[p]; ok {
			row.Current, before = &o.At, o.At
		}
		row.LagBefore, row.LagAfter = max(0, row.LogEnd-before), max(0, row.LogEnd-row.New)
		report.LagBefore += row.LagBefore
		report.LagAfter += row.LagAfter
		report.Partitions = append(report.Partitions, row)
	}
	return nil
}
