package sim

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// doAdmin does what an operator's tools do. Offsets can be reset only while nobody is in the group.
func (w *world) doAdmin(op Op) {
	admin := w.newOperator()
	if w.oracle.image != nil && len(w.oracle.image.Meta.Members) == 0 {
		op.Arg = 2 // the only time at which that is taken
	}
	switch op.Arg % 3 {
	case 0:
		admin.conn.send("describe", func(id event.ReqID) event.Event {
			return event.Describe{Req: id, Version: 6, Groups: []string{groupName}}
		}, time.Second, func(event.Result) {})
	case 1:
		f := event.Fetch{Groups: []event.FetchGroup{{Group: groupName, MemberEpoch: -1, All: true, Progress: true}}}
		admin.conn.send("fetch", func(id event.ReqID) event.Event { f.Req = id; return f }, time.Second, func(event.Result) {})
	case 2:
		w.resetOffsets(admin, op)
	}
}

// resetOffsets takes the group back by some records, as kafka-consumer-groups --reset-offsets does.
func (w *world) resetOffsets(admin *process, op Op) {
	t := w.kafka.topics[op.Who%len(w.kafka.topics)]
	if t == nil {
		return
	}
	p := t.parts[int(op.Arg2)%len(t.parts)]
	was, ok := w.oracle.offset(p)
	if !ok {
		return
	}
	to := min(was-3, p.firstOpen()) // it skips nothing, whatever has become of the log
	w.setOffset(admin, p, max(to, p.start), AdminReset)
}
