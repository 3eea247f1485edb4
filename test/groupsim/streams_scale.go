package groupsim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const (
	clientPrefix = "P" // of the instances' names
	lastFactor   = 4
)

func (a *application) record() *scale.App { return a.leader.Image().App(groupName) }

func (a *application) factor() int32 {
	if app := a.record(); app != nil {
		return app.Factor
	}
	return 1
}

// shown returns the partitions that a topic has for the application.
func (a *application) shown(name string) int32 {
	if c := a.record().Changelog(name); c != nil {
		return c.Partitions * a.factor()
	}
	return a.topic(name).partitions * a.factor()
}

// runCommand takes the next step of streams scale, now and then. Each step begins from the record, as after a crash.
func (a *application) runCommand() {
	a.after(a.upTo(pick(a.world, 20*time.Millisecond, time.Second, 8*time.Second)), a.runCommand)
	if a.plan().Status != topology.Ready {
		return
	}
	next := a.survey()
	if next.Phase = a.nextPhase(next); next.Phase == scale.None {
		return
	}
	for i, c := range next.Changelogs {
		next.Changelogs[i].Ends = make([]int64, c.Partitions*next.Factor)
	}
	stored, err := a.leader.Image().Apps().Successor(next, a.now.Milliseconds())
	if err == nil && (next.Phase.Leased() || next.Phase == scale.Cut) {
		err = a.leader.CheckScale(stored)
	}
	if err != nil {
		a.violate("the phase %s is refused: %v", next.Phase, err)
		return
	}
	a.step(event.Replicate{Req: a.expect(func(event.Result) {}), Records: []image.Record{&image.ScaledApp{Previous: next.Sequence, App: stored}}})
}

// survey returns a copy of the record, or the first one.
func (a *application) survey() *scale.App {
	if app := a.record(); app != nil {
		return app.Clone()
	}
	app := &scale.App{Name: groupName, Factor: 1, Target: 1, ClientIDs: []string{clientPrefix}}
	for _, name := range a.topology.Topics() {
		if t := a.topic(name); slices.Contains(a.topology.Inputs(), name) {
			app.Inputs = append(app.Inputs, scale.Input{Topic: name, ID: t.id, Partitions: t.partitions})
		} else {
			app.Changelogs = append(app.Changelogs, scale.Changelog{Topic: name, ID: t.id, Partitions: t.partitions})
		}
	}
	return app
}

// nextPhase does the work of the present phase. None: the command waits.
func (a *application) nextPhase(app *scale.App) scale.Phase {
	switch status := a.leader.ScaleStatus(groupName); {
	case app.Phase <= scale.Open && (a.faultless || app.Factor == lastFactor || a.chance(80)):
		return scale.None
	case app.Phase <= scale.Open:
		app.Target = 2 * app.Factor
		return pick(a.world, scale.Copying, scale.Copying, scale.Draining)
	case app.Phase.Leased() && !a.faultless && a.chance(8):
		a.count("scaling abandoned")
		return scale.Open
	case app.Phase == scale.Copying, app.Phase == scale.Cut:
		for _, c := range app.Changelogs {
			a.resize(a.topic(c.Topic), c.Partitions*app.Target)
		}
	case app.Phase == scale.Warming && status.ColdTasks > 0 && (a.faultless || a.chance(90)):
		a.count("wait for future tasks")
		return scale.None
	case app.Phase == scale.Draining && status.Undrained != "":
		a.count("wait for a drain")
		for _, txn := range a.leader.Image().Transactions() { // the record of a verdict may have failed
			a.step(event.TxnsEnded{Decisions: []image.Decision{{Txn: txn, Verdict: image.TxnAborted}}})
		}
		return scale.None
	case app.Phase == scale.Shown:
		a.count("scaling done")
		return scale.Open
	}
	return app.Phase + 1
}

// checkPause demands that no task is active from the cutover on.
func (a *application) checkPause() {
	if app := a.record(); app == nil || app.Phase < scale.Cut {
		return
	}
	for _, t := range a.threads {
		if active := t.rightful()[tasks.Active]; len(active) > 0 {
			a.violate("%s runs %s in the phase %s", t.name, active, a.record().Phase)
		}
	}
}
