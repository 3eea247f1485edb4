package sim

import "github.com/coordinatord/coordinatord/internal/group/event"

// retargets follows to whom a range is to go while it drains: the target is chosen again whenever the group changes, and
// nobody but an operator is told.
func (o *oracle) retargets() {
	m := o.w.cluster.leading()
	if m == nil || !o.active {
		return
	}
	for _, reply := range m.Step(o.w.time(), event.Describe{Req: 1 << 60, Version: 6, Groups: []string{groupName}}).Replies {
		r, ok := reply.Result.(event.DescribeResult)
		if !ok || r.Groups[0].Shared == nil {
			continue
		}
		for i := range r.Groups[0].Shared.Partitions {
			o.retarget(&r.Groups[0].Shared.Partitions[i])
		}
	}
}

func (o *oracle) retarget(d *event.DescribedPartition) {
	p := o.w.kafka.partition(d.Topic, d.Partition)
	if p == nil || p.topic.id != d.ID {
		return
	}
	for _, r := range d.Ranges {
		counted := false
		for _, k := range p.keys {
			v := &k.view
			if !r.Range.Has(k.slot) || !v.draining || r.Target == "" || r.Target == v.target {
				continue
			}
			if v.target != "" {
				v.retargets++
			}
			if v.target = r.Target; v.retargets >= 2 && !counted {
				counted = true
				o.w.stats.add(DoubleRetarget)
			}
		}
	}
}
