package mover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// description makes up that of an application from its topics. Each store has a processor of the application's own behind each topic that
// feeds it. Unless a test names those, they are the inputs of its sub-topology; with the classic protocol, the repartition topic or the input
// with its name, or else the first input of its size.
func (a *scaled) description() *description.Description {
	details, err := a.command(nil).application().listTopics(a.t.Context())
	require.NoError(a.t, err)
	reader, feeds := map[string]string{}, map[string][]string{}
	if a.stored != nil {
		for i, sub := range a.stored.Subtopologies {
			for _, name := range sub.Inputs() {
				reader[name] = fmt.Sprint(i)
			}
			for _, log := range sub.Changelogs {
				feeds[strings.TrimSuffix(strings.TrimPrefix(log.Name, "app-"), changelog)] = sub.Inputs()
			}
		}
	} else {
		inputs := slices.Clone(a.group.Inputs)
		for _, name := range details.Names() {
			if scale.IsRepartitionTopic("app", name) && !slices.Contains(inputs, name) {
				inputs = append(inputs, name)
			}
		}
		for i, name := range inputs {
			reader[name] = fmt.Sprint(i)
			if id, ok := a.assigned[name]; ok {
				reader[name] = fmt.Sprint(id)
			}
		}
		for _, name := range details.Names() {
			store, ok := strings.CutSuffix(strings.TrimPrefix(name, "app-"), changelog)
			if !ok || !strings.HasPrefix(name, "app-") {
				continue
			}
			named := slices.IndexFunc(inputs, func(in string) bool { return in == store || in == "app-"+store+repartition })
			sized := slices.IndexFunc(inputs, func(in string) bool { return len(details[in].Partitions) == len(details[name].Partitions) })
			feeds[store] = []string{inputs[max(0, sized)]}
			if named >= 0 {
				feeds[store] = []string{inputs[named]}
			}
		}
		if j := "app-" + subscriptions + changelog; details.Has(j) {
			reader["app-"+responses], reader["app-"+registrations] = reader["orders"], reader["names"]
			feeds[subscriptions] = []string{"app-" + registrations}
		}
	}
	for store, topics := range a.feeds {
		if feeds[store] != nil {
			feeds[store] = topics
		}
		for _, name := range topics {
			reader[name] = reader[topics[0]]
		}
	}
	return describe(reader, feeds)
}

// describe has the first source write each repartition topic.
func describe(reader map[string]string, feeds map[string][]string) *description.Description {
	inputs := slices.Sorted(maps.Keys(reader))
	written := slices.DeleteFunc(slices.Clone(inputs), func(name string) bool { return !scale.IsRepartitionTopic("app", name) })
	writer := "orders"
	if _, ok := reader[writer]; !ok {
		writer = inputs[len(inputs)-1]
	}
	d := new(description.Description)
	for _, id := range slices.Compact(slices.Sorted(maps.Values(reader))) {
		sub := description.Subtopology{ID: id}
		for _, name := range inputs {
			if reader[name] != id {
				continue
			}
			var behind []description.Node
			for store, topics := range feeds {
				if slices.Contains(topics, name) {
					behind = append(behind, description.Node{Name: store + " of " + name, Role: description.Processor, Stores: []string{store}})
				}
			}
			for i := 0; name == writer && i < len(written); i++ {
				behind = append(behind, description.Node{Name: "to " + written[i], Role: description.Sink, Topics: written[i : i+1]})
			}
			source := description.Node{Name: "from " + name, Role: description.Source, Topics: []string{name}}
			for _, n := range behind {
				source.Successors = append(source.Successors, n.Name)
			}
			sub.Nodes = append(append(sub.Nodes, source), behind...)
		}
		d.Subtopologies = append(d.Subtopologies, sub)
	}
	return d
}

func ownProcessors(d *description.Description) (names []string) {
	for i := range d.Subtopologies {
		names = append(names, d.Subtopologies[i].Unknown()...)
	}
	return names
}

// line returns the text of a sub-topology whose nodes follow each other. Each is given without its arrows.
func line(id int, nodes ...string) string {
	text := fmt.Sprintln("Sub-topology:", id)
	for i, n := range nodes {
		text += n + "\n"
		if i+1 < len(nodes) {
			text += "--> " + strings.Fields(nodes[i+1])[1] + "\n"
		} else if !strings.HasPrefix(n, "Sink") {
			text += "--> none\n"
		}
		if i > 0 {
			text += "<-- " + strings.Fields(nodes[i-1])[1] + "\n"
		}
	}
	return text
}

func (a *scaled) isDescribed(lines ...string) {
	var err error
	a.request.Description, err = description.Parse([]byte(strings.Join(lines, "")))
	require.NoError(a.t, err)
}

const (
	fromOrders = "Source: in (topics: [orders])"
	counting   = "Processor: KSTREAM-AGGREGATE-0000000001 (stores: [counts])"
)

// newCount returns a classic application whose one store is not declared.
func newCount(t *testing.T) *scaled {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.store("counts"+changelog, 1, "compact", by(user))
	return a
}

func TestWhatIsNotKnownToBeSafeNeedsTheOperatorsWord(t *testing.T) {
	for flag, tt := range map[string]struct {
		further []string
		vouch   func(*Request)
	}{
		"--per-key=KSTREAM-PROCESSOR-0000000002,totals": {
			[]string{"Processor: KSTREAM-PROCESSOR-0000000002 (stores: [counts])", "Processor: totals (stores: [])"},
			func(q *Request) { q.Vouched.PerKey = []string{"totals,KSTREAM-PROCESSOR-0000000002"} },
		},
		"--accept-state-loss=cache": {
			[]string{"Processor: KTABLE-FILTER-0000000002 (stores: [cache])"}, func(q *Request) { q.Vouched.Lost = []string{"cache"} },
		},
		"--input=orders=resize": {[]string{"Sink: out (topic: orders)"}, func(q *Request) { q.Inputs = map[string]Kind{"orders": KeyValue} }},
	} {
		t.Run(flag, func(t *testing.T) {
			a := newCount(t)
			a.isDescribed(line(0, append([]string{fromOrders, counting}, tt.further...)...))
			a.request.Vouched = Vouched{PerKey: []string{"total"}, Lost: []string{"cache2"}}
			a.refuses(2, spoken([]string{flag}))
			s, _ := a.command(nil).plan(2)
			require.Equal(t, []string{flag}, s.Report().Reserved)
			tt.vouch(&a.request)
			a.scales(2)
		})
	}
}

func TestAnUnknownProcessorIsKeptIfSomethingElseCanScale(t *testing.T) {
	a := newCount(t)
	a.partitions = 2
	a.reads("clicks", by(page))
	a.isDescribed(line(0, fromOrders, "Processor: rank (stores: [counts])"), line(1, "Source: in (topics: [clicks])"))
	a.proposes("--input=orders=keep")
	a.request.Inputs = map[string]Kind{"orders": Keep}
	require.Equal(t, [][2]int32{{1, 1}, {2, 4}}, tasksOf(a.scales(2)))
}

func TestNoFlagDividesATableWhoseInputMayBeItsChangelog(t *testing.T) {
	a := newCount(t)
	a.isDescribed(line(0, fromOrders, "Processor: KTABLE-SOURCE-0000000001 (stores: [rows])", counting))
	a.request.Vouched.Lost = []string{"rows"}
	a.refuses(2, "its input orders may serve as one")
}

func TestTheDescriptionMustBeThatOfTheGroup(t *testing.T) {
	a := newCount(t)
	a.isDescribed(line(0, "Source: in (topics: [payments])", counting))
	a.refuses(2, "another application or release: it reads payments, and the group reads orders")
	a.isDescribed(line(0, "Source: in (topics: orders.*)", counting))
	a.refuses(2, "in is a source by pattern")
	a.isDescribed(line(0, fromOrders))
	a.refuses(2, "add --assume-removed app-counts-changelog")

	a.reads("returns", by(user))
	a.isDescribed(line(0, fromOrders, counting))
	a.refuses(2, "add --assume-removed returns")
	a.request.Vouched.Removed = []string{"returns"}
	a.group.Members = 1
	a.refuses(2, "the group reads orders, returns")
	a.group.Members = 0
	a.topic("app-eu-counts"+changelog, 1, "compact")
	a.commit("app-eu", "orders", 0, 1, metadata(0))
	require.Len(t, a.scales(2).Stores, 1, "the store of the other application is left alone")
}

func TestTheDescriptionOfAMember(t *testing.T) {
	a := newCount(t)
	a.storeTopology(reading("counts", "orders"))
	a.undescribed = true
	a.refuses(2, "the daemon has no description")
	a.isDescribed(line(0, fromOrders))
	a.refuses(2, "it has no store for app-counts-changelog")
	older := a.request.Description
	a.isDescribed(line(0, fromOrders, counting))
	a.sent, a.request.Description = a.request.Description, older
	a.refuses(2, "differs from the description that the application has sent")

	sent := a.sent
	a.sent, a.request.Description, a.group.Members = nil, nil, 1
	a.declared.AssumeEarliest = true
	require.NoError(t, a.command(events{
		"waiting: no instance has described its topology 1": func(*command) { a.sent = sent },
		"copying": func(*command) { a.sent = nil }, // as after an election
	}).scale(2))
}

func TestTheStoreOfAPlainCountNeedsNoDeclaration(t *testing.T) {
	t.Run("part of its input has expired", func(t *testing.T) {
		a := newCount(t)
		a.purge("orders", 0, 20)
		a.refuses(2, "add --store counts=key-value")
		a.isDescribed(line(0, fromOrders, counting))
		a.scales(2)
	})
	t.Run("its repartition topic is purged", func(t *testing.T) {
		a := newCount(t)
		a.repartitions("counts")
		a.isDescribed(line(0, fromOrders, "Processor: counts-repartition-filter (stores: [])", "Sink: counts-repartition-sink (topic: counts-repartition)"),
			line(1, "Source: counts-repartition-source (topics: [counts-repartition])", counting))
		a.scales(2)
	})
}

func TestAPrefixIsProposedForTheClientIDsOfTheMembers(t *testing.T) {
	a := newScaled(t, 1)
	const uuid = "-01234567-89ab-cdef-0123-456789abcdef"
	for _, id := range []string{"app" + uuid, "till" + uuid, "till" + strings.ReplaceAll(uuid, "0", "f"), "shop"} {
		a.clientIDs = append(a.clientIDs, id+"-StreamThread-1-consumer")
	}
	a.proposes("--client-id=shop", "--client-id=till-")
	a.request.ClientIDs = []string{"shop", "till-"}
	a.scales(2)
}

func TestAnOldKafkaStreamsNeedsConsent(t *testing.T) {
	a := newCount(t)
	require.Contains(t, fmt.Sprint(a.scales(2).Warnings), "No daemon has seen this application run")
	a.versions = []scale.Sighting{{ClientID: "shop", Version: "3.4.0"}}
	a.refuses(4, "shop has Kafka Streams 3.4.0")
	a.request.AcceptOld = true
	require.NotContains(t, fmt.Sprint(a.scales(4).Warnings), "No daemon has seen")
}
