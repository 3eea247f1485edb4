package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// runUndisturbed requires that no pod of the daemon loses its partitions.
func (w *world) runUndisturbed(d time.Duration) {
	for range d / tick {
		if w.run(tick); w.holders(&w.daemon) < slots {
			w.violate("the group has stopped")
		}
	}
}

func TestGroupGoesOnWhileKafkaIsUnreachable(t *testing.T) {
	for _, outage := range []time.Duration{session / 3, 3 * session} {
		for _, election := range []bool{false, true} {
			w := takenOver(t)
			w.cutFor(outage)
			if election {
				w.crash()
			}
			w.runUndisturbed(outage)
			require.Equal(t, election || outage > session, w.leader.machine.Exposed())
			w.runUndisturbed(10 * time.Second)
			w.expect(0, home.Guarded, &w.daemon)
			require.False(t, w.leader.machine.Exposed())
		}
	}
}

func refused(t *testing.T) *world {
	w := takenOver(t)
	w.denied = []Op{Join}
	w.guardUntil = time.Time{}
	w.runUndisturbed(10 * time.Minute)
	require.True(t, w.leader.machine.Exposed())
	return w
}

func TestGroupRegainsARefusedGuardMember(t *testing.T) {
	w := refused(t)
	w.kafka.offsets[0] = 1 << 30 // a reset
	w.denied = nil
	w.runUndisturbed(maxDeniedPause + 2*time.Second)
	w.expect(0, home.Guarded, &w.daemon)
	require.LessOrEqual(t, w.kafka.offsets[0], w.daemon.offsets[0])
}

func TestAStrangerStopsAGroupUntilKafkaHasItsOffsets(t *testing.T) {
	for _, stays := range []bool{false, true} {
		w := refused(t)
		w.mayRepeat = true
		w.addCanary()
		w.run(15 * time.Second)
		require.Zero(t, w.holders(&w.daemon))
		require.Equal(t, home.Returning, w.record.Phase)
		if stays {
			w.expect(10*time.Minute, home.OnKafka, &w.kafka)
			continue
		}
		w.stopPod(w.podIn(slots))
		w.mayRepeat, w.denied = false, nil
		w.expect(time.Minute, home.Guarded, &w.daemon)
	}
}

func TestAnEmptyGroupStartsWhileItsGuardMemberCannotLeave(t *testing.T) {
	w := takenOver(t)
	w.stopAll()
	w.cutFor(time.Hour)
	w.run(3 * time.Second)
	w.addPod(0, true)
	w.run(25 * time.Second)
	require.Equal(t, 1, w.holders(&w.daemon))
}

func TestOnlyAReaderOfTheSameTopicsStopsAGroupThatCanReturn(t *testing.T) {
	for _, c := range []struct {
		topics []string
		bound  string
		stops  bool
	}{{[]string{"t"}, "", true}, {nil, "", true}, {[]string{"other"}, "", false}, {[]string{"t"}, "it has parked keys", false}} {
		view := &View{
			Record: home.Record{Phase: home.Unguarded, Epoch: 1, Mark: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true,
			Own: Group{Members: []Member{{ID: "a"}}, Spec: home.Spec{Topics: []string{"t"}}, Bound: c.bound},
		}
		results := map[Op]Result{
			Resume: {Outcome: Lost}, Join: {Outcome: InUse}, Describe: {Kafka: Group{Members: []Member{{ID: "x"}}, Spec: home.Spec{Topics: c.topics}}},
		}
		var m Machine
		var a Action
		for now := time.Unix(1, 0); now.Unix() < 600 && a.Op != Store; now = now.Add(tick) {
			a = m.Next(now, view, new(results[a.Op]))
		}
		require.Equal(t, c.stops, a.Record.Phase == home.Returning, c)
		require.True(t, m.Exposed(), c)
	}
}

func TestASlowBrokerClosesAnEmptyGroupOnlyBriefly(t *testing.T) {
	view := &View{Record: home.Record{Phase: home.Guarded, Epoch: 1, Mark: 1, FromKafka: true}, Enabled: true, Selected: true, Stored: true}
	var m Machine
	var a Action
	var result Result
	var closed time.Duration
	for now := time.Unix(1, 0); a.Op != Leave; {
		require.Less(t, now.Unix(), int64(600), "the guard member stays")
		view.Guard = Guard{Held: true, Until: now.Add(session), Session: session}
		a = m.Next(now, view, &result)
		took := tick
		result = Result{}
		switch {
		case a.Op == Store:
			view.Record = a.Record
		case a.Op == Write && a.Brief:
			took, result.Outcome = a.Timeout, Failed
		case a.Op == Write:
			took = 25 * time.Second
		}
		now = now.Add(took)
		if view.Record.Phase == home.Returning {
			closed += took
		}
	}
	require.Less(t, closed, 2*requestTimeout)
}

// runningUnguarded is a group that reads the topic t.
func runningUnguarded() *View {
	return &View{
		Record: home.Record{Phase: home.Unguarded, Epoch: 1, Mark: 1}, Enabled: true, Selected: true, Stored: true, Mirrored: true,
		Own: Group{Members: []Member{{ID: "a"}}, Spec: home.Spec{Topics: []string{"t"}}},
	}
}

// stopsBeside shows a machine each state of Kafka's group for a minute, and reports whether it begins a return.
func stopsBeside(view *View, states ...Group) bool {
	var m Machine
	var a Action
	now := time.Unix(1, 0)
	for _, g := range states {
		results := map[Op]Result{Resume: {Outcome: Lost}, Join: {Outcome: InUse}, Describe: {Kafka: g}}
		for end := now.Add(time.Minute); now.Before(end) && a.Op != Store; now = now.Add(tick) {
			a = m.Next(now, view, new(results[a.Op]))
		}
	}
	return a.Record.Phase == home.Returning
}

func TestAStrangerDoesNotStopAGroupWhoseOffsetsKafkaHasNeverHad(t *testing.T) {
	view := runningUnguarded()
	stranger := Group{Members: []Member{{ID: "x"}}, Spec: view.Own.Spec}
	require.True(t, stopsBeside(view, stranger))
	view.NeverMirrored = true
	require.False(t, stopsBeside(view, stranger))
}

func TestARebalanceOfReadersOfOtherTopicsStopsNoGroup(t *testing.T) {
	view := runningUnguarded()
	stable := Group{Members: []Member{{ID: "x"}}, Spec: home.Spec{Topics: []string{"other"}}}
	rebalancing := Group{Members: []Member{{ID: "x"}, {ID: "y"}}, Rebalancing: true}
	require.False(t, stopsBeside(view, stable, rebalancing))
	require.True(t, stopsBeside(view, stable, rebalancing, Group{Members: rebalancing.Members, Spec: view.Own.Spec}))
}

func TestAStoppedGroupRegainsItsGuardMemberIfKafkaWouldDuplicateItsOutput(t *testing.T) {
	for duplicates, want := range map[bool]home.Phase{true: home.Guarded, false: home.None} {
		spec := home.Spec{Topics: []string{"t"}}
		view := &View{Record: home.Record{Phase: home.Guarded, Epoch: 1, Mark: 1, Spec: spec}, Enabled: true, Selected: true, Stored: true, Mirrored: true, Duplicates: duplicates}
		results := map[Op]Result{Resume: {Outcome: Lost}}
		var m Machine
		var a Action
		for now := time.Unix(1, 0); now.Unix() < 600 && a.Op != Stop; now = now.Add(tick) {
			a = m.Next(now, view, new(results[a.Op]))
			if a.Op == Store {
				view.Record = a.Record
			}
			if a.Op == Join {
				require.Equal(t, spec, a.Spec)
				view.Guard = Guard{Held: true, Until: now.Add(time.Hour), Session: time.Hour}
			}
		}
		require.Equal(t, want, view.Record.Phase)
		require.Equal(t, duplicates, view.Guard.Held)
	}
}

func TestADeniedGroupCostsKafkaFewDenials(t *testing.T) {
	view := runningUnguarded()
	var m Machine
	var a Action
	denials := 0
	for now := time.Unix(1, 0); now.Unix() < 3600; now = now.Add(tick) {
		result := Result{Outcome: Denied}
		if a.Op == Open {
			result.Outcome = OK
		}
		if a = m.Next(now, view, &result); a.Op == Wait {
			now = now.Add(a.Timeout)
		} else {
			denials++
		}
	}
	require.True(t, m.Exposed())
	require.Less(t, denials, int(3*time.Hour/maxDeniedPause))
}
