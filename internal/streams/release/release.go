// Package release derives the traits of a Kafka Streams release from what each protocol shows of it, and says which of them are risky in
// an application that is scaled. See [scale.App.Judge] for what follows from them.
//
// A new store begins empty in each task, with or without a changelog, and a new repartition topic has a real partition for each task. So
// these are risky only by the records that reach them: equal keys with different bytes, or a backlog that windows take for late.
package release

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// collector gathers traits in any order.
type collector struct{ all, risky []scale.Trait }

func (c *collector) add(t scale.Trait, risky bool) {
	c.all = append(c.all, t)
	if risky {
		c.risky = append(c.risky, t)
	}
}

// reads adds the inputs of a sub-topology.
func (c *collector) reads(inputs []string, riskyTogether bool) {
	for _, name := range inputs {
		c.add(scale.Trait{Kind: scale.Reads, Name: name}, false)
	}
	if len(inputs) > 1 {
		c.add(scale.Trait{Kind: scale.Merges, Topics: inputs}, riskyTogether)
	}
}

func (c *collector) release() scale.Release {
	return scale.Release{Traits: scale.Traits{}.With(c.all...), Risky: scale.Traits{}.With(c.risky...)}
}

func sorted(names []string) []string { return slices.Sorted(slices.Values(names)) }

// Changelog returns the topic in which an application logs a store.
func Changelog(app, store string) string { return app + "-" + store + "-changelog" }

// OfStreamsGroup returns the release of a streams group. sent has the descriptions of its members, with nil for one that sends none.
// partitions returns the real size of a topic, and may be nil without descriptions.
func OfStreamsGroup(app *scale.App, t *topology.Topology, sent []*description.Description, partitions func(topic string) int32) scale.Release {
	var c collector
	var described []*description.Description
	inputs, topics := t.Inputs(), t.Topics()
	logged := func(changelog string) bool { return slices.Contains(topics, changelog) }
	exists := func(changelog string) bool { return partitions(changelog) > 0 }
	for _, d := range sent {
		if d == nil {
			continue
		}
		d = d.Renamed(func(topic string) string {
			if internal := app.Name + "-" + topic; slices.Contains(inputs, internal) && !slices.Contains(inputs, topic) {
				return internal
			}
			return topic
		})
		described = append(described, d)
		for i := range d.Subtopologies {
			for _, trait := range ofNodes(app.Name, d, &d.Subtopologies[i]) {
				c.add(trait, !app.KeepsWhole(trait.Topics))
			}
			hides := func(store string) bool {
				return !logged(Changelog(app.Name, store)) && !RestoresFrom(t, d.Subtopologies[i].MayRestoreFrom(store))
			}
			c.stores(app, d, &d.Subtopologies[i], hides, partitions)
			c.all = append(c.all, Unlogged(app, &d.Subtopologies[i], logged, exists)...)
		}
	}
	complete := len(sent) > 0 && len(described) == len(sent)
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		c.reads(sorted(sub.Inputs()), false)
		for _, join := range sub.Copartitions {
			if joined := sorted(slices.Concat(sub.Joined(join))); len(joined) > 1 {
				c.add(scale.Trait{Kind: scale.Joins, Topics: joined}, !app.KeepsWhole(sub.Inputs()))
			}
		}
		for _, log := range sub.Changelogs {
			if slices.Contains(sub.Sources, log.Name) { // see topology.optimization
				continue
			}
			c.add(scale.Trait{Kind: scale.Stores, Name: log.Name}, false)
			if !slices.ContainsFunc(log.Configs, func(c topology.Config) bool { return scale.KeepsWindows(c.Key, c.Value) }) {
				continue
			}
			late := !complete && followsMultiplied(app, t, sub) ||
				slices.ContainsFunc(described, func(d *description.Description) bool {
					return LateThrough(app, d, storeOf(app.Name, d, log.Name)) != ""
				})
			c.add(WindowsOf(app.Name, log.Name, sub.Inputs()), late && !app.AcceptsLate)
			for _, d := range described {
				c.sinksBefore(app, d, storeOf(app.Name, d, log.Name))
			}
		}
	}
	r := c.release()
	r.Described = complete
	return r
}

// stores adds what only a description shows of the stores of a sub-topology. hides holds for a store without any changelog.
func (c *collector) stores(app *scale.App, d *description.Description, sub *description.Subtopology, hides func(store string) bool, partitions func(string) int32) {
	for _, store := range sub.Stores() {
		meeting := d.Meeting(store)
		// The application writes a repartition topic with its own serde. In a source with several partitions, Kafka parts different bytes too.
		mayDiffer := func(topic string) bool {
			return !scale.IsRepartitionTopic(app.Name, topic) && (len(meeting) > 1 || partitions(topic) == 1)
		}
		c.add(scale.Trait{Kind: scale.Meets, Topics: meeting}, slices.ContainsFunc(meeting, mayDiffer) && !app.KeepsWhole(sub.Inputs()))
		if sub.MayHaveWindows(store) && hides(store) {
			c.add(Hidden(d, store), LateThrough(app, d, store) != "" && !app.AcceptsLate)
			c.sinksBefore(app, d, store)
		}
	}
}

// sinksBefore adds the [DividedSinks] of a store that may have windows.
func (c *collector) sinksBefore(app *scale.App, d *description.Description, store string) {
	for _, t := range DividedSinks(app, d, store) {
		c.add(t, !app.AcceptsLate)
	}
}

// DividedSinks returns a trait for each source that multiplied tasks write, and whose records reach a store. Neither the trait of the store's
// windows nor that of the sink changes when such tasks join kept writers. This one names no writer, so that a shift of generated
// names adds nothing.
func DividedSinks(app *scale.App, d *description.Description, store string) (traits scale.Traits) {
	for _, input := range d.Before(store) {
		for _, topic := range append(d.Upstream(input), input) {
			if !scale.IsRepartitionTopic(app.Name, topic) && slices.ContainsFunc(d.Upstream(topic), app.Multiplies) {
				traits = traits.With(scale.Trait{Kind: scale.Feeds, Name: store, Topics: []string{topic}})
			}
		}
	}
	return traits
}

// RestoresFrom reports whether an input is the changelog of a table, by topology.optimization.
func RestoresFrom(t *topology.Topology, input string) bool {
	return slices.ContainsFunc(t.Subtopologies, func(sub topology.Subtopology) bool {
		return slices.ContainsFunc(sub.Changelogs, func(log topology.InternalTopic) bool { return log.Name == input })
	})
}

// Hidden returns the trait of a store that may have windows, and has no changelog to show them.
func Hidden(d *description.Description, store string) scale.Trait {
	topics := slices.DeleteFunc(d.Before(store), func(topic string) bool { return len(d.Upstream(topic)) == 0 })
	return scale.Trait{Kind: scale.Hides, Name: store, Topics: slices.Concat(topics)}
}

func storeOf(app string, d *description.Description, changelog string) string {
	for _, store := range d.Stores() {
		if Changelog(app, store) == changelog {
			return store
		}
	}
	return ""
}

// followsMultiplied reports whether a sub-topology may get records from tasks that a scaling has multiplied.
func followsMultiplied(app *scale.App, t *topology.Topology, sub *topology.Subtopology) bool {
	return slices.ContainsFunc(t.Upstream(sub), func(writer *topology.Subtopology) bool { return slices.ContainsFunc(writer.Inputs(), app.Multiplies) })
}

// LateThrough returns a topic through which the records of multiplied tasks reach a store; "" if there is none.
func LateThrough(app *scale.App, d *description.Description, store string) string {
	for _, topic := range d.Before(store) {
		if slices.ContainsFunc(d.Upstream(topic), app.Multiplies) {
			return topic
		}
	}
	return ""
}

// WindowsOf returns the trait of windows in a changelog whose tasks have these inputs.
func WindowsOf(app, changelog string, inputs []string) scale.Trait {
	topics := slices.DeleteFunc(sorted(inputs), func(name string) bool { return !scale.IsRepartitionTopic(app, name) })
	return scale.Trait{Kind: scale.Windows, Name: changelog, Topics: slices.Concat(topics)}
}

// OfClassicGroup returns the release of a classic group. assigned has the inputs of each sub-topology that an assignment has shown.
// partitions returns the real size of a topic.
func OfClassicGroup(app *scale.App, subscribed []string, assigned [][]string, partitions func(topic string) int32) scale.Release {
	var c collector
	// Nothing shows which tasks have the windows, and old ones create no changelog.
	mayPrecedeWindows := app.ProtectsWindows() && slices.ContainsFunc(subscribed, app.Multiplies)
	for _, name := range subscribed {
		// A group leader that joins a kept input with a divided one fails before its assignment could show that.
		mayJoinKept := app.Input(name) == nil && !scale.IsRepartitionTopic(app.Name, name) && slices.ContainsFunc(app.Inputs, func(in scale.Input) bool {
			return in.Kept == 1 && !in.Retired && in.Partitions == partitions(name)
		})
		c.add(scale.Trait{Kind: scale.Reads, Name: name}, mayJoinKept || scale.IsRepartitionTopic(app.Name, name) && (fkjoin.IsRepartitionTopic(name) || mayPrecedeWindows))
	}
	for _, inputs := range assigned {
		c.reads(inputs, !app.KeepsWhole(inputs))
	}
	r := c.release()
	r.Classic, r.Partial = true, !slices.Equal(subscribed, sorted(slices.Concat(assigned...)))
	return r
}

// OfDescription returns the traits that a description with Kafka's topic names shows. It does not show which stores have windows.
func OfDescription(app string, d *description.Description) scale.Traits {
	var c collector
	for i := range d.Subtopologies {
		sub := &d.Subtopologies[i]
		c.reads(sub.Inputs(), false)
		c.all = append(c.all, ofNodes(app, d, sub)...)
		for _, store := range sub.Stores() {
			c.add(scale.Trait{Kind: scale.Stores, Name: Changelog(app, store)}, false)
			c.add(scale.Trait{Kind: scale.Meets, Topics: d.Meeting(store)}, false)
		}
		for _, topics := range joins(d, sub) {
			c.add(scale.Trait{Kind: scale.Joins, Topics: topics}, false)
		}
	}
	return c.release().Traits
}

// joins returns the topics of a sub-topology's joins. Joins with a common topic form one group, as in the topology of a streams group.
func joins(d *description.Description, sub *description.Subtopology) (groups [][]string) {
	for _, store := range sub.Stores() {
		group := d.Meeting(store)
		if len(group) < 2 || !d.Shared(store) {
			continue
		}
		var apart [][]string
		for _, other := range groups {
			if slices.ContainsFunc(other, func(topic string) bool { return slices.Contains(group, topic) }) {
				group = slices.Compact(sorted(slices.Concat(group, other)))
			} else {
				apart = append(apart, other)
			}
		}
		groups = slices.Concat(apart, [][]string{group})
	}
	return groups
}

// Unlogged returns the stores without a changelog of their own in a sub-topology with divided tasks, except those that a scaling has asked
// about. They work, but an undo cannot merge them. The trait of a store that may be the table of a source has that source as its topic.
// logged reports whether the application has a changelog, and exists whether Kafka has it, perhaps from an earlier release.
func Unlogged(app *scale.App, sub *description.Subtopology, logged, exists func(changelog string) bool) (traits []scale.Trait) {
	for _, store := range sub.Stores() {
		name, trait, checked := Changelog(app.Name, store), scale.Trait{Kind: scale.Forgets, Name: store}, app.Releases.Checked
		asked := checked.Covers(scale.Trait{Kind: scale.Stores, Name: name}) && app.Changelog(name) == nil && !exists(name) && !checked.Covers(trait)
		if asked || logged(name) || app.KeepsWhole(sub.Inputs()) {
			continue
		}
		if input := sub.MayRestoreFrom(store); input != "" && !scale.IsRepartitionTopic(app.Name, input) {
			trait.Topics = []string{input}
		}
		traits = append(traits, trait)
	}
	return traits
}

// ofNodes returns the traits that nothing but a description shows.
func ofNodes(app string, d *description.Description, sub *description.Subtopology) (traits []scale.Trait) {
	processors := Processors(sub)
	for _, name := range sub.Unknown() {
		traits = append(traits, processors[name])
	}
	outputs := d.Outputs()
	for _, name := range sub.Inputs() {
		if slices.Contains(outputs, name) && !scale.IsRepartitionTopic(app, name) {
			traits = append(traits, scale.Trait{Kind: scale.Writes, Name: name, Topics: sub.Inputs()})
		}
	}
	return traits
}

var generatedNumber = regexp.MustCompile(`-\d{10}$`)

// Processors returns the trait of each of [description.Subtopology.Unknown]. The number in a generated name shifts with each operator before
// it, so such a processor is known by its kind, its stores and its place among its like.
func Processors(sub *description.Subtopology) map[string]scale.Trait {
	traits, alike, unknown := map[string]scale.Trait{}, map[string]int{}, sub.Unknown()
	for i := range sub.Nodes {
		if n := &sub.Nodes[i]; slices.Contains(unknown, n.Name) {
			name := fmt.Sprint(generatedNumber.ReplaceAllString(n.Name, ""), " ", n.Stores)
			alike[name]++
			traits[n.Name] = scale.Trait{Kind: scale.Runs, Name: fmt.Sprint(name, " ", alike[name]), Topics: sub.Inputs()}
		}
	}
	return traits
}
