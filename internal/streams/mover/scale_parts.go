package mover

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/parts"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file decides which sub-topologies keep their tasks. Their topics are in the record, and the rest of the command does not see them.

// changelogOf returns the entry of a changelog with its present tasks. A kept one may have been grown with its input, as on Kafka.
func (s *Scaling) changelogOf(t *Topic) scale.Changelog {
	factor, c := s.move.factor(), scale.Changelog{Topic: t.Name, ID: t.id, Partitions: t.before()}
	switch known := s.App.Changelog(t.Name); {
	case known != nil && known.ID == t.id:
		c.Base, c.Kept = known.Base, known.Kept
		if known.Kept != 1 {
			c.Partitions = known.Partitions
		}
	case t.before()%factor != 0:
		c.Base = factor
	default:
		c.Partitions /= factor
	}
	if t.scaling != nil && s.journal.StageOf(t.scaling) == journal.Copying {
		c.Grown = t.scaling.After
	}
	return c
}

// disowned reports whether keep declares that a classic application does not have a changelog.
func (s *Scaling) disowned(t *Topic) bool {
	fits := func(in scale.Input) bool { return in.Tasks(s.move.factor()) == t.before() }
	return s.move.topology == nil && s.move.declared(t) == Keep && s.App.Changelog(t.Name) == nil && (t.ambiguous || !slices.ContainsFunc(s.wanted.Inputs, fits))
}

// listChangelogs completes the wanted record. It drops the topics that are not the application's.
func (s *Scaling) listChangelogs() {
	var own []Topic
	for _, t := range s.topics {
		t.Copy = t.Name
		t.applyJournal(s.journal)
		if !t.repartition {
			if s.disowned(&t) {
				continue
			}
			s.wanted.Changelogs = append(s.wanted.Changelogs, s.changelogOf(&t))
		}
		own = append(own, t)
	}
	s.topics = own
}

// chooseParts sets the layout, and takes the kept topics out of the scaling. Its error says that the flags make no sense.
func (s *Scaling) chooseParts() error {
	keep, release, err := s.declaredParts()
	if err != nil {
		return err
	}
	s.listChangelogs()
	if s.move.topology != nil {
		s.layout = parts.OfTopology(s.move.topology, s.wanted.TasksOf)
	} else {
		s.classic = parts.Classic{Record: s.wanted, Former: s.App, Assigned: s.move.readers()}
		s.layout = s.classic.Layout()
	}
	s.layout.Choose(keep, release, s.App.Keeps)
	s.wanted = s.wanted.Keeping(s.layout.Keeps)
	s.kept = slices.DeleteFunc(slices.Clone(s.topics), func(t Topic) bool { return !s.layout.Keeps(t.Name) })
	s.topics = slices.DeleteFunc(s.topics, func(t Topic) bool { return s.layout.Keeps(t.Name) })
	s.move.Inputs = slices.DeleteFunc(s.move.Inputs, func(in Input) bool { return s.layout.Keeps(in.From.Name) })
	return s.refuseChoice(keep)
}

// declaredParts returns the topics that a flag keeps, and those that one divides.
func (s *Scaling) declaredParts() (keep, release []string, err error) {
	note := func(topic string, kind Kind) {
		if kind == Keep {
			keep = append(keep, topic)
		} else if kind != "" {
			release = append(release, topic)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.request.Inputs)) {
		if s.move.moving(name) == nil {
			return nil, nil, fmt.Errorf("--input names %q, but the application's source topics are %s", name, strings.Join(sourcesOf(s.wanted), ", "))
		}
		note(name, s.request.Inputs[name])
	}
	for i := range s.topics {
		switch t := &s.topics[i]; {
		case t.repartition:
			note(t.Name, s.move.Repartitions[t.stem])
		case s.move.StoreKeys[t.stem] != nil:
			note(t.Name, Program)
		default:
			note(t.Name, s.move.Stores[t.stem])
		}
	}
	return keep, release, nil
}

func (s *Scaling) refuseChoice(keep []string) error {
	scaled := s.layout.Scaled()
	if len(scaled) == len(s.layout) {
		return nil
	}
	for _, name := range keep {
		if others := s.layout.OtherSides(name, keep); len(others) > 0 && !s.App.Keeps(name) {
			return fmt.Errorf("keep names only one side of a join: the tasks of %s also read %s, and both sides need the same tasks. To keep all of them, add %s",
				name, strings.Join(others, " and "), spoken(s.keepFlags(others...)))
		}
	}
	if len(scaled) == 0 {
		return fmt.Errorf("keep leaves nothing to scale: the tasks of all its inputs (%s) would stay as they are%s", strings.Join(s.wanted.KeptInputs(), ", "),
			cmp.Or(s.protocolHint(), ". Only a sub-topology without a kept topic can scale, and a repartition() in the application begins a new one"))
	}
	return s.unproven(scaled)
}

// staysAnyway reports whether a topic is in a part that is kept, or has a fixed size.
func (s *Scaling) staysAnyway(topic string) bool {
	p := s.layout.Of(topic)
	return p != nil && (p.Kept || s.move.topology != nil && slices.ContainsFunc(p.Inputs, s.move.topology.StatesSize))
}

// unproven returns why the application might not start if only these parts are scaled. With the streams protocol the daemon sets the sizes.
func (s *Scaling) unproven(scaled parts.Layout) error {
	if s.move.topology != nil {
		return nil
	}
	return s.classic.Unproven(s.layout, scaled)
}

// protocolHint returns a further sentence for a refusal if the streams protocol would separate more sub-topologies; otherwise "".
func (s *Scaling) protocolHint() string {
	unites := func(p *parts.Part) bool {
		return len(p.IDs) > 1
	}
	if s.move.topology != nil || !slices.ContainsFunc(s.layout, unites) {
		return ""
	}
	const hint = ". With group.protocol=streams each sub-topology can be kept alone; with the classic protocol, only all topics of one size together"
	if topic := s.classic.Unplaced(); topic != "" {
		return hint + ". " + topic + " is new, and its size fits both the kept and the scaled tasks"
	}
	return hint
}

// announcedInputs returns the inputs of an application that has its factor, with the sources that --input keeps for a later release.
func (s *Scaling) announcedInputs() ([]scale.Input, error) {
	inputs := slices.Clone(s.App.Inputs)
	for _, name := range slices.Sorted(maps.Keys(s.request.Inputs)) {
		switch in, d, keep := s.App.Input(name), s.details[name], s.request.Inputs[name] == Keep; {
		case len(d.Partitions) == 0 || scale.IsInternalTopic(s.name, name):
			return nil, fmt.Errorf("--input names %q, which is no source topic that this user may describe", name)
		case in == nil && keep:
			inputs = append(inputs, scale.Input{Topic: name, ID: d.ID, Partitions: int32(len(d.Partitions)), Kept: 1})
		case in == nil, keep == (in.Kept > 0):
		case in.Kept == 1 && !slices.Contains(s.Inputs, name):
			inputs = slices.DeleteFunc(inputs, func(other scale.Input) bool { return other.Topic == name })
		default:
			return nil, fmt.Errorf("%s has %d tasks, and --input changes that only with a higher factor than %d. "+
				"If a release has just added that source and does not start, roll it back, delete its new internal topics, and repeat this command while the former one runs",
				name, in.Tasks(s.App.Factor), s.App.Factor)
		}
	}
	return inputs, nil
}

// keptBesides returns the kept sources that a later release or a rollback may read. Without their entries they would get the factor.
func (s *snapshot) keptBesides(read *scale.App) []scale.Input {
	if !s.App.Scaled() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.App.Inputs), func(in scale.Input) bool {
		return in.Kept == 0 || in.Repartition || read.Input(in.Topic) != nil || s.details[in.Topic].ID != in.ID
	})
}

// refuseUnderived refuses an export after which Kafka would expect other sizes of the internal topics.
func (e *Export) refuseUnderived(ctx context.Context) error {
	if !e.App.Parted {
		return nil
	}
	g, err := e.daemon.Describe(ctx, e.name)
	if err != nil {
		return fmt.Errorf("cannot describe its group: %w", err)
	}
	if why := parts.Underived(e.App, g.Topology, func(name string) int32 { return int32(len(e.details[name].Partitions)) }); why != "" {
		return fmt.Errorf("a scaling has kept a part of it, so it would not start on Kafka (%s). To give each part its former tasks, run: %s", why, e.App.UndoCommand())
	}
	return nil
}

// staysWhole reports whether the move of a scaled application leaves an input with the tasks that it has.
func (m *Move) staysWhole(in *Input) bool {
	return m.Record.ReadsWhole(in.From.Name) && in.From.Size() == in.To.Size()
}

// sizeOf returns the size of a classic application's topic after a move, or 0 if it stays. It chooses between the sizes that follow from
// the kept inputs and from the others, since scaled tasks can reach the number of kept ones.
func (m *Move) sizeOf(t *Topic, ifKept, otherwise int32) (int32, error) {
	keptAlike := func(in string) bool { return m.Record.TasksOf(in) == t.tasks() }
	switch {
	case m.Record.Keeps(t.Name), otherwise == 0, otherwise == ifKept:
		return ifKept, nil
	case m.Record == nil, m.Record.TasksOf(t.Name) > 0, !slices.ContainsFunc(m.Record.KeptInputs(), keptAlike):
		return otherwise, nil
	case ifKept != 0:
		return 0, fmt.Errorf("the classic protocol does not show whether the new topic %s needs %d or %d partitions: "+
			"run the application once with group.protocol=streams", t.Name, ifKept, otherwise)
	case m.declared(t) != "":
		return otherwise, nil
	}
	flag, scaled := "--store", "its kind, such as =key-value"
	if t.repartition {
		flag, scaled = "--repartition", "=resize"
	}
	return 0, fmt.Errorf("the classic protocol does not show whether the new topic %s belongs to kept or to scaled tasks, which are equally many. "+
		"Add %s %s=keep for kept ones, and otherwise %s", t.Name, flag, t.stem, scaled)
}
