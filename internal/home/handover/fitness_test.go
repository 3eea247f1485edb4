package handover

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/home"
)

// candidate scripts a group on Kafka with the members a and b, which come through a gateway.
type candidate struct {
	machine  Machine
	view     View
	result   Result
	now      time.Time
	kafka    Group
	commit   Commit
	join     Outcome
	b        func(*Sighting) // changes that of a healthy member
	commits  func()          // runs before each inspection
	attempts int
}

func newCandidate() *candidate {
	return &candidate{
		now: time.Unix(1000, 0), view: View{Enabled: true, Selected: true, Record: home.Record{Phase: home.OnKafka, Epoch: 1}},
		kafka: Group{Members: []Member{{ID: "a"}, {ID: "b"}}, Spec: home.Spec{Topics: []string{"t"}, ClientIDs: []string{"c"}}},
		b:     func(*Sighting) {}, commits: func() {},
	}
}

// run reports whether the guard member has replaced the members within a time.
func (c *candidate) run(d time.Duration) bool {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(time.Millisecond) {
		a := c.machine.Next(c.now, &c.view, &c.result)
		if a.Op == Inspect {
			c.commits()
		}
		c.observe()
		if a.Op == Wait {
			c.now = c.now.Add(a.Timeout)
		}
		if a.Op == Store {
			c.view.Record = a.Record
		}
		if a.Record.Phase == home.TakingOver {
			c.attempts++
		}
		if a.Op == Join {
			c.result.Outcome = c.join
			if c.join == OK {
				return true
			}
		}
	}
	return false
}

func (c *candidate) observe() {
	c.result = Result{Kafka: c.kafka, Sightings: map[string]Sighting{}, Inspection: Inspection{
		At: c.now, Commits: []Commit{c.commit}, Limits: Limits{MinSession: 6 * time.Second, MaxSession: time.Minute, MaxSize: 2, MaxMetadata: 10},
	}}
	for _, m := range c.kafka.Members {
		s := Sighting{At: c.now, Since: time.Unix(1, 0), Released: c.view.Record.Epoch}
		if m.ID == "b" {
			c.b(&s)
		}
		c.result.Sightings[m.ID] = s
	}
}

func TestATakeoverThatCannotEndWellDoesNotBegin(t *testing.T) {
	for reason, spoil := range map[string]func(*candidate){
		"--group.min.session":    func(c *candidate) { c.b = func(s *Sighting) { s.Session = time.Second } },
		"--group.max.session":    func(c *candidate) { c.b = func(s *Sighting) { s.Session = time.Hour } },
		"--group.max.size":       func(c *candidate) { c.kafka.Members = append(c.kafka.Members, Member{ID: "c"}) },
		"--offset.metadata":      func(c *candidate) { c.commit.Metadata = 11 },
		"transactional producer": func(c *candidate) { c.commits = func() { c.commit.Offset++ } },
	} {
		c := newCandidate()
		spoil(c)
		c.run(time.Minute)
		c.view.Urged = true
		c.run(time.Minute)
		require.Zero(t, c.attempts, reason)
		require.Contains(t, c.machine.Reason(), reason)
	}
}

func TestACommitAtKafkaCountsUntilOneComesThroughAGateway(t *testing.T) {
	c := newCandidate()
	c.run(time.Second)
	c.commit.Offset++
	require.False(t, c.run(time.Hour), "in a lull")
	c.commits = func() { c.commit.Offset, c.commit.Passed = c.commit.Offset+1, c.now }
	require.True(t, c.run(10*time.Second))
}

func TestAGatewayThatNotesNoCommitsBlamesNobody(t *testing.T) {
	c := newCandidate()
	c.b = func(s *Sighting) { s.Since = time.Time{} }
	c.commits = func() { c.commit.Offset++ }
	require.True(t, c.run(10*time.Second))
}

func TestARefusedTakeoverRecursOnlyWithOtherMembers(t *testing.T) {
	for name, spoil := range map[string]func(*candidate){
		"refused": func(c *candidate) { c.join = Refused },
		"slow":    func(c *candidate) { c.b = func(s *Sighting) { s.Released = 0 } },
	} {
		c := newCandidate()
		spoil(c)
		require.False(t, c.run(time.Hour), name)
		require.Equal(t, 1, c.attempts, name)
		c.join, c.kafka.Members = OK, []Member{{ID: "a"}, {ID: "c"}}
		require.True(t, c.run(10*time.Second), name)
	}
}

func TestADeniedTakeoverRecursWithTheSameMembersAfterTheGrant(t *testing.T) {
	c := newCandidate()
	c.join = Denied
	require.False(t, c.run(10*time.Second))
	require.Equal(t, 1, c.attempts)
	c.join = OK
	require.True(t, c.run(time.Minute))
}

func TestAParkOutwaitsADeadMember(t *testing.T) {
	c := newCandidate()
	died := c.now
	c.b = func(s *Sighting) { s.At, s.Released = died, 0 }
	c.run(time.Second)
	c.kafka.Rebalancing, c.kafka.Spec.Topics = true, nil
	c.run(time.Minute)
	require.Zero(t, c.attempts)
	c.view.Urged = true
	require.False(t, c.run(session))
	c.kafka.Members = c.kafka.Members[:1]
	require.True(t, c.run(time.Second))
	require.Equal(t, 1, c.attempts)
	require.Equal(t, []string{"t"}, c.view.Record.Spec.Topics)
}

func TestNoTakeoverBeginsBeforeOffsetsHaveBeenCompared(t *testing.T) {
	for name, delay := range map[string]func(*candidate){
		"slow brokers": func(c *candidate) {
			c.commits = func() {
				c.now = c.now.Add(settleTime)
				c.commit.Offset++
			}
		},
		"a member reaches a restarted gateway": func(c *candidate) {
			since := c.now.Add(settleTime - time.Second)
			c.b = func(s *Sighting) { s.Since = since }
			c.commits = func() { c.commit.Offset++ }
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCandidate()
			delay(c)
			require.False(t, c.run(time.Minute))
			require.Contains(t, c.machine.Reason(), "transactional producer")
			c.commit.Passed = c.now.Add(time.Hour)
			require.True(t, c.run(time.Minute), "once the producer has moved")
		})
	}
}
