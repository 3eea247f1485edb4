package parts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// A classic group leader derives the size of each internal topic, and dies if it finds another. It tells nobody how: a description shows
// which inputs a sub-topology reads, but not whether a size is fixed. A derived size is always
// that of some other topic, so topics of one size may depend on each other, and those of different sizes do not, but see [Classic.Unproven].

// Classic is the knowledge of an application with the classic protocol.
type Classic struct {
	Record *scale.App // with all its topics, and their present tasks
	Former *scale.App // the stored record; may be nil
	// Assigned has the sub-topology that reads each input. It lacks those of an earlier release.
	Assigned map[string]int32
}

// A class has the topics that their sizes cannot tell apart.
type class struct {
	tasks       int32
	kept        bool  // by a scaling, which has proved that they do not follow the others
	subtopology int32 // of a source, if no internal topic has its size
}

func (c Classic) isRepartition(topic string) bool {
	return scale.IsRepartitionTopic(c.Record.Name, topic)
}

func (c Classic) classOf(topic string, internal []string) class {
	of := class{tasks: c.Record.TasksOf(topic)}
	alike := slices.DeleteFunc(slices.Clone(internal), func(other string) bool { return c.Record.TasksOf(other) != of.tasks })
	if len(alike) == 0 {
		of.subtopology = c.Assigned[topic]
	}
	of.kept = c.Former.Keeps(topic) && !slices.ContainsFunc(alike, func(other string) bool { return c.Former.TasksOf(other) == 0 })
	return of
}

// Layout returns the smallest parts that are sure to be independent. A changelog with the size of no input is in none.
func (c Classic) Layout() (l Layout) {
	var internal []string
	for _, log := range c.Record.Changelogs {
		internal = append(internal, log.Topic)
	}
	for _, in := range c.Record.Inputs {
		if c.isRepartition(in.Topic) {
			internal = append(internal, in.Topic)
		}
	}
	classes := map[class][]string{}
	for _, in := range c.Record.Inputs {
		of := c.classOf(in.Topic, internal)
		classes[of] = append(classes[of], in.Topic)
	}
	ties := Part{joins: c.subtopologies()}
	for _, in := range c.Record.Inputs {
		ties.joins = append(ties.joins, classes[c.classOf(in.Topic, internal)])
	}
	for _, in := range c.Record.Inputs {
		if l.Of(in.Topic) == nil {
			l = append(l, c.partOf(ties.JoinedWith(in.Topic)))
		}
	}
	slices.SortStableFunc(l, func(a, b *Part) int { return slices.Compare(a.IDs, b.IDs) })
	for _, log := range c.Record.Changelogs {
		if inputs := classes[c.classOf(log.Topic, internal)]; inputs != nil {
			p := l.Of(inputs[0])
			p.Changelogs = append(p.Changelogs, log.Topic)
		}
	}
	return l
}

// Unplaced returns an internal topic of a later release that has the size of both kept and scaled inputs, and so unites them; "" if none has.
func (c Classic) Unplaced() string {
	if !c.Former.Scaled() {
		return ""
	}
	for _, topic := range c.Record.InternalTopics() {
		fits := func(kept bool) bool {
			return slices.ContainsFunc(c.Former.Inputs, func(in scale.Input) bool {
				return (in.Kept > 0) == kept && c.Record.TasksOf(in.Topic) == c.Record.TasksOf(topic)
			})
		}
		if c.Former.TasksOf(topic) == 0 && fits(true) && fits(false) {
			return topic
		}
	}
	return ""
}

// subtopologies returns the inputs of each.
func (c Classic) subtopologies() (all [][]string) {
	byID := map[int32][]string{}
	for _, in := range c.Record.Inputs {
		if id, ok := c.Assigned[in.Topic]; ok {
			byID[id] = append(byID[id], in.Topic)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		all = append(all, byID[id])
	}
	return all
}

func (c Classic) partOf(inputs []string) *Part {
	p := &Part{Inputs: slices.Sorted(slices.Values(inputs))}
	for _, name := range inputs {
		p.Tasks = max(p.Tasks, c.Record.TasksOf(name))
	}
	for _, read := range c.subtopologies() {
		if overlap(read, inputs) {
			p.joins = append(p.joins, read)
			p.IDs = append(p.IDs, strconv.Itoa(int(c.Assigned[read[0]])))
		}
	}
	return p
}

// Unproven returns why the leader might not start if the parts of its layout, but for the scaled ones, keep their tasks; nil if it will.
func (c Classic) Unproven(l, scaled Layout) (err error) {
	for _, p := range without(l, scaled) {
		err = cmp.Or(err, c.unproven(p, scaled))
	}
	return err
}

func (c Classic) unproven(p *Part, scaled Layout) error {
	// Behind a join with a repartition topic, a size is the larger of those before the join. The only input of its size is not derived.
	overtakes := func(other *Part) bool {
		return other.Tasks <= p.Tasks && other.Tasks*(c.Record.Target/c.Record.Factor) > p.Tasks
	}
	mayFollow := len(p.Inputs) > 1 && slices.ContainsFunc(p.Inputs, c.isRepartition) && slices.ContainsFunc(scaled, overtakes)
	joins := func(read []string) bool { return len(read) > 1 && slices.ContainsFunc(read, c.isRepartition) }
	lacksSource := func(read []string) bool {
		return !slices.ContainsFunc(read, func(name string) bool { return !c.isRepartition(name) })
	}
	names := strings.Join(p.Inputs, ", ")
	if mayFollow && slices.ContainsFunc(c.subtopologies(), joins) && slices.ContainsFunc(p.joins, lacksSource) {
		return fmt.Errorf("the classic protocol does not show whether %s would grow with the larger side of a join, so the application might not start again. "+
			"With group.protocol=streams they can be kept", names)
	}
	return nil
}
