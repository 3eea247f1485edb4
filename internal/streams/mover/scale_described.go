package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/parts"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// A scaling moves the entries of changelogs with the keys of the records. That is right only if all state is in those changelogs, and if
// each record uses only the state of its key. Topics show neither, so no scaling begins without the description of the topology.
// The steps are:
//
//  1. Take the description that a member has sent, or the operator's file.
//  2. Refuse it if its topics are not the group's. It would be that of another application or release.
//  3. In each sub-topology that is to be divided, refuse each processor, store and input that is not known to be safe, until the
//     operator has vouched for that name.

// Vouched has the names for which the operator vouches. Each element may have several, separated by commas.
type Vouched struct {
	PerKey  []string // processors that use only the state of their record's key
	Lost    []string // stores without a changelog, whose entries may be lost
	Removed []string // topics that an earlier release has left
}

// unvouched returns the names that the lists lack. A name may have a comma itself.
func unvouched(names, lists []string) []string {
	all := "," + strings.Join(lists, ",") + ","
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.Contains(all, ","+name+",") })
}

// A member is asked for the description by one heartbeat, and Kafka's longest interval between two is 15 s by default.
const (
	descriptionPatience = 16 * time.Second
	descriptionPoll     = 200 * time.Millisecond
)

// awaitDescription gives the members of a streams group the time to answer a new leader.
func (s *Scaling) awaitDescription(ctx context.Context) error {
	for range descriptionPatience / descriptionPoll {
		if s.move.topology == nil || s.instances == 0 || cmp.Or(s.sent, s.request.Description) != nil {
			break
		}
		s.request.Observer.Progress("waiting: no instance has described its topology", 0, 0)
		await.Sleep(ctx, descriptionPoll)
		if err := s.readTopology(ctx); err != nil {
			return err
		}
	}
	return nil
}

const howToDescribe = "Save the JMX attribute topology-description of a running instance, or the output of Topology.describe(), " +
	"and add --topology FILE (docs/guides/streams.md#save-the-topology)"

func (s *Scaling) useDescription() error {
	file, sent := s.withKafkasNames(s.request.Description), s.withKafkasNames(s.sent)
	s.move.described = cmp.Or(sent, file)
	switch {
	case s.move.described == nil && s.move.topology == nil:
		return errors.New("with the classic protocol the daemon cannot see the topology. " + howToDescribe)
	case s.move.described == nil:
		return errors.New("the daemon has no description of the topology, which only a running instance of Kafka Streams 4.4 or later sends. " + howToDescribe)
	case sent != nil && file != nil && !sent.Equal(file):
		return errors.New("the file of --topology differs from the description that the application has sent: omit that flag")
	}
	if patterns := s.move.described.Unnamed(description.Source); len(patterns) > 0 {
		return fmt.Errorf("%s is a source by pattern, which could match a topic that nothing has checked: name its topics in the application", patterns[0])
	}
	return nil
}

// withKafkasNames gives the repartition topics of a description, which may be nil, the prefix that they have in Kafka.
func (s *Scaling) withKafkasNames(d *description.Description) *description.Description {
	if d == nil {
		return nil
	}
	read, written := d.Inputs(), d.Outputs()
	return d.Renamed(func(topic string) string {
		internal := s.name + "-" + topic
		loops := slices.Contains(read, topic) && slices.Contains(written, topic)
		if loops && scale.IsRepartitionTopic(s.name, internal) && (s.details.Has(internal) || !s.details.Has(topic)) {
			return internal
		}
		return topic
	})
}

// refuseOtherInputs compares the description with the topics that the group is known to read. Of a stopped classic group the daemon knows
// only those with offsets, and of a running one those of all releases that run.
func (s *Scaling) refuseOtherInputs(inputs []string) error {
	described, known := s.move.described.Inputs(), s.Inputs
	if s.move.topology != nil {
		known = s.move.topology.Inputs()
	}
	fits := slices.Equal(described, known)
	if s.move.topology == nil && (s.Members == 0 || s.checked) {
		fits = slices.ContainsFunc(described, func(name string) bool { return slices.Contains(known, name) && slices.Contains(inputs, name) })
	}
	if fits {
		return nil
	}
	return fmt.Errorf("the description is that of another application or release: it reads %s, and the group reads %s. "+
		"Take it from an instance that runs now, once all have the same release", strings.Join(described, ", "), strings.Join(known, ", "))
}

// refuseUndescribed asks about the topics that the description lacks. Either an earlier release has left them, or the file is that old.
func (s *Scaling) refuseUndescribed() error {
	var names []string
	for _, t := range slices.Concat(s.topics, s.kept) {
		if !t.repartition && !s.move.describes(&t) {
			names = append(names, t.Name)
		}
	}
	if s.move.topology != nil { // it names the changelogs of the present release
		if len(names) > 0 && s.sent == nil {
			return fmt.Errorf("the description is that of another application or release: it has no store for %s", strings.Join(names, ", "))
		}
		return nil
	}
	if s.Members == 0 && !s.checked {
		for _, in := range s.wanted.Inputs {
			if !slices.Contains(s.move.described.Inputs(), in.Topic) {
				names = append(names, in.Topic)
			}
		}
	}
	if names = unvouched(names, s.request.Vouched.Removed); len(names) == 0 {
		return nil
	}
	list := strings.Join(names, ",")
	return missingWord("--assume-removed="+list, "the description lacks %s. If it is that of an older release, save the present one. "+
		"If an earlier release has left these topics, add --assume-removed %s", strings.Join(names, ", "), list)
}

// refuseUnknown refuses what is not known to be safe in the sub-topologies that are to be divided. A store without a changelog can suffer
// in a kept one too.
func (s *Scaling) refuseUnknown() error {
	var all []error
	for i := range s.move.described.Subtopologies {
		sub := &s.move.described.Subtopologies[i]
		all = append(all, s.refuseHiddenWindows(sub))
		switch part := s.partOf(sub); {
		case part == nil:
			all = append(all, s.refuseDivision(sub))
		case part.Kept:
			all = append(all, s.refusePause(sub))
		default:
			first := slices.IndexFunc(sub.Inputs(), func(name string) bool { return s.layout.Of(name) != nil })
			all = append(all, unlessKept(s.refuseDivision(sub), sub.Inputs()[first]))
		}
	}
	return errors.Join(all...)
}

// partOf returns nil if the layout lacks the sub-topology.
func (s *Scaling) partOf(sub *description.Subtopology) *parts.Part {
	for _, name := range sub.Inputs() {
		if part := s.layout.Of(name); part != nil {
			return part
		}
	}
	return nil
}

func (s *Scaling) refuseDivision(sub *description.Subtopology) error {
	return errors.Join(s.refuseProcessors(sub, sub.Unknown()), s.refuseUnlogged(sub), s.refuseOwnInputs(sub.Inputs()))
}

func (s *Scaling) refuseProcessors(sub *description.Subtopology, unknown []string) error {
	names := unvouched(unknown, s.request.Vouched.PerKey)
	if len(names) == 0 {
		return nil
	}
	list := strings.Join(names, ",")
	return missingWord("--per-key="+list, "the sub-topology %s has processors of the application's own, or with a name that hides their kind: %s. "+
		"Each task would see only some of the keys, so a scan, a punctuator or a field that spans keys would give wrong results. "+
		"If each is an operator of the DSL, or uses only the state of its record's key, add --per-key %s", sub.ID, strings.Join(names, ", "), list)
}

// refuseOwnInputs asks about the partitioner of a source that the application writes. A partitioner chooses among real partitions, and the
// daemon divides those by the whole key.
func (s *Scaling) refuseOwnInputs(inputs []string) error {
	var all []error
	for _, name := range inputs {
		if slices.Contains(s.move.described.Outputs(), name) && !scale.IsRepartitionTopic(s.name, name) && s.request.Inputs[name] == "" {
			all = append(all, missingWord("--input="+name+"=resize", "the application writes its input %s itself, perhaps with a StreamPartitioner that keeps "+
				"different keys together. Those would go to different tasks. If it has the default partitioner, add --input %[1]s=resize", name))
		}
	}
	return errors.Join(all...)
}

func (s *Scaling) sinkWarnings() (warnings []string) {
	if s.move.described == nil {
		return nil
	}
	for _, sink := range s.move.described.Unnamed(description.Sink) {
		warnings = append(warnings, sink+" chooses a topic for each record. If that can be an input of the application, keep the tasks on both sides of it.")
	}
	return warnings
}

func (s *Scaling) refuseLateRecords() error {
	var all []error
	for _, t := range s.stores() {
		if s.windowed(t) {
			all = append(all, s.refuseLate(t, ""))
		}
	}
	for i := range s.kept {
		all = append(all, s.refuseLateWhileKept(&s.kept[i]))
	}
	return errors.Join(all...)
}

// windowed omits the stores that only hold results back: the windows beside them drop the records.
func (s *Scaling) windowed(t *Topic) bool {
	return t.evidence != nil && t.join == nil && (t.settings.deleted || t.Kind != "" && t.Kind != Program) && s.move.presumed(t) != KeyValue && !t.holdsResults(s.move.presumed(t))
}

// refuseLateWhileKept judges a store by its settings, since its entries are not read. Its own tasks need not change for it to drop records.
func (s *Scaling) refuseLateWhileKept(t *Topic) error {
	switch {
	case t.repartition:
	case t.settings.deleted:
		return s.refuseLate(t, "")
	case t.compactionLag() >= additionalRetention:
		return s.refuseLate(t, ", and the history of a versioned store ends like a grace period")
	}
	return nil
}

// refuseLate refuses to divide the tasks whose records reach the windows of a store through a topic. That its tasks read such a topic does
// not suffice, since each operator has its own time for late records.
func (s *Scaling) refuseLate(t *Topic, remark string) error {
	through, writers := s.lateThrough(t.stem)
	if through == "" || s.request.AcceptLate {
		return nil
	}
	return unlessKept(errLate(t.stem, through, remark), writers...)
}

// lateThrough returns a topic through which the records of divided tasks reach a store, or "", and an input of each part with such tasks.
func (s *Scaling) lateThrough(store string) (through string, writers []string) {
	for _, topic := range s.move.described.Before(store) {
		for _, read := range s.move.described.Upstream(topic) {
			p := s.layout.Of(read)
			if p != nil && p.Kept {
				continue
			}
			through = cmp.Or(through, topic)
			if p != nil && !slices.Contains(writers, p.Inputs[0]) {
				writers = append(writers, p.Inputs[0])
			}
		}
	}
	return through, writers
}

func errLate(store, through, remark string) error {
	return missingFlag("--accept-late-records", "the store %s has windows behind a repartition topic: its records come through %s%s. The tasks before that topic "+
		"would pass through a backlog at different event times, and the windows would drop the records of the slower tasks as late. "+
		"Add --accept-late-records if the grace period covers the longest backlog, or if that loss is acceptable", store, through, remark)
}

// describes reports whether there is a description, and it has an internal topic.
func (m *Move) describes(t *Topic) bool {
	switch {
	case m.described == nil:
		return false
	case t.repartition:
		return slices.Contains(m.described.Inputs(), t.Name)
	}
	return slices.Contains(m.described.Stores(), t.stem)
}

// readers returns the number of the sub-topology that reads each topic.
func (m *Move) readers() map[string]int32 {
	readers := map[string]int32{}
	for i := range m.described.Subtopologies {
		sub := &m.described.Subtopologies[i]
		id, _ := strconv.ParseInt(sub.ID, 10, 32)
		for _, name := range sub.Inputs() {
			readers[name] = int32(id)
		}
	}
	return readers
}

// mayBeReadWith reports whether the tasks of a store may read a topic.
func (m *Move) mayBeReadWith(t *Topic, topic string) bool {
	return t.meeting == nil || slices.ContainsFunc(m.described.Subtopologies, func(sub description.Subtopology) bool {
		return slices.Contains(sub.Stores(), t.stem) && slices.Contains(sub.Inputs(), topic)
	})
}

func (t *Topic) hasKnownTasks() bool { return t.subtopology != nil || t.meeting != nil }

func (t *Topic) mayMeet(topic string) bool {
	return t.meeting == nil || slices.Contains(t.meeting, topic)
}

// operatorsProve reports whether a store has a kind because only the DSL's keyed operators use it. These store an entry under the key of
// its record, so only the form and the bytes of that key are in doubt.
func (c *classifier) operatorsProve(t *Topic, kind Kind) bool {
	s := t.evidence
	if t.meeting == nil || !c.described.Keyed(t.stem) || unsupported(t.stem) != "" || s.Values == 0 || !s.Fits[kind].Possible() {
		return false
	}
	fitsToo := func(holds func(*evidence.Fit) bool) bool {
		return slices.ContainsFunc(t.kinds(), func(other Kind) bool { return other != kind && s.Fits[other].Possible() && holds(s.Fits[other]) })
	}
	if s.Fits[kind].InSources.Found > 0 {
		return !fitsToo(func(f *evidence.Fit) bool { return f.InSources.Found > 0 })
	}
	// The application has written the records of a repartition topic itself, and purged them. Without times its keys have no other form.
	return kind == KeyValue && len(c.inputsOf(t)) == 0 && len(c.repartitions(t)) > 0 && !t.settings.deleted &&
		!fitsToo(func(f *evidence.Fit) bool { return f.InSources.Found > 0 || f.Timed > 0 })
}
