// Package pods runs the drivers of ../drivers as the pods of a deployment: it installs, starts, watches, stops and kills them.
//
// A row that replaces a pod under load looks like this:
//
//	var timeline testbed.Timeline
//	driver := pods.Driver(t, pods.Franz, "eager")
//	watch := pods.Watch{Timeline: &timeline, Line: func(p *pods.Pod, line member.Line) { /* evidence for the oracle */ }}
//	set := pods.NewSet(t, watch, func(p *pods.Pod) *exec.Cmd {
//		return driver.Command(bed.Daemons.Bootstrap(), bed.Topic, "group", member.DefaultID, p.Instance)
//	})
//	stopFeed := testbed.NewBackground(t).Feed(time.Second, func(ctx context.Context, round int) error {
//		return bed.Direct.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(round))).FirstErr()
//	})
//	set.Kill(set.Start(pods.Daemon))
//	next := set.Start(pods.Daemon)
//	bed.Await("the next pod works", func(c *assert.CollectT) { require.Positive(c, next.Work()) })
//	stopFeed()
//
// What an exit means is left to the suite: rollout fails, soak excuses it by a fault, and stuck starts the pod again.
package pods

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A Side is the bootstrap.servers of a pod, or the home of a group.
type Side string

// The sides.
const (
	Kafka  Side = "kafka"
	Daemon Side = "daemon"
)

// A Pod is a process of a driver. Any goroutine may ask for its progress.
type Pod struct {
	*realkafka.Process
	Name     string
	Side     Side
	Instance string // group.instance.id; "" for a dynamic member

	work, workedAt, commits atomic.Int64
	uncommitted             atomic.Bool
}

// Work returns the number of records that it has handled, or of transactions that it has staged.
func (p *Pod) Work() int64 { return p.work.Load() }

// WorkedAt returns the time of its latest work, or else of its start, as [testbed.Now] does.
func (p *Pod) WorkedAt() int64 { return p.workedAt.Load() }

// Commits returns the number of its acknowledged commits.
func (p *Pod) Commits() int64 { return p.commits.Load() }

// Uncommitted reports whether it has handled a record since its last commit or revocation.
func (p *Pod) Uncommitted() bool { return p.uncommitted.Load() }

// Exited reports whether its process has ended.
func (p *Pod) Exited() bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

func (p *Pod) worked(at int64) {
	p.workedAt.Store(at)
	p.work.Add(1)
}

func (p *Pod) count(line member.Line) {
	switch line.Event {
	case "record":
		p.uncommitted.Store(true)
		p.worked(line.Time)
	case "committed":
		p.commits.Add(1)
		p.uncommitted.Store(false)
	case "revoked":
		p.uncommitted.Store(false)
	}
}

// A Watch says what becomes of the output of pods. Its functions are called on other goroutines.
type Watch struct {
	Timeline *testbed.Timeline       // gets all that is not passed to Line, such as errors
	Verbatim bool                    // the timeline gets the rest too
	Line     func(*Pod, member.Line) // gets each line of the drivers' contract
	Stderr   func(*Pod)              // is told of each line of standard error; may be nil
	// Hold keeps each transaction of a [Transform] open for so long after its offsets are staged, so that hand-overs and faults meet one.
	// Without it the standard input is left to the caller.
	Hold time.Duration
}

// Start starts the process of a pod, which the caller has to end. The context cuts a hold short.
func (w Watch) Start(ctx context.Context, p *Pod, cmd *exec.Cmd) (err error) {
	p.workedAt.Store(testbed.Now())
	cmd.Stderr = testbed.Lines(func(text []byte) {
		w.Timeline.Note(p.Name, "stderr: %s", text)
		if w.Stderr != nil {
			w.Stderr(p)
		}
	})
	cmd.Stdout = testbed.Lines(func(text []byte) { w.read(p, text) })
	if w.Hold > 0 {
		stdin, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		cmd.Stdout = testbed.Lines(func(text []byte) {
			w.Timeline.Note(p.Name, "%s", text)
			if bytes.HasPrefix(text, []byte("staged")) {
				p.worked(testbed.Now())
				lab.Pause(ctx, w.Hold)
				fmt.Fprintln(stdin)
			}
		})
	}
	p.Process, err = realkafka.StartProcess(cmd)
	return err
}

func (w Watch) read(p *Pod, text []byte) {
	var line member.Line
	valid := json.Unmarshal(text, &line) == nil // Log4j writes here too
	if !valid || w.Verbatim {
		w.Timeline.Note(p.Name, "%s", text)
	}
	if valid {
		w.Line(p, line)
		p.count(line) // afterwards, so that whoever has waited for the work finds its evidence
	}
}
