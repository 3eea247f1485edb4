package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// describe answers DescribeGroups (key 15). As in Kafka, a group is described each time that it is named, but only up to repeatedItems: a
// small request must not cause a huge response.
func (m *Machine) describe(names []string, version int16) event.DescribeResult {
	r := event.DescribeResult{Groups: make([]event.DescribedGroup, len(names))}
	repeated := repeats{budget: repeatedItems}
	for i, name := range names {
		twice := repeated.named(name)
		if twice && repeated.budget < 0 {
			r.Groups[i] = event.DescribedGroup{Group: name, Code: image.UnknownServerError, State: kind.StateDead}
			continue
		}
		r.Groups[i] = m.described(name, version)
		if twice {
			repeated.budget -= len(r.Groups[i].Members)
		}
	}
	return r
}

// describeType answers ConsumerGroupDescribe (key 69) or StreamsGroupDescribe (key 89), each of which knows one group type.
func (m *Machine) describeType(names []string, groupType string, hasType func(*event.DescribedGroup) bool) event.DescribeResult {
	r := m.describe(names, reportsMissing)
	for i, g := range r.Groups {
		switch {
		case g.Group == "":
			r.Groups[i] = event.DescribedGroup{Code: image.InvalidGroupID}
		case g.Code != image.None:
			r.Groups[i].State = ""
		case !hasType(&r.Groups[i]):
			r.Groups[i] = event.DescribedGroup{Group: g.Group, Code: image.GroupIDNotFound, Message: "Group " + g.Group + " is not a " + groupType + " group."}
		}
	}
	return r
}

// reportsMissing is the version of DescribeGroups from which a missing group is an error (KIP-1043).
const reportsMissing = 6

// repeatedItems is how many members or offsets a response may hold because groups are named more than once.
const repeatedItems = 1 << 16

// repeats tracks the groups that a request names more than once.
type repeats struct {
	seen   map[string]struct{}
	budget int
}

func (r *repeats) named(name string) (before bool) {
	if _, before = r.seen[name]; before {
		return true
	}
	if r.seen == nil {
		r.seen = make(map[string]struct{})
	}
	r.seen[name] = struct{}{}
	return false
}

func (m *Machine) described(name string, version int16) event.DescribedGroup {
	im := m.image.Group(name)
	if im == nil {
		d := event.DescribedGroup{Group: name, State: kind.StateDead}
		if version >= reportsMissing {
			d.Code, d.Message = image.GroupIDNotFound, "Group "+name+" not found."
		}
		return d
	}
	d := event.DescribedGroup{Group: name, State: kind.StateEmpty.String(), ProtocolType: im.ProtocolType, Generation: im.Generation}
	d.Lanes = m.describeSharedRate(im, m.describeLanes(name))
	d.Parked = im.Parked()
	d.Pause = describePause(im)
	for i := range im.Staged {
		d.Staged = append(d.Staged, im.Staged[i].Clone())
	}
	if k := m.reader(im); k != nil {
		k.Describe(&d)
	}
	return d
}
