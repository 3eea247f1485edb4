package mover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/storekey"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Move describes the move of an application.
type Move struct {
	From, To  string // application ids, which are also the group ids
	Inputs    []Input
	Committed kadm.OffsetResponses // under the old id

	// Stores and Repartitions are the operator's declarations, by the name between the id and the suffix. The kind of a repartition
	// topic is [KeyValue] or [Keep].
	Stores, Repartitions map[string]Kind
	// StoreKeys has the programs of the stores with keys of their own, by the same names. Stores may only have [Program] for these.
	StoreKeys map[string]storekey.Resolver
	// Unjoined declares, for a move with the classic protocol, that these inputs do not meet the stores that have their keys in other bytes.
	Unjoined []string
	// AcceptExpired copies a window store although Kafka may have deleted windows that are still open.
	AcceptExpired bool
	// AcceptMisplaced moves from a view that has grown although records will reach another task than the state of their key.
	AcceptMisplaced bool
	// AcceptInexactFinals merges, in an undo, tasks whose onWindowClose() has emitted up to different times.
	AcceptInexactFinals bool
	// AssumeReadCommitted declares, for an undo, that the application does not process the records of aborted transactions.
	AssumeReadCommitted bool
	// Unversioned declares, for a scaling in place, that these stores are not versioned, although their changelogs delay compaction.
	Unversioned []string
	// AssumeEarliest declares, for a scaling in place, that a task without a valid offset begins at the log start.
	AssumeEarliest bool
	// AssumeNoStreamPartitioner declares that the application does not imitate the partitioner of its producers to find the task of a key.
	AssumeNoStreamPartitioner bool
	// Record is that of an application for which a scaling in place has begun, or nil. Committed then has the offsets of its tasks.
	Record *scale.App

	topology *topology.Topology // as the daemon has stored it; nil: the application uses the classic protocol
	// described has Kafka's names of the topics. Only a scaling in place has one.
	described *description.Description
}

// Input is a topic or view that the application has read, and its replacement. Both have a name and the same topic.
type Input struct {
	From, To *view.View
	// Begins has an offset for each partition of To, from which on nothing is lost; -1: none is to be committed.
	Begins []kadm.Offset
}

// Plan is a move that has passed all checks.
type Plan struct {
	Topics  []Topic
	Offsets kadm.Offsets // the offsets to commit for the new application id
	// Misplaced counts the records that [Move.AcceptMisplaced] has accepted.
	Misplaced int64
	// Skipped are topics whose names fit both this application and another one with a longer id. They are not copied unless declared.
	// With ByTopology they are the topics with such names that the topology lacks.
	Skipped []string
	// ByTopology says that the plan follows the topology that the daemon has stored.
	ByTopology bool

	from, to string
}

// Prepare reads the application's internal topics and part of its input, and writes nothing. It fails unless each entry is known, or
// declared, to go to the task that will get the records of its key. One error names all topics that need a declaration.
func Prepare(ctx context.Context, client *kgo.Client, m Move) (*Plan, error) {
	stored, unfinished, err := idle(ctx, client, m.From, m.To)
	if err != nil {
		return nil, err
	}
	return m.plan(ctx, client, stored, unfinished)
}

func (m *Move) plan(ctx context.Context, client *kgo.Client, stored *topology.Topology, unfinished bool) (*Plan, error) {
	admin := kadm.NewClient(client)
	m.Committed = maps.Clone(m.Committed) // offsets of deleted topics are dropped
	for _, in := range m.Inputs {
		if len(in.To.Growths) > 0 {
			return nil, fmt.Errorf("the topic has grown under %s, where a key's records are no longer in one partition: create a new view, and move to that", in.To.Name)
		}
	}
	if err := m.useTopology(stored); err != nil {
		return nil, err
	}
	topics, skipped, err := m.topics(ctx, client, unfinished)
	if err != nil {
		return nil, err
	}
	size := m.sizeByCounts
	if m.topology != nil {
		size = m.sizeByTopology
	}
	if err := size(ctx, admin, topics); err != nil {
		return nil, err
	}
	if err := configure(ctx, admin, topics); err != nil {
		return nil, err
	}
	for i := range topics {
		topics[i].dropHold()
	}
	c := m.classifier(client, topics)
	if err := c.read(ctx); err != nil {
		return nil, err
	}
	if err := c.classify(time.Now()); err != nil {
		return nil, err
	}
	if err := mergeJoins(topics); err != nil {
		return nil, err
	}
	p := &Plan{Topics: topics, Skipped: skipped, ByTopology: m.topology != nil, from: m.From, to: m.To}
	if err := m.offsets(ctx, client, p); err != nil {
		return nil, err
	}
	return p, nil
}

// sizesOf returns the partition counts that a view has had, the oldest first.
func sizesOf(v *view.View) (sizes []int32) {
	for _, g := range v.Growths {
		sizes = append(sizes, g.First)
	}
	return append(sizes, v.Size())
}

// sizeByCounts sizes the topics of an application whose topology is not known: a topic follows the input that has as many partitions.
func (m *Move) sizeByCounts(ctx context.Context, admin *kadm.Client, topics []Topic) error {
	sizes, kept, err := m.sizes()
	if err != nil {
		return err
	}
	var unknown []error
	for i := range topics {
		t := &topics[i]
		t.size, err = m.sizeOf(t, kept[t.tasks()], sizes[t.tasks()])
		unknown = append(unknown, err)
	}
	if err := errors.Join(unknown...); err != nil {
		return err
	}
	maps.Copy(sizes, kept)
	if !m.Record.Scaled() && !slices.ContainsFunc(topics, func(t Topic) bool { return t.size != 0 }) {
		return fmt.Errorf("none of its changelogs has as many partitions as its input (%s has %d)", topics[0].Name, topics[0].before())
	}
	return m.refuseStaying(ctx, admin, sizes, topics)
}

// sizes maps the partition counts of the old inputs to the counts of the new inputs. Internal topics keep the count that they were created
// with, so the earlier counts of a view that has grown are included. The inputs that a scaling has kept have a map of their own.
func (m *Move) sizes() (others, kept map[int32]int32, _ error) {
	others, kept = map[int32]int32{}, map[int32]int32{}
	for _, in := range m.Inputs {
		if m.staysWhole(&in) {
			continue
		}
		sizes := others
		if m.Record.Keeps(in.From.Name) {
			sizes = kept
		}
		for _, before := range sizesOf(in.From) {
			if other, ok := sizes[before]; ok && other != in.To.Size() {
				return nil, nil, fmt.Errorf("the application's changelogs of %d partitions cannot get both %d and %d: use views of one size", before, other, in.To.Size())
			}
			sizes[before] = in.To.Size()
		}
	}
	return others, kept, nil
}

// topics returns the internal topics of the application; there is at least one. For skipped, see [Plan].
func (m *Move) topics(ctx context.Context, client *kgo.Client, unfinished bool) (topics []Topic, skipped []string, err error) {
	admin := kadm.NewClient(client)
	details, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot list the topics: %w", unwrapShards(err))
	}
	// The name does not show which application owns such a topic.
	ofNewID := func(name string) bool {
		return strings.HasPrefix(m.To, m.From+"-") && internal(name, m.To) && (m.topology == nil || !slices.Contains(m.topology.Topics(), name))
	}
	candidates := maps.Clone(details)
	for _, name := range details.Names() {
		if ofNewID(name) && !unfinished {
			return nil, nil, exists(name)
		}
		if ofNewID(name) {
			delete(candidates, name)
		}
	}
	if topics, skipped, err = m.own(ctx, admin, candidates); err != nil {
		return nil, nil, err
	}
	if len(topics) == 0 {
		return nil, nil, fmt.Errorf("the application has no changelogs (%s-…%s): an application without state keeps its id, and moves as other groups do", m.From, changelog)
	}
	if err := m.afterScaling(ctx, client, details, topics); err != nil {
		return nil, nil, err
	}
	for i := range topics {
		t := &topics[i]
		t.Copy = m.rename(t.Name)
		t.leftOver = details.Has(t.Copy)
		if t.leftOver && !unfinished {
			return nil, nil, exists(t.Copy)
		}
		t.extents, err = logread.StableExtents(ctx, client, t.Name, t.before())
		if err != nil {
			return nil, nil, fmt.Errorf("cannot copy the topic %s: %w", t.Name, err)
		}
	}
	return topics, skipped, m.refuseStrayFlags(topics)
}

// own picks the internal topics of the application, by name. Their extents are empty.
func (m *Move) own(ctx context.Context, admin *kadm.Client, details kadm.TopicDetails) (topics []Topic, skipped []string, err error) {
	var others []string
	var internals map[string]Topic
	if m.topology != nil {
		internals = m.internals()
	} else if others, err = applications(ctx, admin, m.From+"-"); err != nil {
		return nil, nil, err
	}
	for _, d := range details.Sorted() {
		t, own := internals[d.Topic]
		if !own && !internal(d.Topic, m.From) {
			continue
		}
		t.Name, t.id = d.Topic, d.ID
		t.replicas = int16(d.Partitions.NumReplicas())
		t.extents = make([]logread.Extent, len(d.Partitions))
		var bySuffix bool
		t.stem, bySuffix = strings.CutSuffix(strings.TrimPrefix(t.Name, m.From+"-"), repartition)
		if !bySuffix {
			t.stem = strings.TrimSuffix(t.stem, changelog)
		}
		if m.topology == nil {
			t.repartition = bySuffix || fkjoin.IsRepartitionTopic(t.Name)
			t.ambiguous = !m.describes(&t) && len(m.Committed[t.Name]) == 0 && m.Record.Changelog(t.Name) == nil &&
				slices.ContainsFunc(others, func(id string) bool { return internal(t.Name, id) })
			own = m.declared(&t) != "" || !t.ambiguous || !t.repartition && m.StoreKeys[t.stem] != nil
		}
		if !own {
			skipped = append(skipped, t.Name)
			continue
		}
		if !t.repartition && m.describes(&t) {
			t.meeting = m.described.Meeting(t.stem)
		}
		t.factor = 1
		if in := m.Record.Input(t.Name); in != nil && !in.ReplacedWhole(t.id, t.before()) {
			t.factor, t.ordered = in.Factor(m.factor()), in.Ordered
		}
		topics = append(topics, t)
	}
	markJoins(topics)
	return topics, skipped, nil
}

// factor returns the application's tasks for each partition.
func (m *Move) factor() int32 {
	if m.Record == nil {
		return 1
	}
	return m.Record.Factor
}

func (m *Move) refuseStrayFlags(topics []Topic) error {
	for _, name := range m.Unjoined {
		if m.moving(name) == nil {
			return fmt.Errorf("--assume-unjoined names %q, which is not among the inputs", name)
		}
	}
	for _, stem := range slices.Sorted(maps.Keys(m.StoreKeys)) {
		if !slices.ContainsFunc(topics, func(t Topic) bool { return t.stem == stem && !t.repartition }) {
			return fmt.Errorf("--store-key names %q, but the application has no topic %q", stem, m.From+"-"+stem+changelog)
		}
	}
	for suffix, declared := range map[string]map[string]Kind{changelog: m.Stores, repartition: m.Repartitions} {
		for _, stem := range slices.Sorted(maps.Keys(declared)) {
			if !slices.ContainsFunc(topics, func(t Topic) bool { return t.stem == stem && t.repartition == (suffix == repartition) }) {
				return fmt.Errorf("a flag names %q, but the application has no topic %q", stem, m.From+"-"+stem+suffix)
			}
		}
	}
	return nil
}

func find(topics []Topic, name string) *Topic {
	if i := slices.IndexFunc(topics, func(t Topic) bool { return t.Name == name }); i >= 0 {
		return &topics[i]
	}
	return nil
}

// staying returns the inputs that do not move.
func (m *Move) staying(topics []Topic) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Committed)), func(name string) bool {
		return find(topics, name) != nil || slices.ContainsFunc(m.Inputs, func(in Input) bool { return name == in.From.Name || name == in.To.Name })
	})
}

// refuseStaying refuses to leave an input behind that has as many partitions as a moving input. If the two are joined, the application does not
// start until it reads a view of this one too, where it has no offsets and reads everything again. If they are not, the changelogs of
// the two cannot be told apart.
func (m *Move) refuseStaying(ctx context.Context, admin *kadm.Client, sizes map[int32]int32, topics []Topic) error {
	names := m.staying(topics)
	if len(names) == 0 {
		return nil
	}
	details, err := admin.ListTopics(ctx, names...)
	if err != nil {
		return fmt.Errorf("cannot describe its other inputs: %w", unwrapShards(err))
	}
	for _, d := range details.Sorted() {
		before := int32(len(d.Partitions))
		switch {
		case errors.Is(d.Err, kerr.UnknownTopicOrPartition):
			delete(m.Committed, d.Topic)
		case d.Err != nil:
			return fmt.Errorf("cannot describe its input %s: %w", d.Topic, d.Err)
		case sizes[before] != 0 && sizes[before] != before:
			return fmt.Errorf("the application also reads %s, which has as many partitions as an input that moves, and so needs a view of %d partitions too: "+
				"name that with another --to. If it no longer reads %[1]s, delete its offsets there", d.Topic, sizes[before])
		}
	}
	return nil
}

// idle makes sure that neither id is in use. It returns the stored topology of the old id, if it has one, and reports whether the new id
// holds an unfinished copy.
func idle(ctx context.Context, client *kgo.Client, from, to string) (stored *topology.Topology, unfinished bool, err error) {
	for _, id := range []string{from, to} {
		g, err := groupinfo.Describe(ctx, client, id)
		switch {
		case err != nil:
			return nil, false, fmt.Errorf("cannot describe the group %s: %w", id, unwrapShards(err))
		case g.Members > 0:
			return nil, false, fmt.Errorf("the application %s is running: stop all its instances, and wait until their sessions have ended", id)
		case id == from:
			stored = g.Topology
		}
	}
	unfinished, err = holdsUnfinished(ctx, kadm.NewClient(client), to)
	return stored, unfinished, err
}

// holdsUnfinished reports whether an id holds an unfinished copy. It fails if the id has other offsets.
func holdsUnfinished(ctx context.Context, admin *kadm.Client, to string) (unfinished bool, err error) {
	offsets, err := admin.FetchOffsets(ctx, to)
	if err == nil {
		err = offsets.Error()
	}
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("cannot read the offsets of %s: %w", to, unwrapShards(err))
	}
	for _, o := range offsets.Sorted() {
		if o.Metadata != mark {
			return false, fmt.Errorf("the group %s has offsets already: choose another id", to)
		}
		unfinished = true
	}
	return unfinished, nil
}

// unwrapShards returns the cause of a kadm error, without its wording about shards.
func unwrapShards(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}
