package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/view"
)

// A classifier decides the kind of each internal topic. It relies on names, placement and keys, and on the topology if there is one.
type classifier struct {
	*Move
	client  *kgo.Client
	topics  []Topic
	samples map[string]*evidence.Sample // by topic or view
	sampled map[string]bool             // in this call of read
	report  func(offsets int64)         // gets the progress of the examinations
}

func (m *Move) classifier(client *kgo.Client, topics []Topic) *classifier {
	return &classifier{m, client, topics, map[string]*evidence.Sample{}, map[string]bool{}, func(int64) {}}
}

// read gathers the evidence. It can be called again when the extents have grown, and then reads only the new records.
func (c *classifier) read(ctx context.Context) (err error) {
	clear(c.sampled)
	for i := range c.topics {
		t := &c.topics[i]
		if t.repartition {
			c.omitRead(t)
		}
		t.sources, err = c.sources(ctx, t)
		if err != nil {
			return err
		}
		c.useProgram(ctx, t)
		if err := t.examine(ctx, c.client, c.possiblePinning(t), c.report); err != nil {
			return err
		}
	}
	return nil
}

// classify sets kind, size and retention of each copy, or its refusal. It returns all refusals.
func (c *classifier) classify(now time.Time) error {
	refusals := c.refuseDisjoint()
	for i := range c.topics {
		t := &c.topics[i]
		t.evidence.FollowsTable = t.isBuffer() && c.followsTable(t)
		t.Kind, t.Refusal = c.kind(t, t.evidence)
		t.Refusal = errors.Join(c.refuseInPlace(t), t.Refusal, c.refuseExpired(t, t.evidence, now), t.refuseMergedVersions())
		if t.Refusal != nil {
			refusals = append(refusals, unlessKept(t.Refusal, t.Name))
			continue
		}
		t.Partitions = t.before()
		if t.Kind != Keep {
			t.Partitions = t.size
		}
		if t.Kind != Keep && t.evidence.Fits[t.Kind].Pinned {
			t.pinning = t.evidence.Pinning
		}
		refusals = append(refusals, c.refuseImitation(t))
		t.outliveRestore(t.evidence.Partitions, now)
	}
	return errors.Join(refusals...)
}

// omitRead leaves the records that the application has read out of a repartition topic.
func (m *Move) omitRead(t *Topic) {
	v := t.view()
	for p := range t.before() {
		e := &t.extents[p]
		e.Start = min(e.End, max(e.Start, m.unreadFrom(v, p)))
	}
	t.obsolete = func(r *kgo.Record) bool { return m.hasRead(v, r) }
}

// declared returns the kind that is known without evidence, or "".
func (m *Move) declared(t *Topic) Kind {
	if t.repartition {
		return m.Repartitions[t.stem]
	}
	return cmp.Or(m.Stores[t.stem], t.scaledAs, t.provenAs)
}

// presumed returns one of [layout.KeyedKinds] for a store that has been examined, even if it is refused.
func (m *Move) presumed(t *Topic) Kind {
	if kind := cmp.Or(t.Kind, m.declared(t)); kind != "" && kind != Keep {
		return kind
	}
	return t.likeliest()
}

// namesake returns the repartition topic with the name of a store, or the changelog with that of a repartition topic; nil if there is none.
// The DSL names the repartition topic of an aggregation after its store.
func (c *classifier) namesake(t *Topic) *Topic {
	suffix := repartition
	if t.repartition {
		suffix = changelog
	}
	if namesake := find(c.topics, c.From+"-"+t.stem+suffix); namesake != nil && namesake.tasks() == t.tasks() {
		return namesake
	}
	return nil
}

// repartitions returns the repartition topics that the tasks of t may read. Those of a foreign-key join bring no keys of their own.
func (c *classifier) repartitions(t *Topic) (all []*Topic) {
	for i := range c.topics {
		if other := &c.topics[i]; other.repartition && other.join == nil && other.mayShareTasks(t) && t.mayMeet(other.Name) {
			all = append(all, other)
		}
	}
	return all
}

// sources returns samples of the topics that the tasks of a store may read; none if the store is not divided.
func (c *classifier) sources(ctx context.Context, t *Topic) (all evidence.Samples, _ error) {
	if t.repartition || t.join != nil || t.size == 0 || c.declared(t) == Keep {
		return nil, nil
	}
	var sources []*view.View
	if namesake := c.namesake(t); namesake != nil && !t.hasKnownTasks() {
		sources = append(sources, namesake.view())
	} else {
		for _, in := range c.inputsOf(t) {
			sources = append(sources, in.From)
		}
		for _, r := range c.repartitions(t) {
			sources = append(sources, r.view())
		}
	}
	for _, v := range sources {
		s, err := c.sample(ctx, v, evidence.SampleOffsets)
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed) && c.declared(t) != "" && !t.inPlace(): // a copy leaves the original as it is
			return nil, nil
		case err != nil:
			return nil, fmt.Errorf("cannot compare the keys of the store %s with those of %s: %w", t.stem, v.Topic, err)
		}
		all = append(all, s)
	}
	return all, nil
}

func (c *classifier) kind(t *Topic, s *evidence.Examination) (Kind, error) {
	declared := c.declared(t)
	switch {
	case t.fixed:
		return "", errFixedSize(t.Name)
	case declared == Keep, t.size == 0:
		return Keep, nil
	case t.join != nil, fkjoin.IsRepartitionTopic(t.Name):
		return c.joinKind(t)
	case !t.repartition && generated(t.stem) && unsupported(t.stem) != "":
		return "", fmt.Errorf("the store %s cannot be divided by key: it is %s", t.stem, unsupported(t.stem))
	case c.refuseProgram(t) != nil:
		return "", c.refuseProgram(t)
	case declared != "" && s.Records > 0 && !slices.Contains(t.kinds(), declared):
		return "", fmt.Errorf("the store %s is not a %s store: its name and its entries allow only --store %[1]s%[3]s", t.stem, declared, t.kindChoices())
	case declared != "":
		return declared, cmp.Or(c.refuseUnfit(t, s, declared), c.refuseContradicted(t, declared))
	}
	for _, r := range c.repartitions(t) {
		if c.declared(r) == Keep {
			return "", needsFlag(t, "it may lie behind "+r.stem+", which keeps its size")
		}
	}
	if !t.repartition {
		return c.storeKind(t, s)
	}
	if err := c.refuseUnfit(t, s, KeyValue); err != nil {
		return "", err
	}
	if t.inPlace() && c.topology == nil {
		return "", needsFlag(t, hiddenSize)
	}
	if c.namesake(t) == nil && (!generated(t.stem) || strings.HasPrefix(t.stem, "KSTREAM-REPARTITION-")) {
		return "", needsFlag(t, "it may come from repartition(), which can have a size or a partitioner of its own")
	}
	return KeyValue, nil
}

func (c *classifier) storeKind(t *Topic, s *evidence.Examination) (Kind, error) {
	// A store of the Processor API can have any key, also that of a topic which its own tasks do not read.
	tasksKnown := t.hasKnownTasks() || c.namesake(t) != nil || generated(t.stem) || len(c.repartitions(t)) == 0
	var proven []Kind
	for _, kind := range t.kinds() {
		f := s.Fits[kind]
		byKeys := tasksKnown && s.Records > 0 && f.Possible() && f.Unknown.N == 0 && (t.holdsResults(kind) || !f.CrossedOften(s.Records))
		if byKeys || t.sources.Regular() && f.PlacementProves(t.before()) {
			proven = append(proven, kind)
		}
	}
	kind := t.likeliest()
	contradiction := c.refuseContradicted(t, kind)
	switch f := s.Fits[kind]; {
	case c.operatorsProve(t, kind):
		return kind, contradiction
	case f.Custom && f.Possible() && contradiction == nil && unsupported(t.stem) == "":
		return "", needsFlag(t, "its producers' partitioner is no known hash of the key, so it may keep different keys together, which would go to different tasks. "+
			"Do not go on if a processor reads the entries of other keys, or needs their order")
	case len(proven) == 1:
		return proven[0], c.refuseContradicted(t, proven[0])
	case len(proven) > 1:
		return "", needsFlag(t, fmt.Sprintf("its keys fit both %s and %s", proven[0], proven[1]))
	case unsupported(t.stem) != "":
		return "", errors.New(needsFlag(t, "its name is that of "+unsupported(t.stem)+", which cannot be moved").Error()) // the flag is not proposed
	case s.Records == 0 && t.Retention >= 0:
		return Window, nil // the kind of an empty store matters only to refuseExpired
	case s.Records == 0:
		return KeyValue, nil
	case !f.Possible():
		return "", c.refuseUnfit(t, s, kind)
	case contradiction != nil:
		return "", contradiction
	case f.Unknown.N > 0:
		return "", needsFlag(t, fmt.Sprintf("%d of its %d entries have keys that were not found in the records that the application has read, such as %s",
			f.Unknown.N, s.Records, f.Unknown.First))
	case !tasksKnown:
		return "", needsFlag(t, "its tasks may read the input or a repartition topic")
	default:
		return "", needsFlag(t, fmt.Sprintf("%d of its %d entries have the timestamp of a record with another key, such as %s",
			f.Crossed.N, s.Records, f.Crossed.First))
	}
}

func storeFlag(t *Topic, kind Kind) string { return fmt.Sprintf("--store=%s=%s", t.stem, kind) }

// needsFlag returns the error that tells the operator to declare a topic's kind.
func needsFlag(t *Topic, reason string) error {
	flag := "--repartition=" + t.stem + "=resize"
	if !t.repartition {
		flag = storeFlag(t, t.likeliest())
	}
	if t.own != nil {
		return missingFlag(flag, "the input does not prove the owners of the store %s: %s%s. If each has the same bytes as the key of the records that use the entry, "+
			"add --store %[1]s=program. With a wrong answer, a task would miss its state", t.stem, reason, t.ownKeysHint())
	}
	if t.repartition && t.subtopology != nil { // the topology has its size
		return missingFlag(flag, "cannot tell how the repartition topic %s is partitioned: it may come from repartition(), which can have a partitioner of its own. "+
			"If it has the default partitioner, add --repartition %[1]s=resize. With another partitioner it cannot be resized", t.stem)
	}
	if t.repartition && t.inPlace() {
		return missingFlag(flag, "cannot tell how the repartition topic %s is partitioned: %s. If it follows the input's size and has the default partitioner, "+
			"add --repartition %[1]s=resize. With a fixed size (withNumberOfPartitions) the application would not start again", t.stem, reason)
	}
	if t.inPlace() {
		return missingFlag(flag, "cannot tell how the store %s is keyed: %s. If its keys have the same bytes as those of the records that its tasks read, "+
			"add --store %[1]s%[3]s. With other keys that flag would damage it%[4]s", t.stem, reason, t.kindChoices(), t.ownKeysHint())
	}
	if t.repartition {
		return missingFlag(flag, "cannot tell how the repartition topic %s is partitioned: %s. If it follows the input's size and has the default partitioner, "+
			"add --repartition %[1]s=resize; if its size is fixed (withNumberOfPartitions), --repartition %[1]s=keep. With another partitioner it cannot be resized", t.stem, reason)
	}
	return missingFlag(flag, "cannot tell how the store %s is keyed: %s. If its keys have the same bytes as those of the records that its tasks read, "+
		"add --store %[1]s%[3]s; if its tasks keep their number, =keep%[4]s", t.stem, reason, t.kindChoices(), t.ownKeysHint())
}

// refuseUnfit reports evidence against a kind that no declaration overrules.
func (c *classifier) refuseUnfit(t *Topic, s *evidence.Examination, kind Kind) error {
	f := s.Fits[kind]
	switch {
	case f.Malformed.N > 0:
		return fmt.Errorf("the store %s is not a %s store: %d of its %d entries have keys of another form, such as %s", t.stem, kind, f.Malformed.N, s.Records, f.Malformed.First)
	case f.Unexplained().N == 0:
		return nil
	}
	cause := "Its keys are not the record keys, or the producers have another partitioner"
	if s.Pinning != 0 {
		cause = "No input shows these keys in the same partitions, as it would if they were the record keys of producers with another partitioner"
	}
	if i := slices.IndexFunc(c.Inputs, func(in Input) bool { return len(in.From.Growths) > 0 }); i >= 0 {
		cause += ", or the application has processed records after " + c.Inputs[i].From.Topic + " grew, so that keys have state in two tasks"
	}
	return fmt.Errorf("the topic %s cannot be divided by key: %d of its %d records are not where the default partitioner puts their key, such as %s. %s",
		t.Name, f.Unexplained().N, s.Records, f.Unexplained().First, cause+t.ownKeysHint())
}

func (c *classifier) refuseExpired(t *Topic, s *evidence.Examination, now time.Time) error {
	windowed := c.presumed(t) != KeyValue || t.Kind == Keep && (s.Fits[Window].Malformed.N == 0 || s.Fits[Session].Malformed.N == 0)
	if t.repartition || !windowed || c.AcceptExpired {
		return nil
	}
	if p := t.expired(s.Partitions, now); p >= 0 {
		return missingFlag("--accept-expired-windows", "the store %s may have open windows that exist only on the instances' disks: its event times are behind the clock, and Kafka has deleted "+
			"partition %d of its changelog up to offset %d. Let the application catch up, or add --accept-expired-windows", t.stem, p, t.extents[p].Start)
	}
	return nil
}

// refuseMergedVersions protects a versioned store whose partitions are copied into one, each after the other. A restore skips each entry
// that is older than an earlier one by more than the store's history.
func (t *Topic) refuseMergedVersions() error {
	history := t.compactionLag() - additionalRetention
	if t.repartition || t.Kind == Keep || t.own != nil || history < 0 || t.size%t.before() == 0 {
		return nil
	}
	newest := make([]int64, view.Classes(t.before(), t.size))
	for p, times := range t.evidence.Partitions {
		class := p % len(newest)
		if times.Records > 0 && times.Oldest < newest[class]-history {
			return fmt.Errorf("the store %s is versioned, by its %s, and a restore of merged partitions would skip its older entries: "+
				"give it a multiple of its %d tasks, or use streams export for a scaled application. If it is not versioned, set that value below a day",
				t.stem, compactionLagConfig, t.before())
		}
		newest[class] = max(newest[class], times.Newest)
	}
	return nil
}
