package groupsim

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const (
	acceptableLag = 10_000
	largeStore    = 1_000_000 // records
)

// application is a Kafka Streams application with its side of Kafka.
type application struct {
	*world
	topology  *topology.Topology
	settings  event.StreamsConfig
	queries   bool  // its instances have endpoints
	steady    bool  // its topics and its topology stay, and nothing else stops all its threads
	rate      int64 // records that a thread restores in a second
	instances []*instance
	threads   []*thread // running
	stores    map[tasks.ID]*changelog

	awayUntil time.Duration // Kafka does not answer the leader
	streamsOracle
}

// instance is a process with its state directory, which may outlive it.
type instance struct {
	name    string
	process string
	static  bool
	version int16 // 0: an older client, which reports no offsets
	size    int   // threads
	state   map[tasks.ID]int64
}

// changelog stands for all changelogs of a task.
type changelog struct {
	end     int64
	former  int64 // the end before the last burst of records
	burstAt time.Duration
	// One of several is empty, so the client never learns their end.
	hidesEnd bool
}

// topologies read the topics a to c, repartition through d, and have the changelogs e and f.
func topologies() []*topology.Topology {
	internal := func(name string) []topology.InternalTopic { return []topology.InternalTopic{{Name: name}} }
	join := []topology.Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}}
	return []*topology.Topology{
		{Subtopologies: []topology.Subtopology{{ID: "0", Sources: []string{"a"}}, {ID: "1", Sources: []string{"c"}}}},
		{Subtopologies: []topology.Subtopology{{ID: "0", Sources: []string{"a"}, Changelogs: internal("e")}}},
		{Subtopologies: []topology.Subtopology{
			{ID: "0", Sources: []string{"a", "c"}}, {ID: "1", Sources: []string{"b"}, Changelogs: internal("f")},
		}},
		{Subtopologies: []topology.Subtopology{
			{ID: "0", Sources: []string{"c"}, RepartitionSinks: []string{"d"}},
			{ID: "1", Sources: []string{"a"}, RepartitionSources: internal("d"), Changelogs: internal("e"), Copartitions: join},
			{ID: "2", Sources: []string{"b"}, Changelogs: internal("f")},
		}},
	}
}

func (w *world) setUpStreams() {
	w.config = group.DefaultConfig()
	w.config.Assign, w.config.InitialRebalanceDelay = assignment.KeyRange, 0
	c := &w.config.Streams
	c.SessionTimeout, c.TaskOffsetInterval, c.AcceptableLag = sessionTimeout, 5*time.Second, acceptableLag
	c.AssignmentInterval, c.RebalanceInterval = pick(w, 0, 100*time.Millisecond, time.Second), pick(w, 0, 200*time.Millisecond)
	c.InitialDelay = pick(w, 0, 0, 3*time.Second)
	w.faultRate, w.crowd, w.orderly, w.mix = pick(w, 0, 3, 10, 15), pick(w, 3, 4, 5), w.chance(50), []protocol{eager, cooperative}
	a := &application{
		world: w, topology: pick(w, topologies()...), settings: event.UnsetStreamsConfig(), queries: w.chance(50), steady: w.chance(50),
		rate: pick[int64](w, largeStore/10, largeStore), stores: map[tasks.ID]*changelog{}, streamsOracle: newStreamsOracle(),
	}
	w.app = a
	a.drawSettings()
	w.boot()
	w.createTopics(pick[int32](w, 4, 4, 10))
	for i, name := range []string{"d", "e", "f"} {
		w.topics = append(w.topics, &topic{name: name, id: image.TopicID{0, byte(3 + i)}})
	}
	a.noteTopics()
	if a.steady && w.chance(60) {
		a.runCommand()
	}
}

func (a *application) drawSettings() {
	a.settings.Standbys, a.settings.Warmups = pick(a.world, 0, 0, 1, 2), pick(a.world, 0, 1, 2, 2, 5)
}

func (a *application) kafkaAway() bool { return a.now < a.awayUntil }

// plan resolves the topology against Kafka's topics.
func (a *application) plan() *topology.Plan {
	p, _ := a.topology.Resolve(func(name string) topology.Topic { return topology.Topic{Partitions: a.shown(name)} })
	return p
}

func (a *application) isStateful(id tasks.ID) bool {
	s := a.topology.Subtopology(id.Subtopology)
	return s != nil && len(s.Changelogs) > 0
}

func (a *application) store(id tasks.ID) *changelog {
	if a.stores[id] == nil {
		end := pick[int64](a.world, 0, acceptableLag, largeStore, largeStore, largeStore)
		a.stores[id] = &changelog{end: end, former: end, hidesEnd: a.chance(15)}
	}
	return a.stores[id]
}

func (a *application) listOffset(ask event.Ask) event.ListedOffset {
	if a.kafkaAway() || a.fault() {
		return event.ListedOffset{Ask: ask, Code: image.CoordinatorNotAvailable}
	}
	for _, s := range a.topology.Subtopologies {
		if len(s.Changelogs) > 0 && s.Changelogs[0].Name == ask.Topic {
			return event.ListedOffset{Ask: ask, Offset: a.store(tasks.ID{Subtopology: s.ID, Partition: ask.Partition}).end}
		}
	}
	return event.ListedOffset{Ask: ask, Code: image.UnknownTopicOrPartition}
}

// resolve does what the daemon does before a heartbeat reaches the machine: it adds the configs, and may look up the topics.
func (a *application) resolve(h *event.StreamsHeartbeat, lookUp bool) {
	if a.kafkaAway() {
		return
	}
	h.Config, h.Confirmed = new(a.settings), lookUp
	if lookUp {
		h.Partitions = map[string]int32{}
		for _, name := range a.topology.Topics() {
			h.Partitions[name] = a.topic(name).partitions
			a.syncTopic(a.topic(name))
		}
	}
}

// create creates the internal topics that an answer names, as the gateway does: one by one, and not always with success.
func (a *application) create(missing []topology.InternalTopic) {
	for _, m := range missing {
		a.after(a.upTo(300*time.Millisecond), func() {
			if t := a.topic(m.Name); t.partitions == 0 && !a.fault() {
				a.count("internal topic created")
				a.resize(t, m.Partitions)
			}
		})
	}
}

// resize creates or grows a topic, or deletes it if n is 0.
func (a *application) resize(t *topic, n int32) {
	a.noteTopics()
	switch {
	case t.partitions == 0:
		t.id[0]++
	case n == 0:
		t.former = append(t.former, t.id)
	}
	t.partitions = n
	a.log("kafka", fmt.Sprintf("%s has %d partitions", t.name, n))
	a.changedAt = a.now
	a.noteTopics()
}

// repair does what an operator does for an application that a status has stopped.
func (a *application) repair() {
	for _, name := range a.topology.Sources() {
		if t := a.topic(name); t.partitions == 0 {
			a.count("topic recreated")
			a.resize(t, 1+a.dice.Int32N(4))
		}
	}
	for _, t := range a.topics[3:] {
		if a.plan().Status == topology.IncorrectlyPartitioned && t.partitions > 0 {
			a.resize(t, 0)
		}
	}
}
