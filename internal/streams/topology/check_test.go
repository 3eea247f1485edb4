package topology

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func internal(names ...string) (topics []InternalTopic) {
	for _, name := range names {
		topics = append(topics, InternalTopic{Name: name})
	}
	return topics
}

// example has every field that a client sets: a and c write r and f, f writes j, and j is joined with d.
func example() *Topology {
	return &Topology{Subtopologies: []Subtopology{
		{ID: "0", Sources: []string{"a", "c"}, RepartitionSinks: []string{"r", "f"}, Changelogs: internal("log0")},
		{ID: "1", RepartitionSources: internal("r"), Changelogs: []InternalTopic{{"log1", 0, 2, []Config{{"cleanup.policy", "compact"}}}}},
		{ID: "2", RepartitionSources: []InternalTopic{{Name: "f", Partitions: 3}}, RepartitionSinks: []string{"j"}},
		{
			ID: "3", Sources: []string{"d"}, RepartitionSources: internal("j"), Changelogs: internal("log3"),
			Copartitions: []Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}},
		},
	}}
}

func (t *Topology) check() *Refusal {
	for _, check := range []func() *Refusal{t.CheckNames, t.CheckRegex, t.CheckChangelogs, t.CheckStructure} {
		if refusal := check(); refusal != nil {
			return refusal
		}
	}
	return nil
}

func TestChecks(t *testing.T) {
	require.Nil(t, example().check())
	long := strings.Repeat("x", 250)
	for _, c := range []struct {
		change func(t *Topology, s *Subtopology)
		want   Refusal
	}{
		{
			func(_ *Topology, s *Subtopology) {
				s.Sources, s.Changelogs = []string{"__transaction_state", "a b"}, internal("__consumer_offsets", "__transaction_state")
			},
			Refusal{130, "Use of Kafka internal topics __transaction_state,__consumer_offsets in a Kafka Streams topology is prohibited."},
		},
		{
			func(_ *Topology, s *Subtopology) {
				s.RepartitionSinks = []string{"a b", "..", "", "é", long, long[1:]}
			},
			Refusal{130, "Topic names a b,..,,é," + long + " are not valid topic names."},
		},
		{
			func(_ *Topology, s *Subtopology) { s.SourceRegexes = []string{"a.*"} },
			Refusal{42, "Regular expressions for source topics are not supported yet."},
		},
		{
			func(_ *Topology, s *Subtopology) { s.Changelogs[0].Partitions = 3 },
			Refusal{130, "Changelog topic log3 must have an undefined partition count, but it is set to 3."},
		},
		{func(t *Topology, _ *Subtopology) { t.Epoch = -1 }, Refusal{130, "The topology epoch is -1, but must not be negative."}},
		{func(_ *Topology, s *Subtopology) { s.ID = "1" }, Refusal{130, "Subtopology 1 is defined more than once."}},
		{
			func(_ *Topology, s *Subtopology) { s.RepartitionSources[0].Partitions = -1 },
			Refusal{130, "Repartition topic j has a negative partition count: -1."},
		},
		{
			func(_ *Topology, s *Subtopology) { s.Copartitions[0].Sources[0] = 1 },
			Refusal{130, "A copartition group of subtopology 3 refers to source topic 1, but there are 1."},
		},
		{
			func(_ *Topology, s *Subtopology) { s.Copartitions[0].RepartitionSources[0] = -1 },
			Refusal{130, "A copartition group of subtopology 3 refers to repartition source topic -1, but there are 1."},
		},
		{
			func(_ *Topology, s *Subtopology) { s.Copartitions[0].SourceRegexes = []int16{0} },
			Refusal{130, "A copartition group of subtopology 3 refers to source topic regex 0, but there are 0."},
		},
		{
			func(t *Topology, _ *Subtopology) { t.Subtopologies = make([]Subtopology, MaxSubtopologies+1) },
			Refusal{130, "The topology has 2001 subtopologies, but at most 2000 are supported."},
		},
	} {
		topology := example()
		c.change(topology, &topology.Subtopologies[3])
		require.Equal(t, &c.want, topology.check())
	}
}

func TestEqualSeesEveryFieldButNotTheOrderOfSubtopologies(t *testing.T) {
	swapped := example()
	swapped.Subtopologies[0], swapped.Subtopologies[3] = swapped.Subtopologies[3], swapped.Subtopologies[0]
	require.True(t, example().Equal(swapped))
	require.False(t, example().Equal(nil))
	require.False(t, example().Equal(&Topology{Epoch: 1, Subtopologies: example().Subtopologies}))
	for i, change := range []func(s []Subtopology){
		func(s []Subtopology) { s[0].ID = "9" },
		func(s []Subtopology) { s[0].Sources[1] = "x" },
		func(s []Subtopology) { s[0].SourceRegexes = []string{"x"} },
		func(s []Subtopology) { s[0].RepartitionSinks = nil },
		func(s []Subtopology) { s[1].Changelogs[0].Name = "x" },
		func(s []Subtopology) { s[1].Changelogs[0].ReplicationFactor = 3 },
		func(s []Subtopology) { s[1].Changelogs[0].Configs[0].Value = "delete" },
		func(s []Subtopology) { s[2].RepartitionSources[0].Partitions = 4 },
		func(s []Subtopology) { s[3].Copartitions[0].Sources = nil },
		func(s []Subtopology) { s[3].Copartitions[0].RepartitionSources = nil },
	} {
		changed := example()
		change(changed.Subtopologies)
		require.False(t, example().Equal(changed), i)
	}
}

func TestNames(t *testing.T) {
	e := example()
	require.Equal(t, []string{"a", "c", "d"}, e.Sources())
	require.Equal(t, []string{"a", "c", "d", "f", "j", "r"}, e.Inputs())
	require.Equal(t, []string{"a", "c", "d", "f", "j", "log0", "log1", "log3", "r"}, e.Topics())
	require.Equal(t, map[string][]string{"a": {"0"}, "c": {"0"}, "r": {"1"}, "f": {"2"}, "d": {"3"}, "j": {"3"}}, e.Readers())
	require.Equal(t, []string{"d", "j"}, e.Subtopology("3").Inputs())
	require.Nil(t, e.Subtopology("4"))
	require.Equal(t, example(), e)
}
