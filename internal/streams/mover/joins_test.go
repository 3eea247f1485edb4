package mover

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/view"
)

const registrations, subscriptions, responses = "j-subscription-registration-topic", "j-subscription-store", "j-subscription-response-topic"

// The first bytes of subscriptions without a hash.
const innerJoin, leftJoin, laterVersion = "\x81\x03", "\x81\x02", "\x82\x03"

func orderKey(n int) string { return fmt.Sprintf(`{"order":%d}`, n) }

func nameKey(n int) string { return fmt.Sprintf(`{"name":%d}`, n) }

// subscribed returns the entries of a join whose primary table has so many partitions.
func (w *world) subscribed(head string, primary, foreign func(int) string, partitions int32) (all []keyed) {
	for n := range 40 {
		length := binary.BigEndian.AppendUint32(nil, uint32(len(foreign(n/2))))
		e := entry(n, foreign(n/2), string(length)+foreign(n/2)+primary(n))
		e.record.Value = binary.BigEndian.AppendUint32([]byte(head+primary(n)), uint32(w.taskOf(primary(n), partitions)))
		all = append(all, e)
	}
	return all
}

// joinsByForeignKey adds two tables and their join.
func (a *scaled) joinsByForeignKey(entries []keyed) {
	keys := map[string]func(int) string{"orders": orderKey, "names": nameKey}
	for _, table := range []string{"orders", "names"} { // the description puts further stores behind the first
		a.reads(table, by(keys[table]))
		a.has(table, KeyValue, by(keys[table]))
	}
	a.store(registrations, a.partitions, "delete", nil)
	a.store(responses, a.partitions, "delete", nil)
	a.store(subscriptions+changelog, a.partitions, "compact", entries)
	state := map[string]keyed{}
	for _, e := range entries {
		state[string(e.record.Key)] = e
	}
	a.state = map[string]map[string]keyed{"app-" + subscriptions + changelog: state}
}

func TestSubscriptionsFollowTheirForeignKeyThroughCrashes(t *testing.T) {
	for i, point := range []string{"Copying 2", "cut", "Writing tombstones 2", "shown"} {
		t.Run(point, func(t *testing.T) {
			a := newStopped(t, 2)
			a.byCRC = int32(i % 2 * 2)
			a.declared.AssumeNoStreamPartitioner = true
			a.joinsByForeignKey(a.subscribed(leftJoin, orderKey, nameKey, 2))
			for _, factor := range []int32{2, 4} {
				a.diesAt(point, factor)
				a.endLease()
				a.scales(factor)
				require.True(t, a.record().Divided("app-"+responses).Repartition)
			}
			a.refusesExport("streams undo app")
		})
	}
}

func TestJoinsThatNoFlagDivides(t *testing.T) {
	spaced := func(key func(int) string) func(int) string { return func(n int) string { return "{ " + key(n)[1:] } }
	for says, tt := range map[string]struct {
		head             string
		primary, foreign func(int) string
	}{
		"no subscriptions of version 0 or 1":   {laterVersion, orderKey, nameKey},
		"the primary keys of " + responses:     {innerJoin, spaced(orderKey), nameKey},
		"the foreign keys of " + subscriptions: {innerJoin, orderKey, spaced(nameKey)},
		"no table has the primary keys":        {innerJoin, func(n int) string { return orderKey(n) + string(session(n)) }, nameKey},
	} {
		t.Run(says, func(t *testing.T) {
			a := newStopped(t, 1)
			a.joinsByForeignKey(a.subscribed(tt.head, tt.primary, tt.foreign, 1))
			a.declared.Stores[subscriptions], a.declared.Repartitions[responses] = Subscriptions, KeyValue
			a.refuses(2, says)
		})
	}
}

func TestAJoinWithoutEvidenceNeedsDeclarations(t *testing.T) {
	a := newStopped(t, 2)
	a.joinsByForeignKey(nil)
	a.refuses(2, "--repartition="+responses+"=resize")
	a.declared.Repartitions[responses] = KeyValue
	a.refuses(2, "--store="+subscriptions+"=subscriptions")
	a.declared.Stores[subscriptions] = KeyValue
	a.refuses(2, "is not a key-value store")
	a.declared.Stores[subscriptions] = Subscriptions
	a.scales(2)
}

func TestAJoinNeedsConsent(t *testing.T) {
	a := newStopped(t, 1)
	a.joinsByForeignKey(a.subscribed(leftJoin, orderKey, nameKey, 1))
	a.refuses(2, "may be a left join")
	a.request.AcceptUnordered = true
	a.has("hourly", Window, windowsBy(orderKey))
	a.feeds["hourly"] = []string{"orders", "app-" + responses}
	a.refuses(2, "its records come through app-"+responses)
	a.request.AcceptLate = true
	a.scales(2)
}

func TestEitherTableOfAJoinCanBeKept(t *testing.T) {
	for _, tt := range []struct{ kept, head, divided, whole string }{
		{"names", innerJoin, responses, registrations}, {"orders", innerJoin, registrations, responses}, {"names", laterVersion, "", ""},
	} {
		t.Run(tt.kept, func(t *testing.T) {
			a := newStopped(t, 2)
			a.joinsByForeignKey(a.subscribed(tt.head, orderKey, nameKey, 2))
			orders, names := reading("orders", "orders"), reading("names", "names")
			orders.RepartitionSinks, orders.RepartitionSources = []string{"app-" + registrations}, internalTopics(responses)
			names.RepartitionSinks, names.RepartitionSources = []string{"app-" + responses}, internalTopics(registrations)
			names.Changelogs = append(names.Changelogs, internalTopics(subscriptions+changelog)...)
			a.storeTopology(orders, names)
			a.declared.Stores[tt.kept] = Keep
			if tt.head == laterVersion {
				a.refuses(2, "no subscriptions of version 0 or 1")
				return
			}
			require.NoError(t, a.command(nil).scale(2))
			require.NotNil(t, a.record().Divided("app-"+tt.divided))
			require.Nil(t, a.record().Divided("app-"+tt.whole))
			a.requireState("app", a.record().TasksOf("names"))
		})
	}
}

func TestAJoinWithoutOneOfItsTopicsIsRefused(t *testing.T) {
	a := newStopped(t, 1)
	a.reads("orders", by(orderKey))
	a.store(responses, 1, "delete", nil)
	a.refuses(2, "which needs app-"+registrations)
}

// Its topics have a partition for each task, as in a join that a scaled application has added.
func TestAJoinMovesToFewerPartitionsOnly(t *testing.T) {
	w := newWorld(t)
	w.topic("orders", 2, "delete")
	unread := func(partitions int32) []keyed {
		all := w.subscribed(innerJoin, orderKey, nameKey, partitions)
		for i := range all {
			all[i].record.Key = []byte(all[i].key)
		}
		return all
	}
	w.store(registrations, 4, "delete", unread(4))
	w.store(responses, 4, "delete", by(orderKey))
	w.store(subscriptions+changelog, 4, "compact", w.subscribed(innerJoin, orderKey, nameKey, 4))
	from := w.view("orders", 2, 2)
	w.requireRefusal(moveOf(from, w.view("orders", 2, 4)), "use streams scale")
	w.requireMove(moveOf(from, view.Whole("orders", 2)))
	for topic, want := range map[string][]keyed{
		registrations: unread(2), responses: by(orderKey), subscriptions + changelog: w.subscribed(innerJoin, orderKey, nameKey, 2),
	} {
		w.requireCopy("new-"+topic, 2, sortedBy(want, func(k keyed) int32 { return partitionOf(k.key, 4) }))
	}
}
