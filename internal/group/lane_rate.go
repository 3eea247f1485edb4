package group

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// MaxRate returns the records a second to which a group is limited; 0 if it is not. It works on any node.
func (m *Machine) MaxRate(group string) int32 {
	if rate := m.image.LaneSwitch(group).MaxRate; rate > 0 && m.LanesOn(group) {
		return rate
	}
	return 0
}

// workersAndRate refuses a limit for a group with workers.
const workersAndRate = "the group has workers, whose fetches --max-rate cannot limit; stop them, or limit the rate in their handler"

// rateEndsOnKafka warns of a return to Kafka.
const rateEndsOnKafka = "--max-rate does not hold on Kafka: its consumers get records there as fast as they take them"

// describeSharedRate says that a group is held back by the limit of another, since their members cannot be told apart. A group without
// lanes gets a description for that.
func (m *Machine) describeSharedRate(im *image.Group, d *event.LaneDescription) *event.LaneDescription {
	if m.leader.Config.Lanes.SharedRates == nil {
		return d
	}
	shared := m.leader.Config.Lanes.SharedRates()
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		limited, rate := m.image.Group(name), m.MaxRate(name)
		if limited == nil || limited == im || rate == 0 || !m.image.HoldAlike(im, limited, shared[name]) {
			continue
		}
		if d == nil {
			d = &event.LaneDescription{Group: im.Name, Mode: m.lanes.ConfiguredMode(im.Name), BySetting: true, Members: len(im.Members)}
		}
		d.Notes = append(d.Notes, fmt.Sprintf("a member shares the --max-rate of the group %q, %d records a second, since both have the "+
			"client id %q and one host, and fetch the same partitions; give each group a client.id of its own", name, rate, shared[name]))
		if d.Useful > d.Members {
			d.Useful, d.UsefulWhy = d.Members, "it shares the --max-rate of another group"
		}
		if d.Parts != nil {
			d.Parts = d.Parts.AtMost(d.Members)
		}
	}
	return d
}

// describeRate says what a limit does to a group, and lowers the number of consumers that it can use.
func (m *Machine) describeRate(d *event.LaneDescription) {
	g, rate := m.groupNamed(d.Group), m.MaxRate(d.Group)
	if rate == 0 {
		return
	}
	if g.Image != nil {
		subscribed := g.Image.WholeTopics()
		if v := viewAmong(&m.leader.Config, subscribed.Topics()); v != "" {
			d.Notes = append(d.Notes, "--max-rate does not count the records of the view "+v+"; subscribe to the topic itself")
		}
	}
	d.Rate = g.RateUse()
	if d.Rate != nil && d.Rate.SharedClientID != "" {
		d.Notes = append(d.Notes, fmt.Sprintf("another reader has the client id %q and the host of a member, and fetches the same partitions, "+
			"so the two share --max-rate; give each group a client.id of its own", d.Rate.SharedClientID))
	}
	if d.Members == 0 || !g.AtRate() && d.Rate.Served == 0 {
		return
	}
	useful := d.Members
	if !g.AtRate() {
		useful = int(min(math.Ceil(float64(d.Members)*max(float64(rate)/cmp.Or(d.Rate.Committed, d.Rate.Served), 1)), math.MaxInt32))
	}
	if d.Useful == 0 || useful <= d.Useful {
		d.Useful, d.UsefulWhy = useful, fmt.Sprintf("--max-rate allows %d records a second", rate)
	}
	if d.Parts != nil {
		d.Parts = d.Parts.AtMost(useful)
	}
	if d.Rate != nil && d.Rate.Reached {
		d.Notes = append(d.Notes, fmt.Sprintf("--max-rate is what limits the group, to %d records a second; more consumers would not be faster", rate))
	}
}
