package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
)

// This file judges the three topics of a foreign-key join, which package fkjoin explains. Their records keep their real partitions, so
// any partitioner will do. Within those they go by their keys, which must therefore have the bytes of the tables' keys.

// A join is shared by its three topics.
type join struct {
	fkjoin.Join
	pinning layout.Pinning // the real partitions of the registration topic
	kept    *Topic         // the store, if a scaling divides only the primary table
}

// markJoins finds the joins that have all their topics.
func markJoins(topics []Topic) {
	for i := range topics {
		names, _ := fkjoin.Of(topics[i].Name)
		all := []*Topic{find(topics, names.Registrations), find(topics, names.Changelog), find(topics, names.Responses)}
		if slices.Contains(all, nil) {
			continue
		}
		j := &join{Join: names, pinning: layout.Pinning(all[0].before())}
		for _, t := range all {
			t.join = j
		}
	}
}

// examineKeptJoins reads the subscriptions of the foreign tables that keep their tasks, since they have the keys of the responses.
func (s *Scaling) examineKeptJoins(ctx context.Context) error {
	for i := range s.kept {
		t := &s.kept[i]
		if !t.hasSubscriptions() || find(s.topics, t.join.Responses) == nil {
			continue
		}
		logs, err := logread.CommittedExtents(ctx, s.client, t.Name, t.before())
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", t.Name, err)
		}
		t.extents = logs
		t.join.kept = t
		if err := t.examine(ctx, s.client, t.join.pinning, func(int64) {}); err != nil {
			return err
		}
	}
	return nil
}

func (t *Topic) hasSubscriptions() bool { return t.join != nil && t.Name == t.join.Changelog }

func (t *Topic) hasResponses() bool { return t.join != nil && t.Name == t.join.Responses }

// joinKind returns the kind of a join's topic that gets another number of tasks.
func (c *classifier) joinKind(t *Topic) (Kind, error) {
	j, _ := fkjoin.Of(t.Name)
	var store *Topic
	if t.join != nil {
		store = cmp.Or(find(c.topics, j.Changelog), t.join.kept)
	}
	if store == nil {
		return "", fmt.Errorf("%s belongs to a foreign-key join, which needs %s, %s and %s, each with a partition for each task of its table. "+
			"If the application no longer has that join, delete them", t.Name, j.Registrations, j.Changelog, j.Responses)
	}
	f, declared := store.evidence.Fits[Subscriptions], c.declared(t)
	switch {
	case t.Name == j.Registrations:
		return KeyValue, nil
	case store.own != nil:
		return "", fmt.Errorf("the store %s has the subscriptions of a foreign-key join, and takes no --store-key", store.stem)
	case f.Malformed.N > 0:
		return "", fmt.Errorf("the foreign-key join with the store %s cannot be divided: %d of its %d entries are no subscriptions of version 0 or 1, such as %s",
			store.stem, f.Malformed.N, store.evidence.Records, f.Malformed.First)
	case t.hasResponses():
		return KeyValue, c.refuseJoinKeys(t, "primary", &store.evidence.Join.Primary, "--repartition="+t.stem+"=resize")
	case declared != "" && declared != Subscriptions:
		return "", fmt.Errorf("the store %s is not a %s store: it has the subscriptions of a foreign-key join", t.stem, declared)
	}
	return Subscriptions, cmp.Or(c.refuseUnfit(t, t.evidence, Subscriptions), c.refuseJoinKeys(t, "foreign", &t.evidence.Join.Foreign, storeFlag(t, Subscriptions)))
}

// refuseJoinKeys demands a table in the tasks of t that has the keys of one side. That table is compared with its input like any store.
func (c *classifier) refuseJoinKeys(t *Topic, side string, keys *evidence.Sketch, flag string) error {
	if !t.inPlace() { // tasks are only merged
		return nil
	}
	var respelt error
	absent := t.hasResponses() && !keys.Empty() // a foreign key need not exist
	for i := range c.topics {
		table := &c.topics[i]
		if table.repartition || table.join != nil || table.evidence == nil || !table.mayShareTasks(t) || c.presumed(table) != KeyValue {
			continue
		}
		stored := &table.evidence.Fits[KeyValue].Sketch
		if ofJoin, ofTable, found := stored.Respelt(keys); found {
			respelt = fmt.Errorf("the %s keys of %s and the store %s have equal keys with different bytes, such as %#q and %#q, which would go to different tasks",
				side, t.stem, table.stem, ofJoin, ofTable)
		} else if keys.SharesBytes(stored) {
			return nil
		}
		absent = absent && keys.Disjoint(stored)
	}
	switch {
	case respelt != nil:
		return respelt
	case absent:
		return fmt.Errorf("the responses in %s would miss their tasks: no table has the primary keys of that foreign-key join, as after windows", t.stem)
	case c.declared(t) != "" || t.factor > 1:
		return nil
	}
	return missingFlag(flag, "cannot tell how the foreign-key join of %s is keyed: no table shows one of its %s keys. If the %[2]s table has no windows, "+
		"and its key serde writes the same bytes for each topic, add %s", t.stem, side, flag)
}

func (t *Topic) mayShareTasks(other *Topic) bool {
	return t.tasks() == other.tasks() && t.subtopology == other.subtopology
}

// mergeJoins prepares the joins for the copy to a new id. More partitions would need the application's partitioners.
func mergeJoins(topics []Topic) error {
	for i := range topics {
		t := &topics[i]
		if t.join == nil {
			continue
		}
		if size := cmp.Or(t.size, t.tasks()); t.repartition && t.before()%size != 0 {
			return fmt.Errorf("%s belongs to a foreign-key join, whose %d partitions can be kept or merged, but cannot become %d: use streams scale for more tasks",
				t.Name, t.before(), size)
		}
		t.pinning = layout.Pinning(t.Partitions)
		if !t.hasResponses() {
			t.responses = find(topics, t.join.Responses).Partitions
		}
	}
	return nil
}

// refuseJoins has the refusals that depend on the version of Kafka Streams.
func (s *Scaling) refuseJoins() error {
	var all []error
	for i := range s.topics {
		t := &s.topics[i]
		// The streams protocol is younger than the fix.
		if t.hasSubscriptions() && t.before() == 1 && !t.evidence.Join.Inner && s.move.topology == nil && !s.request.AcceptUnordered {
			refusal := missingFlag("--accept-unordered", "the foreign-key join with the store %s may be a left join, and its responses would lose their order. "+
				"Before Kafka Streams 4.1 a row whose foreign key changes can then keep a wrong result (KAFKA-18713). "+
				"Add --accept-unordered for a later version, or for an inner join", t.stem)
			all = append(all, unlessKept(refusal, t.Name))
		}
	}
	return errors.Join(all...)
}

// refuseJoins refuses to grow a response topic, whose old partitions would go on getting the responses of all tasks.
func (e *Export) refuseJoins() error {
	for _, in := range e.App.Inputs {
		if j, _ := fkjoin.Of(in.Topic); in.Topic == j.Responses && !in.Retired && e.App.Divided(in.Topic) != nil {
			return fmt.Errorf("the subscriptions of its foreign-key join name the %d partitions of %s, so that topic cannot grow. To keep the inputs' size instead, run: %s",
				in.Partitions, in.Topic, e.App.UndoCommand())
		}
	}
	return nil
}
