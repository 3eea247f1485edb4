package sim

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// LaneSetting is the part of a [Setting] that only episodes of lanes have.
type LaneSetting struct {
	On         bool // the episode is one of lanes
	BySetting  bool // group.lanes.groups names the groups
	Neighbours int  // the last seats are for members of a second group on the same topics
	Eager      int  // of a thousand classic consumers
	KIP848     int  // of a thousand consumers
	Clients    int  // distinct client ids; 0: each process has its own
	Traits     Trait
	Caches     bool          // consumers read Metadata only when it is five seconds old
	Latest     bool          // auto.offset.reset
	Lag        time.Duration // mean time after which a daemon has applied a table
	ParkAfter  time.Duration // 0: no probes
	MaxRate    int32         // that most switches set; 0: none does
	Retries    bool          // the group has a policy for bad records

	// Habits that all consumers share. Beside others, they would lose or repeat records on Kafka, too.
	StaleEpochs   bool // they commit leader epoch 0, as sarama does in transactions, and validate no offset
	LastProcessed bool // they commit the offset of their last record, and resume after the committed one

	AsksAfterJoin  bool // classic consumers read Metadata when their join is answered, as librdkafka does, and the daemons know that
	KeepsPositions bool // eager consumers go on at their position in a number that they get back, as kafka-python does
	Seeking        Seeking
	Sink           Sink
	Force          bool // the operator enables lanes with --force

	Work bool // bursts are backlogs, keys are even, and every third seat is slow

	NoFetches    int  // of a thousand consumers, those that never fetch a lane, as behind source NAT
	NeverCommits bool // no consumer commits anything, as in a live feed
	NoCommits    bool // no consumer commits a lane, as in a sink that elects by partition
}

// neighbourName is the second group. It shares the tables with the first. The two are alike, so the oracle judges the first only.
const neighbourName = "h"

// laneWorld is the part of the world that only episodes of lanes have.
type laneWorld struct {
	w         *world
	dice      dice
	daemons   [3]daemon
	tables    *lane.Tables                  // as of the newest record
	changes   uint64                        // the image's count of changes of tables, likewise
	producers map[lane.Client]time.Duration // since when each produces to all topics
	modes     map[string]lane.Mode          // that the operator wants, by group
	switching int                           // SetLanes requests without a final response
	cured     bool                          // NoFetches and NoCommits have ended
	mended    bool                          // bad records pass
	outageTo  time.Duration                 // until then no record does
	drainedAt time.Duration                 // in the world of work: from then on no member has a backlog
	fetchers  []*numbered                   // in episodes with probes: all that have fetched, the latest last
	slow      *key
	wasByWork bool
	byWork    bool // shares may follow the work instead of the slots

	electedAt  time.Duration
	rateFreeAt time.Duration // until then the last response has used up the rate

	deliveries
	forced   bool               // the operator gives --force
	reformed bool               // no consumer seeks forward any more
	store    map[storeKey]int64 // of sinks

	faultsEnd time.Duration // until then a fault may have effects
	cutEnd    time.Duration // until then a daemon that was unreachable may have effects
	goneTo    time.Duration // until then a daemon is down or cut off
	marksLost bool          // a daemon has crashed, was cut off, or was down in an election
	deniedTo  time.Duration // until then the daemon's user may not read
	classicAt time.Duration // when the group was last seen as no range group
	movedAt   time.Duration // of the last rebalance
	moved     string        // what that was
}

func newLaneWorld(w *world) *laneWorld {
	l := &laneWorld{w: w, dice: newDice(w.ep.Seed, 4), producers: make(map[lane.Client]time.Duration), modes: make(map[string]lane.Mode)}
	l.planForce()
	l.store = make(map[storeKey]int64)
	l.judged = !w.ep.has(OpStartRange, OpDiverge, OpSetOffset, OpImport, OpReplay)
	for i := range l.daemons {
		l.daemons[i] = daemon{l: l, served: make(map[*partition][]keyrange.Position), ledger: mark.NewLedger(l.now())}
	}
	if w.ep.Setting.Lanes.Work {
		w.after(time.Second, l.watchWork)
	}
	return l
}

// fault notes that something goes wrong for a while. Members may need a session and a rebalance to notice.
func (l *laneWorld) fault(d time.Duration) {
	if l != nil {
		s := &l.w.ep.Setting
		l.faultsEnd = max(l.faultsEnd, l.w.now+d+2*s.Session+s.Rebalance)
	}
}

// do carries out the operations that only episodes of lanes have.
func (l *laneWorld) do(op Op) {
	w := l.w
	switch op.Kind { //nolint:exhaustive // the others are for other parts of the world
	case OpStartConsumer:
		l.startConsumer(op.Who, uint64(op.Arg))
	case OpSwitch:
		name := groupName
		if op.Arg2%3 == 1 && w.ep.Setting.Lanes.Neighbours > 0 {
			name = neighbourName
		}
		l.modes[name] = lane.Mode(op.Arg)
		l.switchGroup(name)
	case OpOrder:
		l.changeOrder(op)
	case OpProduce:
		client := l.client(int(op.Arg))
		if _, produces := l.producers[client]; !produces {
			l.producers[client] = w.now
		}
	case OpCutDaemon:
		d := &l.daemons[op.Who%len(l.daemons)]
		d.cutTo = max(d.cutTo, w.now+time.Duration(op.Arg)*time.Millisecond)
		l.cutEnd = max(l.cutEnd, d.cutTo+w.ep.Setting.Session)
		l.goneTo, l.marksLost = max(l.goneTo, d.cutTo), true
		w.stats.add(DaemonCut)
	case OpKillDaemon, OpStopDaemon:
		l.endDaemon(op)
	case OpRenew:
		l.renew(time.Duration(op.Arg) * time.Millisecond)
	case OpDeny:
		l.deniedTo = max(l.deniedTo, w.now+time.Duration(op.Arg)*time.Millisecond)
	case OpPoison:
		l.poison(op)
	case OpOutage:
		l.outageTo = max(l.outageTo, w.now+time.Duration(op.Arg)*time.Second)
	case OpSlowKey:
		if t := w.kafka.topics[0]; t != nil {
			p := t.parts[int(op.Arg2)%len(t.parts)]
			l.slow = p.keys[1+int(op.Arg)%(len(p.keys)/2-1)] // none of the hot keys, which would never catch up
		}
	case OpElect, OpDiverge, OpGrowFar:
		if t := w.kafka.topics[op.Who%len(w.kafka.topics)]; t != nil {
			l.changeLog(t, op)
		}
	}
}

func (l *laneWorld) changeLog(t *topic, op Op) {
	w, p := l.w, t.parts[int(op.Arg2)%len(t.parts)]
	switch {
	case op.Kind == OpGrowFar:
		if table := l.tables.ByID(t.id); table != nil && table.First <= lane.FirstFor(1) {
			for len(t.parts) <= int(table.First)+int(op.Arg) {
				w.kafka.grow(t)
			}
			l.checkMeanings()
		}
	case op.Kind == OpElect || p.end() == p.start:
		p.epochs = append(p.epochs, epochStart{epoch: p.epoch() + 1, from: p.end()})
		w.stats.add(BrokerElection)
	default:
		l.diverge(p, max(p.end()-op.Arg, p.start))
		w.append(p, l.dice.below(3*int(op.Arg)))
	}
}

// client returns one of the identities that processes share.
func (l *laneWorld) client(n int) lane.Client {
	if clients := l.w.ep.Setting.Lanes.Clients; clients > 0 {
		n %= clients
	}
	return lane.Client{ID: fmt.Sprintf("c%d", n), Host: "/127.0.0.1"}
}

// switchGroup sets the mode that the operator wants, and tries again until that has worked.
func (l *laneWorld) switchGroup(name string) {
	l.switching++
	admin, mode := newProcess(l.w, 0), l.modes[name]
	options := &lane.Options{Merge: mode == lane.On} // these groups merge anyway; it takes both formats of the switch through the faults
	options.ParkAfter = l.w.ep.Setting.Lanes.ParkAfter
	options.Retries = l.policy()
	options.Force = l.forced
	options.MaxRate = l.drawRate()
	force := l.w.ep.Setting.Retention == 0 || l.dice.chance(500) // in the world of operators, half of the switches wait for the slowest lane
	request := func(id event.ReqID) event.Event {
		return event.SetLanes{Req: id, Group: name, Mode: mode, Options: options, EndParks: force, Keep: orderFields}
	}
	admin.conn.send("switch", request, time.Second, func(res event.Result) {
		r, ok := res.(event.SetLanesResult)
		if ok && r.Code == image.InvalidConfig && force { // without force, parks are a reason
			l.w.fail("refused switch: %s", r.Message)
		}
		admin.after(admin.again(), func() {
			l.switching--
			stored := l.w.cluster.observer.Image().LaneSwitch(name) // an earlier request may have overtaken this one
			if !ok || r.Code != image.None || stored.Mode != l.modes[name] || name == groupName && stored.Force != l.forced {
				l.switchGroup(name)
			}
		})
	})
}

// mode returns the mode of the judged group as of the newest record.
func (l *laneWorld) mode() lane.Mode {
	switch mode := l.w.cluster.observer.Image().LaneMode(groupName); {
	case mode != lane.Default:
		return mode
	case l.w.ep.Setting.Lanes.BySetting:
		return lane.On
	}
	return lane.Off
}

// publish lets the daemons apply the tables of the newest record, each in its own time.
func (l *laneWorld) publish() {
	w, state := l.w, l.w.cluster.observer.Image()
	if state.LaneChanges() == l.changes {
		return
	}
	before, tables := l.tables, lane.NewTables(state.LaneTables())
	l.tables, l.changes = tables, state.LaneChanges()
	for _, table := range state.LaneTables() {
		l.checkTable(before.ByID(table.ID), table)
	}
	l.checkMeanings()
	for i := range l.daemons {
		d := &l.daemons[i]
		d.applies = max(d.applies, max(w.now, d.cutTo)+l.dice.around(w.ep.Setting.Lanes.Lag))
		w.at(d.applies, func() {
			d.tables = tables
			w.wakeAll()
		})
	}
}

// meaning is the records that a partition number stands for. A blank has no partition.
type meaning struct {
	part  *partition
	slots keyrange.Range
	order order.Rule // of a lane
}

func (m meaning) isLane() bool { return m.part != nil && m.slots != keyrange.Whole() }

func (m meaning) overlaps(o meaning) bool {
	return m.part != nil && m.part == o.part && !m.slots.Overlap(o.slots).Empty()
}

func (m meaning) String() string {
	if m.part == nil {
		return "a blank"
	}
	return fmt.Sprintf("%s%s", m.part, m.slots)
}

// resolve returns what a number of a topic means by some tables.
func resolve(tables *lane.Tables, t *topic, number int32) meaning {
	table := tables.ByID(t.id)
	if number < table.Real(int32(len(t.parts))) {
		return meaning{part: t.parts[number], slots: keyrange.Whole()}
	}
	if l, ok := table.Lane(number); ok {
		return meaning{part: t.parts[l.Partition], slots: l.Range, order: table.OrderOf(number)}
	}
	return meaning{}
}

// split tells whether the judged group has lanes of the partition.
func (p *partition) split() bool { return p.view.image != nil && p.view.image.Lanes != nil }
