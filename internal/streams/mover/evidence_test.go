package mover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

func spaced(n int) string  { return fmt.Sprintf(`{"id": %d}`, n) }
func compact(n int) string { return fmt.Sprintf(`{"id":%d}`, n) }
func page(n int) string    { return fmt.Sprint("page", n) }

func by(key func(int) string) []keyed { return entries(key, key) }

// windowsBy returns the entries of a window store.
func windowsBy(key func(int) string) []keyed {
	return entries(key, func(n int) string { return key(n) + long(int(recently.UnixMilli())) + "\x00\x00\x00\x00" })
}

// newStopped returns a classic application without topics.
func newStopped(t *testing.T, partitions int32) *scaled {
	return &scaled{world: newWorld(t), partitions: partitions, feeds: map[string][]string{}, declared: Move{Stores: map[string]Kind{}, Repartitions: map[string]Kind{}}}
}

// reads adds an input that the application has read to its end.
func (a *scaled) reads(topic string, records []keyed) {
	a.topic(topic, a.partitions, "delete")
	a.write(topic, a.partitions, records)
	ends, err := a.admin.ListEndOffsets(a.t.Context(), topic)
	require.NoError(a.t, err)
	require.NoError(a.t, a.admin.CommitAllOffsets(a.t.Context(), "app", ends.Offsets()))
	a.group.Inputs = append(a.group.Inputs, topic)
}

// has adds a store with its declaration.
func (a *scaled) has(store string, kind Kind, all []keyed) {
	a.store(store+changelog, a.partitions, map[Kind]string{KeyValue: "compact", Window: windows}[kind], all)
	a.declared.Stores[store] = kind
}

// repartitions adds a declared repartition topic of one partition, which is purged.
func (a *scaled) repartitions(name string) {
	a.reads("app-"+name+repartition, by(page))
	a.purge("app-"+name+repartition, 0, 40)
	a.declared.Repartitions[name] = KeyValue
}

// joins adds a stream and a table, with their topology.
func (a *scaled) joins(stream, table func(int) string) {
	a.reads("orders", by(stream))
	a.reads("names", by(table))
	a.has("names", KeyValue, by(table))
	join := reading("names", "orders", "names")
	join.Copartitions = []topology.Copartition{{Sources: []int16{0, 1}}}
	a.storeTopology(join)
	a.feeds["names"] = []string{"names", "orders"}
}

const respelt = "have equal keys with different bytes, such as `{\"id\": 0}` and `{\"id\":0}`"

func TestADeclarationReplacesOnlyMissingEvidence(t *testing.T) {
	const otherKeys = "the store counts has other keys than its input"
	shouted := func(n int) string { return strings.ToUpper(user(n)) }
	for name, tt := range map[string]struct {
		input, store []keyed
		expired      int64
		says         string // "": it is scaled
	}{
		"another layout":                 {by(spaced), by(compact), 0, respelt},
		"one record of another producer": {append(by(compact), by(spaced)[0]), by(compact), 20, respelt},
		"an unknown encoding":            {by(user), by(page), 0, otherKeys},
		"the same after retention":       {by(user), by(page), 20, otherKeys},
		"the same with event times":      {by(user), shifted(by(page), -time.Hour), 0, otherKeys},
		"windows":                        {by(user), windowsBy(user), 39, "its keys are those of a window store"},
		"some records have expired":      {by(user), by(user), 20, ""},
		"all records have expired":       {by(user), by(user), 40, ""},
		"entries of a former input":      {by(user), append(shifted(by(page), -time.Hour), by(user)...), 0, ""},
		"a serde that keeps the layout":  {append(by(spaced), by(compact)...), append(by(spaced), by(compact)[:9]...), 0, ""},
		"a filtered key in capitals":     {append(by(user), by(shouted)[0]), by(user), 0, ""},
	} {
		t.Run(name, func(t *testing.T) {
			a := newStopped(t, 1)
			a.reads("orders", tt.input)
			a.purge("orders", 0, tt.expired)
			a.has("counts", KeyValue, tt.store)
			if tt.says == "" {
				a.scales(4)
				return
			}
			a.refuses(4, tt.says)
			a.repartitions("totals") // beside the store
			a.has("totals", KeyValue, by(twoLongs))
			a.refuses(4, tt.says)
		})
	}
}

func TestAStoreBehindAPurgedRepartitionTopicIsDeclared(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.repartitions("totals")
	a.has("totals", KeyValue, by(page))
	a.has("large-totals", KeyValue, by(page)[:9])
	a.feeds["large-totals"] = []string{"app-totals" + repartition}
	a.scales(2)
}

func TestTheSidesOfAJoin(t *testing.T) {
	t.Run("other bytes", func(t *testing.T) {
		a := newStopped(t, 1)
		a.joins(spaced, compact)
		a.refuses(2, "the input orders and the store names "+respelt)
	})
	t.Run("other bytes with the classic protocol", func(t *testing.T) {
		a := newStopped(t, 1)
		a.joins(spaced, compact)
		a.stored = nil
		a.refuses(2, respelt)
		a.feeds["names"] = []string{"names"}
		a.scales(2)
	})
	t.Run("disjoint", func(t *testing.T) {
		a := newStopped(t, 1)
		a.joins(user, page)
		a.refuses(2, `have no key in common: orders has keys such as "user1", and names has keys such as "page0"`)
		a.purge("names", 0, 20)
		a.write("orders", 1, by(page)[:1])
		a.scales(2)
	})
	t.Run("disjoint with the classic protocol", func(t *testing.T) {
		a := newStopped(t, 1)
		a.joins(user, page)
		a.stored = nil
		a.refuses(2, "have no key in common")
		a.feeds["names"] = []string{"names"}
		a.scales(2)
	})
	t.Run("disjoint in two partitions", func(t *testing.T) {
		a := newStopped(t, 2)
		a.joins(spaced, compact)
		a.scales(2)
	})
}

func TestOnlyWindowsBehindARepartitionTopicNeedConsent(t *testing.T) {
	for name, tt := range map[string]struct {
		topic, store string
		entries      []keyed
		behind       bool
	}{
		"an empty aggregation":     {"hourly", "hourly", nil, true},
		"an empty join":            {"paid-right", "paid-this-join-store", nil, true},
		"a topic with a name":      {"pages", "hourly", windowsBy(page), true},
		"by the receiver":          {"pages", "hourly", windowsBy(func(n int) string { return user((n + 7) % 40) }), true},
		"beside the topic":         {"pages", "hourly", windowsBy(user), false},
		"beside it without a sign": {"pages", "hourly", nil, false},
	} {
		for _, protocol := range []string{"classic", "streams"} {
			t.Run(name+"/"+protocol, func(t *testing.T) {
				a := newStopped(t, 1)
				a.reads("orders", by(user))
				a.repartitions(tt.topic)
				a.has(tt.store, Window, tt.entries)
				first, second := reading(tt.store, "orders"), topology.Subtopology{RepartitionSources: internalTopics(tt.topic + repartition)}
				first.RepartitionSinks = []string{"app-" + tt.topic + repartition}
				if tt.behind {
					first.Changelogs, second.Changelogs = nil, first.Changelogs
					a.feeds[tt.store] = first.RepartitionSinks
				}
				if protocol == "streams" {
					a.storeTopology(first, second)
				}
				if tt.behind {
					a.refuses(2, "has windows behind a repartition topic")
					a.request.AcceptLate = true
					a.diesAt("cut", 2)
					a.request.AcceptLate = false
				}
				a.scales(2)
			})
		}
	}
}

func TestWindowsOfTasksThatReadAnInputAndARepartitionTopic(t *testing.T) {
	for _, protocol := range []string{"classic", "streams"} {
		t.Run(protocol, func(t *testing.T) {
			a := newStopped(t, 1)
			a.reads("users", by(user))
			a.repartitions("views")
			a.has("hourly", Window, windowsBy(user))
			a.assigned = map[string]int32{"users": 1, "app-views" + repartition: 1}
			if protocol == "streams" {
				both := reading("hourly", "users")
				both.RepartitionSources = internalTopics("views" + repartition)
				both.RepartitionSinks = []string{"app-views" + repartition}
				a.assigned = nil
				a.storeTopology(both)
			}
			a.feeds["hourly"] = []string{"users"}
			_, err := a.command(nil).plan(2)
			require.NoError(t, err)
			a.feeds["hourly"] = []string{"users", "app-views" + repartition}
			a.refuses(2, "has windows behind a repartition topic")
		})
	}
}

func TestWindowsWithOtherBytesAreNotTakenToLieBehindARepartitionTopic(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(spaced))
	a.repartitions("pages")
	a.has("hourly", Window, windowsBy(compact))
	_, err := a.command(nil).plan(2)
	require.ErrorContains(t, err, respelt)
	require.NotContains(t, err.Error(), "has windows behind")
}

// The repartitioned side of a join has the keys and may have the timestamps of the other side.
func TestAJoinBehindARepartitionTopicOfAStoppedClassicApplication(t *testing.T) {
	const store = "KSTREAM-JOINTHIS-0000000008-store"
	a := newStopped(t, 1)
	a.reads("orders", by(page))
	a.reads("payments", by(user))
	a.repartitions("KSTREAM-KEY-SELECT-0000000002")
	a.has(store, Window, windowsBy(user))
	a.feeds[store] = []string{"payments", "app-KSTREAM-KEY-SELECT-0000000002" + repartition}
	a.refuses(2, "has windows behind a repartition topic")
	a.feeds[store] = []string{"payments"}
	a.scales(2)
}

func TestRefusedStoresGetOnlyTheirTrueReason(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.repartitions("KTABLE-FK-JOIN-SUBSCRIPTION-1")
	a.write("app-KTABLE-FK-JOIN-SUBSCRIPTION-1"+repartition, 1, by(page))
	a.store("KTABLE-FK-JOIN-SUBSCRIPTION-1"+changelog, 1, "compact", windowsBy(page))
	a.topic("app-fixed"+repartition, 2, "delete")
	a.topic("app-behind"+changelog, 2, "compact")
	a.declared.Repartitions["fixed"] = KeyValue
	a.feeds["KTABLE-FK-JOIN-SUBSCRIPTION-1"] = []string{"orders"}
	s, err := a.command(nil).plan(2)
	require.ErrorContains(t, err, "has a fixed size")
	require.ErrorContains(t, err, "foreign-key join")
	require.Len(t, s.Report().Refusals, 2)
}

func withoutKey() []keyed {
	record := entry(0, "", "")
	record.record.Key = nil
	return []keyed{record}
}

func TestRecordsWithoutAKeyKeepTheRuleOfTheirFirstScaling(t *testing.T) {
	for accepted, says := range map[bool]string{false: "the tasks from 2 on get none of them", true: "lose their order"} {
		t.Run(says, func(t *testing.T) {
			a := newStopped(t, 2)
			a.reads("orders", slices.Concat(by(user), withoutKey()))
			a.request.AcceptUnordered = accepted
			for _, factor := range []int32{2, 4} {
				require.Contains(t, strings.Join(a.scales(factor).Warnings, "\n"), says)
				require.Equal(t, accepted, a.record().View("orders").PartitionFor(1, nil, 7) != 1)
				a.request.AcceptUnordered = !accepted
			}
		})
	}
}

func TestAPlanHasAllRefusals(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", withoutKey())
	a.repartitions("hourly")
	a.has("hourly", Window, windowsBy(page))
	a.commit("app", "orders", 0, -1, "")
	a.declared, a.group.Members = Move{}, 3
	report := func() Report {
		s, err := a.command(nil).plan(8)
		require.EqualError(t, err, strings.Join(s.Report().Refusals, "\n"))
		return s.Report()
	}
	flags := []string{"--repartition=hourly=resize", "--store=hourly=window", "--accept-late-records", "--assume-earliest"}
	r := report()
	require.ElementsMatch(t, flags, r.MissingFlags)
	require.True(t, r.FlagsSuffice)
	require.Equal(t, &LoadReport{Instances: 3, Before: 1, After: 8, PerInstance: 3}, r.Load)

	a.topic("app-former"+changelog, 5, "compact")
	r = report()
	require.Len(t, r.Refusals, len(flags)+1)
	require.False(t, r.FlagsSuffice)

	a.declared.Stores = map[string]Kind{"hourly": KeyValue}
	a.refuses(8, "its keys are those of a window store")
}

func TestATopicOfFixedSizeIsOfferedOnlyKeep(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.topic("app-fixed"+repartition, 2, "delete")
	a.assigned = map[string]int32{"orders": 0, "app-fixed" + repartition: 1}
	for range 2 {
		s, err := a.command(nil).plan(2)
		require.EqualError(t, err, errFixedSize("app-fixed"+repartition).Error()+". To leave those tasks as they are and scale the rest, add --repartition fixed=keep")
		require.Equal(t, []string{"--repartition=fixed=keep"}, s.Report().MissingFlags)
		a.storeTopology(topology.Subtopology{Sources: []string{"orders"}, RepartitionSinks: []string{"app-fixed" + repartition}},
			topology.Subtopology{RepartitionSources: []topology.InternalTopic{{Name: "app-fixed" + repartition, Partitions: 2}}})
	}
}

func TestAProofOutlastsThePurgeOfItsRecords(t *testing.T) {
	const topic = "app-totals" + repartition
	a := newStopped(t, 1)
	a.reads("orders", by(user))
	a.reads(topic, by(page))
	a.declared.Repartitions["totals"] = KeyValue
	a.store("totals"+changelog, 1, "compact", by(page))
	s, err := a.command(nil).plan(2)
	require.NoError(t, err)
	require.Equal(t, []string{"--store=totals=key-value"}, s.Report().ProvenFlags)

	require.NoError(t, a.command(events{"copying": func(*command) {
		a.write(topic, 1, by(compact))
		a.write("app-totals"+changelog, 1, by(compact))
		a.purge(topic, 0, 80)
	}}).scale(2))
}
