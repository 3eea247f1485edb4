package groupsim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// thread is a stream thread of the Java client. It sends its topology and process with a join only, and its tasks when they have changed or
// after an error. It goes on heartbeating while it revokes tasks and starts others, and finishes that before it follows a newer assignment.
type thread struct {
	*client
	app *application
	in  *instance

	assigned    tasks.Roles // as last heard
	runs        tasks.Roles
	reconciled  tasks.Roles  // the last assignment that it has carried out, which is what it reports
	reported    *tasks.Roles // nil: the next heartbeat has to report
	starting    *tasks.Roles // the assignment that it is carrying out
	memberships int          // how often it was fenced

	endpointEpoch int32
	endpoints     []event.EndpointPartitions
	lookUp        bool // the last answer said that the topology is not ready
	missingSince  time.Duration
	shutdown      bool
	restoration
	threadRecord
}

func (a *application) startThread(in *instance, n int) {
	a.started++
	c := &client{w: a.world, name: fmt.Sprintf("%s.%d#%d", in.name, n, a.started)}
	t := &thread{client: c, app: a, in: in, endpointEpoch: -1, tenures: map[tasks.ID]int{}}
	c.id, c.next = c.name, t.heartbeat
	if in.static {
		instance := fmt.Sprint(in.name, "-", n)
		former := a.statics[instance]
		if former != nil && !former.stopped {
			return
		}
		c.instance, c.mayCollide, a.statics[instance] = &instance, former != nil && (!former.released || former.mayCollide), c
	}
	a.threads = append(a.threads, t)
	t.sleep(a.upTo(pick(a.world, 5*time.Millisecond, 500*time.Millisecond)))
	t.autoCommit()
}

func (t *thread) request(epoch int32) *event.StreamsHeartbeat {
	return &event.StreamsHeartbeat{
		Version: t.in.version, Group: groupName, MemberID: t.id, InstanceID: t.instance, Epoch: epoch, EndpointEpoch: t.endpointEpoch,
		RebalanceTimeout: -1, Lists: event.NoLists(), Shutdown: t.shutdown, Client: image.Client{ID: t.in.name + "-StreamThread-1-consumer"},
	}
}

func (t *thread) heartbeat() {
	a, h := t.app, t.request(t.epoch)
	joins := t.epoch == event.EpochJoin
	if joins {
		h.Topology, h.Process, h.RebalanceTimeout = a.topology, new(t.in.process), int32(rebalanceTimeout.Milliseconds())
		h.Tags = []image.ClientTag{}
		if a.queries {
			h.Endpoint = &image.Endpoint{Host: t.in.name}
		}
	}
	changed := joins || t.reported == nil || !t.reported.Equal(t.reconciled)
	if changed {
		h.Report(t.reconciled)
		t.reported = new(t.reconciled)
		t.noteReport()
	}
	t.restore()
	t.reportOffsets(h, changed)

	sent, lost := a.now, &event.StreamsHeartbeatResult{Code: image.NotCoordinator}
	answer := listen(t.client, lost, func(r *event.StreamsHeartbeatResult) { t.hear(r, sent) })
	t.requests++
	number := t.requests
	// If the connection breaks meanwhile, the next request may overtake this one.
	a.after(a.upTo(pick(a.world, time.Millisecond, time.Millisecond, 100*time.Millisecond)), func() {
		if t.stopped || a.fault() && a.chance(30) {
			a.count("lost request")
			answer(lost)
			return
		}
		if number < t.requests {
			a.count("request after its successor")
			t.disorderAt = a.now
		}
		a.resolve(h, joins || t.lookUp || a.chance(5))
		h.Req = a.expect(func(r event.Result) {
			t.answered(r.(*event.StreamsHeartbeatResult))
			answer(r)
		})
		t.send(h)
	})
}

// answered is the daemon's part in an answer, which the client may never hear.
func (t *thread) answered(r *event.StreamsHeartbeatResult) {
	if r.Code == image.None {
		t.lookUp = r.NotReady
		t.app.create(r.Missing)
		t.app.checkAnswer(t, r)
	}
}

func (t *thread) hear(r *event.StreamsHeartbeatResult, sent time.Duration) {
	if r.Code != image.None {
		t.refused(r.Code)
		return
	}
	t.app.checkHeard(t, r, sent)
	t.epoch, t.mayCollide, t.failures, t.endpointEpoch, t.offsetInterval = r.Epoch, false, 0, r.EndpointEpoch, r.TaskOffsetInterval
	if r.Endpoints != nil {
		t.endpoints = r.Endpoints
	}
	if r.Tasks != nil {
		t.assigned = *r.Tasks
	}
	if t.obey(r) {
		t.sleep(r.Interval)
		t.reconcile()
	}
}

// obey reports whether the thread survives the statuses of an answer.
func (t *thread) obey(r *event.StreamsHeartbeatResult) bool {
	has := func(code event.StreamsStatusCode) bool {
		return slices.ContainsFunc(r.Statuses, func(s event.StreamsStatus) bool { return s.Code == code })
	}
	if !has(event.MissingSourceTopics) {
		t.missingSince = 0
	} else if t.missingSince == 0 {
		t.missingSince = t.w.now
	}
	if has(event.ShutdownApplication) || has(event.IncorrectlyPartitioned) || t.missingSince > 0 && t.w.now > t.missingSince+2*r.Interval {
		t.w.count("stopped by a status")
		t.close()
		return false
	}
	return true
}

func (t *thread) refused(code image.Code) {
	t.backOff()
	t.reported, t.sent = nil, nil
	if retriable(code) {
		t.failures++
		return
	}
	t.app.checkRefusal(t, code)
	if code != image.UnknownMemberID && code != image.FencedMemberEpoch {
		t.stop()
		return
	}
	t.w.count("rejoin")
	t.memberships++
	t.run(tasks.Roles{})
	t.epoch, t.assigned, t.reconciled, t.starting, t.zombie = event.EpochJoin, tasks.Roles{}, tasks.Roles{}, nil, false
}

// reconcile carries out the newest assignment in two callbacks of the application: one revokes active tasks, the other does the rest.
func (t *thread) reconcile() {
	if t.starting != nil || t.assigned.Equal(t.reconciled) {
		return
	}
	w, to, membership := t.w, t.assigned, t.memberships
	t.starting = &to
	step := func(d time.Duration, do func()) {
		t.later(d, func() {
			if t.memberships == membership {
				do()
			}
		})
	}
	start := func() {
		step(w.upTo(pick(w, 10*time.Millisecond, 10*time.Millisecond, 300*time.Millisecond, 2*time.Second)), func() {
			t.run(to)
			t.reconciled, t.starting = to, nil
			if t.reconcile(); !t.waiting {
				t.sleep(0)
			}
		})
	}
	revoked := t.runs[tasks.Active].Minus(to[tasks.Active])
	if len(revoked) == 0 {
		start()
		return
	}
	w.count("revocation")
	d := w.upTo(pick(w, 10*time.Millisecond, 300*time.Millisecond, 3*time.Second))
	if w.fault() && w.chance(10) {
		w.count("stuck revocation")
		d += rebalanceTimeout
		t.stuckUntil = w.now + d
	}
	t.commit()
	step(d, func() {
		// A suspended task keeps its state directory until the second callback.
		t.run(tasks.Roles{t.runs[tasks.Active].Minus(revoked), t.runs[tasks.Standby].Union(revoked), t.runs[tasks.Warmup]})
		start()
	})
}

// run replaces the tasks that the thread runs.
func (t *thread) run(to tasks.Roles) {
	t.restore()
	before := t.runs
	t.runs, t.fetched = to, t.fetched.Intersect(to.All())
	t.w.log(t.name+" runs", to)
	t.app.checkRun(t, before)
}

func (t *thread) autoCommit() {
	t.commit()
	t.later(t.w.upTo(6*time.Second), t.autoCommit)
}

// commit sends the offsets of some active tasks, maybe in a transaction. The request may be overtaken by much else.
func (t *thread) commit() {
	a := t.app
	request := event.Commit{Version: 9, Group: groupName, MemberID: t.id, InstanceID: t.instance, Generation: t.epoch, Retention: -1}
	claim := commitClaim{thread: t, epoch: t.epoch, at: a.now, factor: a.factor()}
	for subtopology, partitions := range t.runs[tasks.Active].BySubtopology() {
		topic := a.topic(pick(a.world, a.topology.Subtopology(subtopology).Inputs()...))
		offsets := image.OffsetTopic{Name: topic.name, ID: topic.id}
		for _, p := range partitions {
			if p < a.shown(topic.name) && a.chance(70) {
				offsets.Partitions = append(offsets.Partitions, a.newOffset(topic, p))
				claim.add(tasks.ID{Subtopology: subtopology, Partition: p})
			}
		}
		if len(offsets.Partitions) > 0 {
			request.Topics = append(request.Topics, offsets)
		}
	}
	if len(request.Topics) == 0 {
		return
	}
	a.after(a.upTo(pick(a.world, 10*time.Millisecond, 300*time.Millisecond, 5*time.Second)), func() {
		request.Req = a.expect(func(r event.Result) { a.checkCommit(&claim, r.(*event.CommitResult)) })
		if a.chance(70) {
			t.send(&request)
			return
		}
		a.count("transactional commit")
		txn := image.Txn{TransactionalID: t.name, ProducerID: int64(request.Req), EpochGrows: true}
		request.Version, claim.staged = 5, true
		t.send(&event.TxnCommit{Commit: request, Txn: txn})
		a.after(time.Second, func() {
			a.step(event.TxnsEnded{Decisions: []image.Decision{{Txn: txn, Verdict: pick(a.world, image.TxnCommitted, image.TxnAborted)}}})
		})
	})
}

// close leaves as close() does: a static member keeps its place.
func (t *thread) close() {
	if t.instance == nil {
		t.leave(event.EpochLeave)
		return
	}
	t.w.count("static leave")
	t.leave(event.EpochAway)
}

// leave does not wait for the request under way.
func (t *thread) leave(epoch int32) {
	t.stop()
	h := t.request(epoch)
	h.Req = t.w.expect(func(r event.Result) { t.released = r.(*event.StreamsHeartbeatResult).Code == image.None })
	t.send(h)
}

func (t *thread) stop() {
	t.run(tasks.Roles{})
	t.client.stop()
	t.app.threads = slices.DeleteFunc(t.app.threads, func(other *thread) bool { return other == t })
}
