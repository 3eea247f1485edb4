package streams_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const (
	newJoin = "g-j-subscription-registration-topic"
	hourly  = "g-hourly-changelog"
	check   = "coordinatord streams scale g --factor 2 --topology FILE"
)

// checks stores traits as the command does.
func (w *world) checks(traits ...scale.Trait) {
	w.t.Helper()
	app := w.record()
	app.Releases = app.Releases.Checking(scale.Traits{}.With(traits...))
	app.Releases.Described = true
	require.True(w.t, w.store(app, scale.Open))
}

// admits stores the release as the leader does.
func (w *world) admits() scale.Releases {
	w.t.Helper()
	app := w.record()
	app.Releases = app.Admit(*w.status().Release)
	require.True(w.t, w.store(app, scale.Open))
	return app.Releases
}

// checkedWorld is a scaledWorld whose release reads("t") is checked, with the further topic u.
func checkedWorld(t *testing.T) *world {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	w.checks(release.OfStreamsGroup(w.record(), reads("t"), nil, nil).Traits...)
	return w
}

// eachRecord runs a test for a record with traits, and for one of v0.5.0.
func eachRecord(t *testing.T, test func(*testing.T, *world)) {
	t.Run("checked", func(t *testing.T) { test(t, checkedWorld(t)) })
	t.Run("v0.5.0", func(t *testing.T) {
		w := scaledWorld(t)
		w.topic("u", 3, 2)
		test(t, w)
	})
}

func describable(h *event.StreamsHeartbeat) { h.Describable = true }

func describes(subs ...description.Subtopology) field {
	return func(h *event.StreamsHeartbeat) {
		h.Describable, h.Description = true, &description.Description{Subtopologies: subs}
	}
}

// chain returns a sub-topology in which the records of a topic pass through nodes in turn.
func chain(topic string, nodes ...description.Node) description.Subtopology {
	nodes = append([]description.Node{{Name: "from " + topic, Role: description.Source, Topics: []string{topic}}}, nodes...)
	for i := range nodes[1:] {
		nodes[i].Successors = []string{nodes[i+1].Name}
	}
	return description.Subtopology{ID: topic, Nodes: nodes}
}

func operator(kind string, number int, stores ...string) description.Node {
	return description.Node{Name: fmt.Sprintf("KSTREAM-%s-%010d", kind, number), Role: description.Processor, Stores: stores}
}

func TestAJoinWaitsUntilItIsChecked(t *testing.T) {
	eachRecord(t, func(t *testing.T, w *world) {
		a := w.thread("a").join("e=2 {w0 w1 w2 w3}", with(joins("t", "u")))
		s := w.status()
		require.Contains(t, s.Withheld, "a join of t and u")
		require.Contains(t, s.Withheld, check)
		require.Empty(t, s.Unlisted, "the operator can still keep the source")
		w.checks(s.Waiting...)
		w.listInputs()
		a.beat("e=3 {a0 a1 a2 a3}")
	})
}

func TestAnyOtherAdditionRunsUncheckedUntilItIsRolledBack(t *testing.T) {
	eachRecord(t, func(t *testing.T, w *world) {
		a := w.thread("a").join("e=2 {w0 w1 w2 w3}", with(reads("t", "u")))
		require.Equal(t, "the input u, a join or merge of t and u", w.admits().Unchecked.String())
		require.Contains(t, w.record().UncheckedNote(), check)
		w.listInputs()
		a.beat("e=3 {a0 a1 a2 a3}")
		a.leave()

		b := w.thread("b").join("e=5 {w0 w1 w2 w3}", with(joins("t", "u")))
		require.Contains(t, w.status().Withheld, "a join of t and u", "it was only a merge")
		b.leave()
		w.thread("c").join("e=7 {a0 a1 a2 a3}")
		require.Empty(t, w.admits().Unchecked)
	})
}

// regroupsBeside has a store with windows in the tasks of the repartition topic.
func regroupsBeside() *topology.Topology {
	t := regroups(regrouped)
	t.Subtopologies[1].Sources = []string{"u"}
	t.Subtopologies[1].Changelogs = []topology.InternalTopic{{Name: hourly, Configs: []topology.Config{{Key: "cleanup.policy", Value: "compact,delete"}}}}
	return t
}

func TestWindowsWaitUnlessADescriptionShowsThemBesideTheRepartitionTopic(t *testing.T) {
	writer := chain("t", description.Node{Name: "sink", Role: description.Sink, Topics: []string{"words-repartition"}})
	windows := operator("AGGREGATE", 3, "hourly")
	for name, tt := range map[string]struct {
		answer field
		waits  bool
	}{
		"undescribed": {func(*event.StreamsHeartbeat) {}, true},
		"behind":      {describes(writer, chain("words-repartition", windows), chain("u")), true},
		"beside":      {describes(writer, chain("words-repartition"), chain("u", windows)), false},
	} {
		t.Run(name, func(t *testing.T) {
			eachRecord(t, func(t *testing.T, w *world) {
				w.counts[regrouped], w.counts[hourly] = 0, 0
				a := w.thread("a").join("e=2 {} status 3", with(regroupsBeside()), describable)
				require.Empty(t, a.last.Missing)
				a.hear(a.send(tt.answer))
				if tt.waits {
					require.Empty(t, a.last.Missing)
					require.Contains(t, w.status().Withheld, "the windows of "+hourly)
					app := w.record()
					app.AcceptsLate = true
					w.store(app, scale.Open)
					a.hear(a.send())
				}
				require.Len(t, a.last.Missing, 2)
				require.Empty(t, w.status().Waiting)
			})
		})
	}
}

func TestNoTaskRunsWhileAMemberHasANewProcessor(t *testing.T) {
	w := checkedWorld(t)
	old := describes(chain("t", operator("FILTER", 1)))
	a := w.thread("a")
	a.hear(a.send(a.joining, describable))
	require.True(t, a.last.WantsDescription)
	require.Zero(t, a.last.Tasks.Len())
	a.beat("e=2 {a0 a1 a2 a3}", old)

	b := w.thread("b")
	b.hear(b.send(b.joining, describable))
	a.beat("e=2")
	b.hear(b.send(describes(chain("t", operator("PROCESSOR", 1)))))
	require.Contains(t, w.status().Withheld, "the processor KSTREAM-PROCESSOR,")
	a.hear(a.send(old))
	require.Empty(t, a.last.Tasks[0], "it gives up its active tasks")
	require.NotEmpty(t, w.status().Waiting, "the answer of another member ends nothing")
	b.leave()
	require.Empty(t, w.status().Withheld)
}

func TestAMemberThatSendsNoDescriptionGetsItsTasks(t *testing.T) {
	w := checkedWorld(t)
	a := w.thread("a")
	for a.hear(a.send(a.joining, describable)); a.last.WantsDescription; {
		a.hear(a.send(describable))
	}
	require.Equal(t, "a0 a1 a2 a3", rolesText(*a.last.Tasks))
}

// The number of a processor shifts when an operator before it goes.
func TestARecordOfTheLastReleaseAdoptsWhatRuns(t *testing.T) {
	w := scaledWorld(t)
	w.topic("u", 3, 2)
	app := w.record()
	app.Inputs = append(app.Inputs, scale.Input{Topic: "u", ID: image.TopicID{15: 3}, Partitions: 2})
	w.store(app, scale.Open)
	w.thread("a").join("e=2 {a0 a1 a2 a3}", with(joins("t", "u")), describes(chain("t", operator("FILTER", 1), operator("PROCESSOR", 2))))
	require.Equal(t, scale.Traits(nil), w.admits().Unchecked)
	w.thread("b").join("e=3 {}", with(joins("t", "u")), describes(chain("t", operator("PROCESSOR", 1))))
	require.Empty(t, w.status().Waiting)
	c := w.thread("c")
	c.hear(c.send(c.joining, with(joins("t", "u")), describes(chain("t", operator("PROCESSOR", 1), operator("PROCESSOR", 2)))))
	require.Len(t, w.status().Waiting, 1)
}

// assigns syncs an assignment with four tasks for each sub-topology. ids has that of each subscribed topic, which are sorted.
func (c *classicThread) assigns(ids ...uint32) image.Code {
	be := binary.BigEndian
	a := kmsg.ConsumerMemberAssignment{UserData: be.AppendUint32(be.AppendUint32(be.AppendUint32(nil, 11), 11), uint32(4*len(ids)))}
	for i, id := range ids {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: c.topics[i], Partitions: []int32{0, 1, 2, 3}})
		for p := range uint32(4) {
			a.UserData = be.AppendUint32(be.AppendUint32(be.AppendUint32(a.UserData, id), p), 0)
		}
	}
	require.NotEmpty(c.w.t, c.joined(c.join()).Members)
	return c.syncWith(a.AppendTo(nil), nil)
}

func TestAClassicAssignmentThatReadsNewTopicsTogetherIsRefused(t *testing.T) {
	eachRecord(t, func(t *testing.T, w *world) {
		a := w.classic("a")
		a.topics = []string{"t", "u"}
		a.paused(a.join())
		w.admits()
		w.listInputs()
		require.Equal(t, image.RebalanceInProgress, a.assigns(0, 0))
		a.paused(a.join())
		require.Contains(t, w.status().Withheld, "a join or merge of t and u")
		w.checks(w.status().Waiting...)
		require.Equal(t, image.None, a.assigns(0, 0))
	})
}

func TestAClassicSourceOfItsOwnSubtopologyRuns(t *testing.T) {
	eachRecord(t, func(t *testing.T, w *world) {
		a := w.classic("a")
		a.topics = []string{"t", "u"}
		a.paused(a.join())
		w.admits()
		w.listInputs()
		require.Equal(t, image.None, a.assigns(0, 1))
		known := w.admits()
		require.Equal(t, "the input u", known.Unchecked.String())
		require.NotNil(t, known.Checked)
	})
}

func TestAClassicForeignKeyJoinWaitsBeforeItsSourceIsDivided(t *testing.T) {
	eachRecord(t, func(t *testing.T, w *world) {
		w.counts[newJoin] = 0
		a := w.classic("a")
		a.topics = []string{newJoin, "t", "u"}
		a.paused(a.join())
		require.Empty(t, w.status().Unlisted)
		require.Contains(t, w.status().Withheld, "a foreign-key join")
		w.checks(w.status().Waiting...)
		require.Len(t, w.status().Unlisted, 1)
	})
}

func TestAClassicSourceWithTheSizeOfAKeptInputWaits(t *testing.T) {
	for partitions, waits := range map[int32]bool{2: true, 3: false} {
		w := partedWorld(t)
		w.topic("u", 3, partitions)
		a := w.classic("a")
		a.topics = []string{"t", "u"}
		a.paused(a.join())
		require.Equal(t, waits, w.status().Waiting != nil)
		require.Equal(t, waits, w.status().Unlisted == nil)
	}
}

func TestAGenerationWhoseChangelogsWereWithheldGetsNoTasks(t *testing.T) {
	for _, consent := range []bool{false, true} {
		w := checkedWorld(t)
		a := w.classic("a")
		a.joined(a.join())
		leader, app := w.status().Assigning, w.record()
		require.Equal(t, scale.Assigner{Member: a.id, ClientID: inScope.ID, Generation: a.generation}, leader)
		app.Refused, app.Releases.RefusedBy, app.Releases.RefusedIn, app.AcceptsLate = hourly, leader.Member, leader.Generation, consent
		w.store(app, scale.Open)
		require.Equal(t, image.RebalanceInProgress, a.sync(0, 1, 2, 3))
		if consent {
			a.lead(0, 1, 2, 3)
			continue
		}
		a.paused(a.join())
		require.Contains(t, w.status().Withheld, "the windows of "+hourly)
	}
}

func TestANewRepartitionTopicOfAClassicGroupWaitsIfItMayLieBeforeWindows(t *testing.T) {
	for _, windows := range []bool{false, true} {
		w := checkedWorld(t)
		if windows {
			w.checks(scale.Trait{Kind: scale.Windows, Name: hourly})
		}
		w.counts[regrouped] = 0
		a := w.classic("a")
		a.topics = []string{regrouped, "t"}
		a.join()
		require.Equal(t, windows, w.status().Waiting != nil)
		app := w.record()
		app.AcceptsLate = true
		w.store(app, scale.Open)
		require.Empty(t, w.status().Waiting)
	}
}

func TestALaterStoreWithoutAChangelogWaitsIfItMayHaveWindows(t *testing.T) {
	writer := chain("t", description.Node{Name: "sink", Role: description.Sink, Topics: []string{"words-repartition"}})
	for kind, waits := range map[string]bool{"AGGREGATE": true, "TOTABLE": false} {
		w := checkedWorld(t)
		w.counts[regrouped] = 0
		a := w.thread("a")
		a.send(a.joining, with(regroups(regrouped)), describes(writer, chain("words-repartition", operator(kind, 3, "minutes"))))
		require.Equal(t, waits, w.status().Waiting != nil, kind)
	}
}

func TestKeysThatNewlyMeetInAStoreWait(t *testing.T) {
	both := chain("t", operator("AGGREGATE", 1, "sums"))
	both.Nodes[0].Topics = []string{"t", "u"}
	for name, tt := range map[string]struct {
		partitions int32
		sub        description.Subtopology
		waits      bool
	}{
		"two sources":        {2, both, true},
		"one partition":      {1, chain("u", operator("AGGREGATE", 1, "sums")), true},
		"several partitions": {2, chain("u", operator("AGGREGATE", 1, "sums")), false},
	} {
		t.Run(name, func(t *testing.T) {
			w := scaledWorld(t)
			w.topic("u", 3, tt.partitions)
			w.checks(scale.Trait{Kind: scale.Reads, Name: "t"})
			a := w.thread("a")
			a.send(a.joining, with(reads("t", "u")), describes(tt.sub))
			require.Equal(t, tt.waits, w.status().Waiting != nil)
		})
	}
}
