package group

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// describe answers DescribeGroups (key 15). A group that is named again and again is described again and again, as in Kafka,
// but not without end: a few bytes of a request must not become a large group each.
func (m *Machine) describe(d *event.Describe) {
	r := event.DescribeResult{Groups: make([]event.DescribedGroup, len(d.Groups))}
	again := repeats{room: repeatedItems}
	for i, name := range d.Groups {
		twice := again.named(name)
		if twice && again.room < 0 {
			r.Groups[i] = event.DescribedGroup{Group: name, Code: image.UnknownServerError, State: kind.StateDead}
			continue
		}
		r.Groups[i] = m.described(name, d.Version)
		if twice {
			again.room -= len(r.Groups[i].Members)
		}
	}
	m.reign.Reply(d.Req, r)
}

// repeatedItems is how many members or offsets an answer may hold because groups are named more than once.
const repeatedItems = 1 << 16

// repeats notices what a request names more than once.
type repeats struct {
	seen map[string]struct{}
	room int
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
		if version >= 6 { // KIP-1043
			d.Code, d.Message = image.GroupIDNotFound, "Group "+name+" not found."
		}
		return d
	}
	d := event.DescribedGroup{Group: name, State: kind.StateEmpty.String(), ProtocolType: im.ProtocolType, Generation: im.Generation}
	for i := range im.Staged {
		d.Staged = append(d.Staged, im.Staged[i].Clone())
	}
	if k := m.reader(im); k != nil {
		k.Describe(&d)
	}
	return d
}
