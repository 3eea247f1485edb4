package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// rangeWorld is a world with one range group, a log whose ends are numbers, and clients that do as they are told.
type rangeWorld struct {
	*grouptest.World
	group   string
	replies map[event.ReqID]event.Result
	log     map[string]*[2]int64 // by topic and partition the ends of the log
	epochs  map[string]int32     // likewise the leader epoch
	id      image.TopicID        // of the topic t
	silent  bool                 // Kafka does not answer
	asked   []event.Ask
	told    []event.Notice

	epochEnd    int64                // where the present leader epoch has begun
	served      int64                // the offset up to which daemons have served lanes before that
	search      func(*event.Backlog) // may be nil
	inspect     func(*event.Inspection)
	uninspected []event.Inspection
	surveys     []event.Survey
	backlogs    []event.Backlog
	roundDue    bool
	lookupTime  time.Duration
	slowResults []event.Backlog
	slowUntil   time.Time
}

func rangeConfig() group.Config {
	cfg := group.DefaultConfig()
	cfg.Assign = assignment.KeyRange
	cfg.InitialRebalanceDelay = 0
	return cfg
}

func newRangeWorld(t testing.TB, cfg group.Config, partitions int32) *rangeWorld {
	t.Helper()
	w := &rangeWorld{
		World: grouptest.NewWorld(t, cfg), group: "g", replies: make(map[event.ReqID]event.Result),
		log: make(map[string]*[2]int64), epochs: make(map[string]int32),
	}
	w.OnReply = func(r event.Reply) { w.replies[r.Req] = r.Result }
	w.OnNotices = func(told []event.Notice) { w.told = append(w.told, told...) }
	w.OnAsks = func(asks []event.Ask) { w.asked = append(w.asked, asks...) }
	w.OnLookups = func(l event.LaneLookups) {
		w.surveys, w.backlogs = append(w.surveys, l.Surveys...), append(w.backlogs, l.Backlogs...)
		w.uninspected = append(w.uninspected, l.Inspections...)
		w.roundDue = w.roundDue || l.BacklogsDue
	}
	w.TakeEffects(w.Leader.Lead(w.Now))
	w.topic("t", 1, partitions)
	return w
}

func (w *rangeWorld) topic(name string, id byte, partitions int32) {
	w.T.Helper()
	if name == "t" {
		w.id = image.TopicID{15: id}
	}
	w.do(event.TopicSeen{Name: name, ID: image.TopicID{15: id}, Partitions: partitions})
}

// do gives the leader an event and answers what it asks for.
func (w *rangeWorld) do(ev event.Event) {
	w.T.Helper()
	w.Step(ev)
	w.answer()
}

func (w *rangeWorld) logOf(topic string, partition int32) *[2]int64 {
	key := fmt.Sprint(topic, "-", partition)
	if w.log[key] == nil {
		w.log[key] = &[2]int64{0, 1000}
	}
	return w.log[key]
}

// answer answers all that was asked of Kafka.
func (w *rangeWorld) answer() {
	w.T.Helper()
	if found := w.slowResults; found != nil && !w.Now.Before(w.slowUntil) {
		w.slowResults = nil
		w.Step(&event.LanesLookedUp{Backlogs: found})
	}
	for rounds := 0; (len(w.asked) > 0 || w.roundDue && w.slowResults == nil) && !w.silent; rounds++ {
		if rounds == 100 {
			w.T.Fatal("lookups never end")
		}
		if len(w.asked) == 0 {
			w.round()
			continue
		}
		asks := w.asked
		w.asked = nil
		ev := event.OffsetsListed{Group: w.group}
		for _, a := range asks {
			l := w.logOf(a.Topic, a.Partition)
			o := event.ListedOffset{Ask: a, Offset: l[1], LeaderEpoch: w.epochs[fmt.Sprint(a.Topic, "-", a.Partition)]}
			if a.At == event.AskEarliest {
				o.Offset = l[0]
			} else if a.At >= 0 {
				o.Offset = (l[0] + l[1]) / 2
			}
			ev.Answers = append(ev.Answers, o)
		}
		w.Step(ev)
	}
}

// pass lets time pass, answering what comes up.
func (w *rangeWorld) pass(d time.Duration) {
	w.T.Helper()
	end := w.Now.Add(d)
	for range 10000 {
		next, ok := w.Leader.NextDeadline()
		if round := w.Now.Truncate(time.Second).Add(time.Second); !round.After(end) && (!ok || !round.After(next)) {
			w.Now, w.roundDue = round, true
			w.answer()
			continue
		}
		if !ok || next.After(end) {
			w.Now = end
			return
		}
		if next.After(w.Now) {
			w.Now = next
		}
		w.do(event.Tick{})
	}
	w.T.Fatal("deadlines never end")
}

func (w *rangeWorld) image() *image.Group {
	w.T.Helper()
	g := w.Leader.Image().Group(w.group)
	if g == nil {
		w.T.Fatalf("there is no group %q", w.group)
	}
	return g
}

func (w *rangeWorld) part(partition int32) *image.PartitionImage {
	w.T.Helper()
	p := w.image().Ranges.Partition("t", w.id, partition)
	if p == nil {
		w.T.Fatalf("partition %d has no frontier", partition)
	}
	return p
}

// noticed counts the notices of a kind so far.
func (w *rangeWorld) noticed(kind event.NoticeKind) int {
	n := 0
	for i := range w.told {
		if w.told[i].Kind == kind {
			n++
		}
	}
	return n
}

// settle lets the clients do what they are told until nobody is told anything any more: what drains is given back.
func (w *rangeWorld) settle(clients ...*client) {
	w.T.Helper()
	for at, still := 0, 0; at < 200; at++ {
		quiet := true
		for _, c := range clients {
			code := c.beat()
			if code == image.RebalanceInProgress {
				quiet = false
				c.rejoin()
			} else if code != image.None {
				w.T.Fatalf("%s: heartbeat: %s", c.name, code)
			}
			quiet = !c.giveBack() && quiet
		}
		if still++; !quiet {
			still = 0
		}
		if still == 5 { // longer than any pause
			return
		}
		w.pass(w.Config.RebalancePause / 2)
	}
	w.T.Fatalf("the group does not settle: %s", w.picture())
}

// picture shows who holds what.
func (w *rangeWorld) picture() string {
	s := ""
	for _, p := range w.image().Ranges.Partitions {
		s += fmt.Sprintf("%s-%d:", p.Topic, p.Partition)
		for r, o := range p.Owners.All() {
			s += fmt.Sprintf(" %s=%d", r, o.Worker)
		}
		for _, d := range p.Drains {
			s += fmt.Sprintf(" drain %s of %d", d.Range, d.Worker)
		}
		s += "\n"
	}
	return s
}

// awake returns the range group g as the leader has it.
func awake(m *group.Machine) *ranges.Group { return m.Volatile("g").Kind.(*ranges.Group) }
