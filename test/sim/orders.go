package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The operator changes the judged group's rule of order. A key of the model stands for whatever the rule keeps in order, and gets another
// slot with each rule. So progress that stayed with its slot would pass records that nobody has processed.

const ordersWorld = "orders"

const orderFields = lane.FieldOrderBy | lane.FieldKeyless

// orders has the choices of OpOrder. Workers accept only the first two.
var orders = []lane.Options{{OrderBy: "key"}, {KeylessSpread: true}, {OrderBy: "header:h"}, {OrderBy: "header:h", KeylessSpread: true}, {OrderBy: "none"}}

// changeOrder sends one request, which may be refused or lost.
func (l *laneWorld) changeOrder(op Op) {
	choices := orders
	if l.hasWorkers() {
		choices = orders[:2]
	}
	options := choices[int(op.Arg)%len(choices)]
	request := func(id event.ReqID) event.Event {
		return event.SetLanes{Req: id, Group: groupName, Options: &options, Keep: (lane.FieldMode | lane.OptionFields) &^ orderFields}
	}
	newProcess(l.w, 0).conn.send("order", request, time.Second, func(event.Result) {})
}

// reordersUnlevelled reports whether the order is to change, and the consumers' lanes never look level.
func (l *laneWorld) reordersUnlevelled() bool {
	return l.w.ep.Setting.Lanes.LastProcessed && l.w.cluster.observer.Image().LaneSwitch(groupName).Order() != l.w.kafka.order
}

// slotOf returns the slot of a key with a name, or else of the record without a key at an offset.
func (k *kafka) slotOf(name string, offset int64) uint32 {
	switch {
	case name == "":
		return k.order.Slot(nil, offset)
	case k.order.By != order.Key:
		name += k.order.OrderBy()
	}
	return order.Default.Slot([]byte(name), 0)
}

// followOrder gives all keys the slots of the group's rule, before a record is judged. The group may be nil.
func (k *kafka) followOrder(im *image.GroupImage) {
	if im == nil || im.Order == k.order {
		return
	}
	if im.Order.By != k.order.By {
		k.w.stats.add(OrderChanged)
	}
	k.order = im.Order
	for _, t := range slices.Concat(k.topics, k.retired) {
		for i := 0; t != nil && i < len(t.parts); i++ {
			p := t.parts[i]
			for _, key := range p.keys {
				key.slot = k.slotOf(key.name, 0)
			}
			slices.SortFunc(p.keys, func(a, b *key) int { return int(int64(a.slot) - int64(b.slot)) })
			for offset, r := range p.records {
				if r.null {
					r.key.slot = k.slotOf("", int64(offset))
				}
			}
		}
	}
}

// searchKeyless finds the next record without a key.
func (p *partition) searchKeyless(r *event.RangeBacklog) {
	for r.Next.Offset = r.From; r.Next.Offset < p.end() && !r.Pending; r.Next.Offset++ {
		r.Pending = p.records[r.Next.Offset].null
	}
	if r.Pending {
		r.Next.Offset--
	}
}

// excuseReorder lets the records repeat that follow one without a key, when workers take over lanes that no consumer has levelled.
func (j *judgement) excuseReorder(p *partition, r *image.LaneOrder) {
	for _, k := range r.Keyed {
		if k.ID == p.topic.id && k.Partition == p.number && j.w.lanes.hasWorkers() && k.To < p.end() && p.records[k.To].null {
			meaning{part: p, slots: keyrange.Whole()}.forget(k.To)
		}
	}
}
