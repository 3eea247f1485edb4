package ranges

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
)

// DescribeUse says how many consumers a group of any kind can use, as far as that follows from its partitions.
func DescribeUse(g *kind.Group, d *event.LaneDescription) {
	if g.Image == nil {
		return
	}
	subscribed := g.Image.WholeTopics()
	names := subscribed.Topics()
	for i := 0; len(g.Image.Members) == 0 && i < len(g.Image.Topics); i++ {
		names = append(names, g.Image.Topics[i].Topic.Name)
	}
	slices.Sort(names)
	partitions := 0
	for _, name := range slices.Compact(names) {
		if t := g.Leader.Durable.Topic(name); t.Exists() {
			partitions += int(t.Partitions)
		}
	}
	r, isRange := g.Kind.(*Group)
	hasWorkers := isRange && r.hasRangeMember() || len(g.Image.Members) == 0 && g.Image.Ranges != nil
	switch {
	case partitions == 0:
	case hasWorkers || d.Mode.Enabled() && lanes.Unfit(g) == "":
		d.Useful, d.UsefulWhy = partitions*max(1, g.Leader.Config.MaxOwners), ownersText(g)
	default:
		d.Useful, d.UsefulWhy = partitions, "without lanes each partition has one consumer"
	}
	if isRange {
		r.describeMeasuredUse(d)
	}
}

func ownersText(g *kind.Group) string {
	return strconv.Itoa(g.Leader.Config.MaxOwners) + " members at most share a partition (group.keyrange.max.owners.per.partition)"
}

// describeMeasuredUse replaces the figure by that of the present backlog, if there is one.
func (g *Group) describeMeasuredUse(d *event.LaneDescription) {
	use, others := g.lanes.HighestUse(g.work.use, len(g.workers))
	where := ""
	for key, l := range g.Loads.Logs { // the order is not seen: at most one matches
		if l == use.Log {
			where = layout.NewKey(key.Topic, key.ID, key.Partition).String()
		}
	}
	switch use.Limit {
	case balance.NoBacklog:
		return
	case balance.HeavyKey:
		d.UsefulWhy = "one key in " + where + " has " + strconv.Itoa(use.Percent) + " % of the work"
	case balance.Slow:
		d.UsefulWhy = "the backlog is that of a slow key in " + where
	case balance.Owners:
		d.UsefulWhy = where + " has " + strconv.Itoa(use.Percent) + " % of the work, and " + ownersText(g.Group)
	case balance.Unsplit:
		d.UsefulWhy = "a part of " + where + " has " + strconv.Itoa(use.Percent) + " % of the work, and cannot be split"
	}
	d.Useful = use.Members + others
	if use.Parts != nil {
		d.Parts = new(*use.Parts)
		d.Parts.Others = others
	}
	if d.Useful <= len(g.workers) {
		d.Notes = append(d.Notes, "more consumers than "+strconv.Itoa(d.Useful)+" do not end the backlog sooner: "+d.UsefulWhy)
	}
}
