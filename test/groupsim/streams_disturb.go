package groupsim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// disturb does one thing that users, operators or machines do to an application.
func (a *application) disturb() {
	if a.faultless {
		return
	}
	running := a.running()
	if len(running) == 0 && a.chance(70) {
		a.repair()
	}
	if len(running) == 0 || a.chance(60-60*len(running)/a.crowd) {
		a.startInstance()
		return
	}
	switch t, roll := pick(a.world, a.threads...), a.dice.IntN(100); {
	case roll < 22, roll < 32 && a.orderly:
		a.stopInstance(t.in, "instance closed", (*thread).close)
	case roll < 27:
		a.stopInstance(t.in, "instance crashed", (*thread).stop)
	case roll < 32:
		a.stall(t)
	case roll < 37:
		a.count("thread added")
		t.in.size++
		a.startThread(t.in, t.in.size)
	case roll < 42:
		a.count("thread removed")
		t.leave(event.EpochLeave)
	case roll < 47:
		a.count("new configs")
		a.drawSettings()
	case roll < 57:
		a.writeBurst()
	case roll < 62:
		a.count("Kafka away")
		a.awayUntil = a.now + a.upTo(15*time.Second)
		if a.chance(50) {
			a.elect()
		}
	case roll < 80:
		a.elect()
	case a.steady:
	case roll < 82:
		a.count("shutdown request")
		t.shutdown, a.shutdownAsked = true, true
	case roll < 84:
		a.count("new topology")
		a.closeAll()
		a.topology, a.changedAt = pick(a.world, topologies()...), a.now
		a.noteTopics()
	case roll < 88:
		a.visitByClassicClient()
	default:
		a.changeTopic()
	}
}

func (a *application) threadsOf(in *instance) []*thread {
	return slices.DeleteFunc(slices.Clone(a.threads), func(t *thread) bool { return t.in != in })
}

func (a *application) running() []*instance {
	return slices.DeleteFunc(slices.Clone(a.instances), func(in *instance) bool { return len(a.threadsOf(in)) == 0 })
}

// startInstance starts a new instance, or one that has stopped.
func (a *application) startInstance() {
	if len(a.instances) > 0 && a.chance(50) {
		if in := pick(a.world, a.instances...); len(a.threadsOf(in)) == 0 {
			a.restart(in)
			return
		}
	}
	a.count("instance started")
	name := fmt.Sprint(clientPrefix, len(a.instances)+1)
	in := &instance{name: name, process: name, static: a.chance(35), version: 1, size: pick(a.world, 1, 1, 2, 3), state: map[tasks.ID]int64{}}
	if a.chance(10) {
		in.version = 0
	}
	a.instances = append(a.instances, in)
	a.startThreads(in)
}

// restart keeps the instance ids. The process id is stored in the state directory, and is lost with it.
func (a *application) restart(in *instance) {
	if a.chance(30) {
		a.count("restart without state")
		in.process, in.state = in.process+"'", map[tasks.ID]int64{}
	} else {
		a.count("restart with state")
	}
	in.size = min(in.size, 3)
	a.startThreads(in)
}

func (a *application) startThreads(in *instance) {
	for n := range in.size {
		a.startThread(in, n+1)
	}
}

func (a *application) stopInstance(in *instance, how string, stop func(*thread)) {
	a.count(how)
	for _, t := range a.threadsOf(in) {
		stop(t)
	}
	if a.chance(50) {
		a.after(a.upTo(2*time.Second), func() {
			if len(a.threadsOf(in)) == 0 && !a.faultless {
				a.restart(in)
			}
		})
	}
}

func (a *application) closeAll() {
	for len(a.threads) > 0 {
		a.threads[0].leave(event.EpochLeave)
	}
}

// stall pauses all threads of a process.
func (a *application) stall(one *thread) {
	a.count("stall")
	until := a.now + a.upTo(2*sessionTimeout)
	for _, t := range a.threadsOf(one.in) {
		a.log(t.name, fmt.Sprint("stalls until ", until))
		t.stalledUntil = max(t.stalledUntil, until)
	}
}

func (a *application) changeTopic() {
	switch t, roll := a.topic(pick(a.world, a.topology.Topics()...)), a.dice.IntN(100); {
	case t.partitions == 0:
		a.repair()
	case roll < 20:
		a.count("topic deleted")
		a.resize(t, 0)
	case roll < 40:
		a.count("topic recreated")
		n := pick(a.world, t.partitions, 1+a.dice.Int32N(4))
		if a.resize(t, 0); a.chance(50) && !a.kafkaAway() {
			a.syncTopic(t)
		}
		a.resize(t, n)
	default:
		a.grow(a.topic(pick(a.world, a.topology.Sources()...)))
	}
	if a.chance(50) { // its joins meet the records of the change
		a.startInstance()
	}
}

// grow adds a partition to a source topic. A careful operator adds it to the internal topics too, at once.
func (a *application) grow(source *topic) {
	if source.partitions == 0 {
		return
	}
	a.count("topic grown")
	a.resize(source, source.partitions+1)
	careful := a.chance(80)
	for _, s := range a.topology.Subtopologies {
		for _, internal := range slices.Concat(s.RepartitionSources, s.Changelogs) {
			if t := a.topic(internal.Name); careful && s.Sources[0] == source.name && t.partitions > 0 && t.partitions < source.partitions {
				a.resize(t, source.partitions)
			}
		}
	}
}

// writeBurst lets the running tasks write so much that all other copies of their state fall behind.
func (a *application) writeBurst() {
	for _, id := range tasks.NewSet(slices.Collect(maps.Keys(a.stores))...) {
		c := a.stores[id]
		i := slices.IndexFunc(a.threads, func(t *thread) bool { return t.runs[tasks.Active].Has(id) && !t.zombie && t.in.state[id] == c.end })
		if i >= 0 && c.end > 0 && a.now > c.burstAt+reportAge {
			c.former, c.end, c.burstAt = c.end, c.end+largeStore/2, a.now
			a.threads[i].in.state[id] = c.end
		}
	}
}

// visitByClassicClient runs an instance with group.protocol=classic for a while, beside the application or in its place.
func (a *application) visitByClassicClient() {
	a.count("classic client")
	if a.chance(60) {
		a.closeAll()
	}
	a.startClient("")
	c := a.clients[len(a.clients)-1]
	a.classicUntil = a.now + 3*time.Second + rebalanceTimeout + sessionTimeout
	a.after(a.upTo(3*time.Second), func() {
		if !c.stopped {
			c.leave()
		}
	})
}
