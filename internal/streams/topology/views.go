package topology

import (
	"fmt"
	"slices"
	"strings"
)

// The texts in this file are added to Kafka's only if the application reads a view.

func (r *resolver) isView(name string) bool { return r.topics[name].Layout != "" }

// hasGrown reports whether a view's topic has grown under it. Its partitions then no longer follow the default partitioner.
func (r *resolver) hasGrown(name string) bool { return strings.Contains(r.topics[name].Layout, ",") }

// checkViews refuses a view in the place of an internal topic: it cannot be written to.
func (r *resolver) checkViews() *Refusal {
	for i := range r.Subtopologies {
		s := &r.Subtopologies[i]
		for _, name := range appendNames(appendNames(slices.Clone(s.RepartitionSinks), s.RepartitionSources), s.Changelogs) {
			switch {
			case !r.isView(name):
			case slices.Contains(s.Sources, name):
				return invalid("The view %s cannot be the changelog of a table that is read from it. "+
					"Remove reuse.ktable.source.topics from topology.optimization.", name)
			default:
				return invalid("Internal topic %s has the name of a view. Delete the view, or give the topic another name.", name)
			}
		}
	}
	return nil
}

// grownJoin returns the detail of the status if a co-partition group has a view that has grown, and any input with another layout. Equal
// counts do not help: the same key would reach different tasks, and the join would silently miss it.
func (r *resolver) grownJoin(sources, repartitions []string) string {
	i := slices.IndexFunc(sources, r.hasGrown)
	if i < 0 {
		return ""
	}
	grown := sources[i]
	layout := r.topics[grown].Layout
	others := slices.DeleteFunc(slices.Concat(sources, repartitions), func(name string) bool { return r.topics[name].Layout == layout })
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("The view %s has grown with its topic (layout %s) and is no longer co-partitioned with %s. "+
		"Create new views of one size for the joined source topics, and move the application to them with `coordinatord views move --streams`.",
		grown, layout, summarize(others))
}

// viewAdvice says which of the joined sources need a view of which size.
func (r *resolver) viewAdvice(sources []string) string {
	if !slices.ContainsFunc(sources, r.isView) {
		return ""
	}
	// The size must be a multiple of each real topic's count. The largest present count is best, since that input can stay.
	var size, step int64 = 0, 1
	for _, name := range sources {
		size = max(size, int64(r.count(name)))
		if step = lcm(step, r.realPartitions(name)); step > maxViewPartitions {
			break
		}
	}
	if size = (size + step - 1) / step * step; size > maxViewPartitions {
		return ". No view can give these topics the same number of partitions: repartition one of them in the application."
	}
	var needs []string
	for _, name := range sources {
		switch factor := size / r.realPartitions(name); {
		case int64(r.count(name)) == size:
		case r.isView(name):
			needs = append(needs, fmt.Sprintf("replace %s by a view with %d partitions (factor %d)", name, size, factor))
		default:
			needs = append(needs, fmt.Sprintf("read %s through a view with %d partitions (factor %d)", name, size, factor))
		}
	}
	return ". To join them, " + strings.Join(needs, ", and ") + "."
}

// maxViewPartitions is view.MaxPartitions.
const maxViewPartitions = 10_000

// realPartitions returns the count of a topic, or of the topic of a view that has not grown.
func (r *resolver) realPartitions(name string) int64 {
	var n int64
	if _, err := fmt.Sscanf(r.topics[name].Layout, "%dx", &n); err != nil || n < 1 {
		return int64(r.count(name))
	}
	return n
}

func lcm(a, b int64) int64 {
	x, y := a, b
	for y != 0 {
		x, y = y, x%y
	}
	return a / x * b
}

// statedAdvice follows the text for a repartition topic whose stated count differs from that of the sources that it is joined with.
func (r *resolver) statedAdvice(sources []string, n int32) string {
	i := slices.IndexFunc(sources, r.isView)
	if i < 0 {
		return ""
	}
	return fmt.Sprintf(" It is joined with the view %s: set its number of partitions to %d in the application, or leave it unset.", sources[i], n)
}

// moveAdvice follows the text for an internal topic that exists with another count. It names a view of the expected size if there is one.
func (r *resolver) moveAdvice(expected, found int32) string {
	views := slices.DeleteFunc(r.Sources(), func(name string) bool { return !r.isView(name) })
	if len(views) == 0 {
		return ""
	}
	name := views[max(slices.IndexFunc(views, func(name string) bool { return r.count(name) == expected }), 0)]
	if r.hasGrown(name) {
		return fmt.Sprintf(". The view %s has grown with its topic. Create a new view, and move the application and its state to it "+
			"with `coordinatord views move --streams`.", name)
	}
	return fmt.Sprintf(". The application has run with %d partitions before. Stop it, and move it and its state to the view %s "+
		"with `coordinatord views move --streams`.", found, name)
}

// stallWarning warns of a sub-topology with n tasks whose inputs differ in size. Kafka Streams gives each task that partition of every
// input, even one that does not exist, and the task then waits for it.
func (r *resolver) stallWarning(s *Subtopology, n int32) string {
	inputs, least := sorted(s.Inputs()), n
	for _, name := range inputs {
		least = min(least, r.count(name))
	}
	if least == n {
		return ""
	}
	return fmt.Sprintf("The inputs of subtopology %s have different numbers of partitions (%s). Its tasks from %d on wait for partitions "+
		"that do not exist, and process nothing. Give the inputs the same number, with views if need be, or set max.task.idle.ms=-1.",
		s.ID, r.withCounts(inputs), least)
}
