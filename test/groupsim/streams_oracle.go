package groupsim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// streamsOracle is what the oracle remembers of an application.
type streamsOracle struct {
	starts        int
	lastStart     map[tasks.ID]start
	trueAt        map[topology.Status]time.Duration // when Kafka's topics last gave this status
	changedAt     time.Duration                     // of the topics or the topology
	replacedAt    time.Duration                     // when the image last had another topology
	classicUntil  time.Duration                     // until then the group may have a classic member
	foreign       bool                              // it still has
	shutdownAsked bool
	faultless     bool                  // the finale has begun
	targets       []image.StreamsMember // of the image, as of the last record
	warmly        bool                  // warm-ups were allowed as of that record
	lists         map[int32]string      // of endpoints, by epoch
}

// start is the moment at which a thread began to run an active task.
type start struct {
	thread *thread
	number int
}

// threadRecord is what the oracle remembers of a thread.
type threadRecord struct {
	tenures    map[tasks.ID]int // the number of the start of each active task
	stuckUntil time.Duration
	zombie     bool // the leader has removed it, and it does not know yet
	expiredAt  time.Duration
	// overtaken has tasks that it had yet to start while it sent a report without them. To the coordinator that looks like their revocation.
	overtaken   tasks.Roles
	overtakenAt time.Duration
	requests    int
	disorderAt  time.Duration // when a request arrived after its successor was sent
	changes     int           // of the tasks that it runs
}

func newStreamsOracle() streamsOracle {
	return streamsOracle{lastStart: map[tasks.ID]start{}, trueAt: map[topology.Status]time.Duration{}, lists: map[int32]string{}}
}

func (a *application) noteTopics() { a.trueAt[a.plan().Status] = a.now }

// noteReport is called when the thread reports its tasks.
func (t *thread) noteReport() {
	if t.starting != nil {
		if late := t.starting.Union(t.assigned).Minus(t.reconciled); late.Len() > 0 {
			t.w.count("start overtaken by a report")
			t.overtaken, t.overtakenAt = t.overtaken.Union(late), t.w.now
		}
	}
}

// rightful returns the tasks that the thread runs and that the coordinator must count as its own.
func (t *thread) rightful() tasks.Roles {
	if t.zombie {
		return tasks.Roles{}
	}
	r := t.runs.Minus(t.overtaken)
	r[tasks.Standby] = r[tasks.Standby].Minus(t.overtaken[tasks.Active]) // suspended
	return r
}

// checkRun demands that no task is active twice, or twice in one process.
func (a *application) checkRun(t *thread, before tasks.Roles) {
	t.changes++
	mine := t.rightful()
	for _, other := range a.threads {
		if other == t {
			continue
		}
		theirs := other.rightful()
		if both := mine[tasks.Active].Intersect(theirs[tasks.Active]); len(both) > 0 {
			a.violate("%s and %s both run %s as active", t.name, other.name, both)
		}
		if both := mine.All().Intersect(theirs.All()); len(both) > 0 && other.in == t.in {
			a.violate("%s and %s, of one process, both run %s", t.name, other.name, both)
		}
	}
	a.checkOneProtocol()
	a.checkPause()
	for _, id := range before[tasks.Active].Minus(t.runs[tasks.Active]) {
		delete(t.tenures, id)
	}
	for _, id := range t.runs[tasks.Active].Minus(before[tasks.Active]) {
		a.starts++
		if t.tenures[id] = a.starts; mine[tasks.Active].Has(id) {
			a.lastStart[id] = start{t, a.starts}
		}
		if before.All().Has(id) {
			a.count("role changed in place")
		}
	}
}

// checkOneProtocol demands that a classic client and a thread never work at the same time.
func (a *application) checkOneProtocol() {
	for _, c := range a.clients {
		for _, t := range a.threads {
			if len(c.held) > 0 && !c.excused && len(t.rightful()[tasks.Active]) > 0 {
				a.violate("%s consumes %v while %s runs %s", c.name, c.held, t.name, t.runs)
			}
		}
	}
}

// checkExpiry demands that only a thread that has overrun a timeout is removed.
func (a *application) checkExpiry(n event.Notice) {
	i := slices.IndexFunc(a.threads, func(t *thread) bool { return t.id == n.Member })
	if i < 0 {
		return
	}
	t := a.threads[i]
	if late := max(t.stalledUntil, t.stuckUntil); late == 0 || a.now > late+10*time.Second {
		a.violate("%s has kept all rules, and is removed: %s", t.name, n.Reason)
	}
	a.count("zombie")
	t.zombie, t.expiredAt = true, a.now
}

// checkRefusal judges a code that ends a thread or its membership.
func (a *application) checkRefusal(t *thread, code image.Code) {
	im, joins := a.leader.Image().Group(groupName), t.epoch == event.EpochJoin
	switch {
	case t.zombie && code == image.UnknownMemberID:
	case code == image.GroupIDNotFound && (joins && a.now < max(a.classicUntil, t.stalledUntil+time.Second) || t.zombie && a.classicUntil > 0):
	case code == image.UnreleasedInstanceID && t.mayCollide:
	case code == image.InvalidRequest && joins && a.otherTopology(im, t):
	case code == image.FencedMemberEpoch && t.failures > 0 && t.overtaken.Len() > 0:
	case code == image.FencedMemberEpoch && t.disorderAt > 0 && a.now < max(t.disorderAt, t.stalledUntil)+5*time.Second:
		// That request has raised the epoch, and the client does not know that it has to report. Kafka fences it too.
	default:
		a.violate("%s has kept all rules, and is answered %s", t.name, code)
	}
}

// otherTopology reports whether members with the former topology may have been left when the thread was refused.
func (a *application) otherTopology(im *image.Group, t *thread) bool {
	return im.IsStreams() && !im.Streams.Topology.Equal(a.topology) || a.now < max(a.replacedAt, t.stalledUntil)+time.Second
}

// checkAnswer judges an answer as the leader gives it.
func (a *application) checkAnswer(t *thread, r *event.StreamsHeartbeatResult) {
	if r.Tasks != nil && t.failures > 0 && r.Epoch > 0 && !r.Tasks.Equal(t.assigned) {
		a.count("lost assignment")
	}
	if r.Endpoints == nil {
		return
	}
	a.count("list of endpoints")
	list := fmt.Sprint(r.Endpoints)
	if known, ok := a.lists[r.EndpointEpoch]; ok && known != list {
		a.violate("the endpoint epoch %d stands for %s and for %s", r.EndpointEpoch, known, list)
	}
	a.lists[r.EndpointEpoch] = list
	if a.steady && a.queries {
		a.checkRoutes(r.Endpoints)
	}
}

// checkHeard judges an answer to a request that was sent at the given time.
func (a *application) checkHeard(t *thread, r *event.StreamsHeartbeatResult, sent time.Duration) {
	if r.Epoch < max(t.epoch, 1) {
		a.violate("the epoch of %s falls from %d to %d", t.name, t.epoch, r.Epoch)
	}
	if t.zombie && sent > t.expiredAt+5*time.Second { // the record of its removal has failed
		t.zombie = false
	}
	if sent > t.overtakenAt && t.starting == nil && t.reported != nil && t.reported.Equal(t.runs) && (r.Tasks == nil || r.Tasks.Equal(t.runs)) &&
		t.assigned.Equal(t.runs) {
		t.overtaken = tasks.Roles{}
	}
	assigned := t.assigned
	if r.Tasks != nil {
		assigned = *r.Tasks
	}
	for _, s := range r.Statuses {
		at, ever := a.trueAt[topology.Status(s.Code)]
		switch fatal := s.Code == event.MissingSourceTopics || s.Code == event.IncorrectlyPartitioned; {
		case fatal && a.plan().Status != topology.Status(s.Code) && (!ever || at < sent):
			a.violate("%s gets a status that Kafka's topics do not give: %s", t.name, s.Detail)
		case s.Code == event.MissingSourceTopics && r.Interval < 5*time.Second:
			a.violate("%s is given %v to wait for a source topic", t.name, 2*r.Interval)
		case s.Code == event.AssignmentDelayed && assigned.Minus(t.overtaken).Len() > 0:
			a.violate("%s is paused although it has tasks", t.name)
		case s.Code == event.ShutdownApplication && !a.shutdownAsked:
			a.violate("%s is shut down without a request", t.name)
		}
	}
}

// commitClaim is a commit as the oracle sees it: the tenures in which its offsets were reached.
type commitClaim struct {
	thread   *thread
	epoch    int32
	factor   int32
	at       time.Duration
	tasks    []tasks.ID
	tenures  []int
	doubtful bool // see threadRecord.overtaken
	staged   bool // it is part of a transaction
}

func (c *commitClaim) add(id tasks.ID) {
	c.tasks, c.tenures = append(c.tasks, id), append(c.tenures, c.thread.tenures[id])
	c.doubtful = c.doubtful || c.thread.overtaken[tasks.Active].Has(id)
}

// checkCommit demands that no commit passes for a task that another thread has started since, and that an owner's commit does.
func (a *application) checkCommit(c *commitClaim, r *event.CommitResult) {
	t, code := c.thread, r.Code
	if code == image.None && len(r.Partitions) > 0 && !slices.Contains(r.Partitions, image.None) {
		code = r.Partitions[0]
	}
	if code == image.None && c.factor != a.factor() {
		a.violate("a commit of %s from before the switch to the factor %d passes", t.name, a.factor())
	}
	if c.doubtful && c.staged {
		a.checkDoubtfulStage(c, code)
	}
	if retriable(code) || c.doubtful {
		return
	}
	owner := !t.zombie
	for i, id := range c.tasks {
		owner = owner && t.tenures[id] == c.tenures[i]
		if last := a.lastStart[id]; last.number > c.tenures[i] && last.thread != t {
			if code == image.None {
				a.violate("a commit of %s in epoch %d passes for %s, which %s has started since", t.name, c.epoch, id, last.thread.name)
			}
			a.count("former owner's commit refused")
			return
		}
	}
	switch {
	case !owner:
	case code == image.None:
		if a.count("owner's commit"); c.epoch < t.epoch {
			a.count("owner's commit in an older epoch")
		}
	case code == image.UnknownTopicID && a.changedAt+5*time.Second > c.at:
	default:
		a.violate("a commit of %s in epoch %d, which runs %v, is refused with %s", t.name, c.epoch, c.tasks, code)
	}
}

// checkDoubtfulStage demands that no transaction commits offsets of a task that is another thread's: both would write its results.
func (a *application) checkDoubtfulStage(c *commitClaim, code image.Code) {
	for _, other := range a.threads {
		if other == c.thread || !slices.ContainsFunc(c.tasks, other.rightful()[tasks.Active].Has) {
			continue
		}
		if code == image.None {
			a.violate("a transaction of %s in epoch %d passes for %v, while %s runs %s", c.thread.name, c.epoch, c.tasks, other.name, other.runs)
		}
		a.count("transaction for an overtaken start refused")
	}
}

// checkRoutes demands that a list of endpoints has every partition once, or none at all: the client counts a topic's partitions from it.
func (a *application) checkRoutes(list []event.EndpointPartitions) {
	listed := map[string][]int32{}
	for _, e := range list {
		for _, t := range e.Active {
			listed[t.Topic] = append(listed[t.Topic], t.Partitions...)
		}
	}
	for _, name := range a.topology.Inputs() {
		partitions := slices.Sorted(slices.Values(listed[name]))
		if n := int(a.shown(name)); len(listed) > 0 && (len(partitions) != n || len(slices.Compact(partitions)) != n) {
			a.violate("a list of endpoints has the partitions %v of %s, which has %d", listed[name], name, n)
		}
	}
}
