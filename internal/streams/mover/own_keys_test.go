package mover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/storekey"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// resolverFunc stands in for a program. It fails where it returns nil.
type resolverFunc func(*kgo.Record) []byte

func (f resolverFunc) Owners(_ context.Context, entries []*kgo.Record) (owners [][]byte, _ error) {
	for _, r := range entries {
		owner := f(r)
		if owner == nil {
			return nil, errors.New("the program has ended")
		}
		owners = append(owners, owner)
	}
	return owners, nil
}

func byValue(r *kgo.Record) []byte { return r.Value }

func exits(*kgo.Record) []byte { return nil }

func oneOwner(*kgo.Record) []byte { return []byte(user(1)) }

// spans is an application whose stores have the ids of spans as keys. Only the values name the owners.
type spans struct {
	*scaled
	program resolverFunc
}

func newSpans(w *world, partitions int32) *spans {
	a := &spans{w.runningEmpty(partitions), byValue}
	current := resolverFunc(func(r *kgo.Record) []byte { return a.program(r) })
	a.declared.StoreKeys = map[string]storekey.Resolver{"counts": current, "hourly": current}
	a.round()
	a.round()
	return a
}

func span(n int) string { return fmt.Sprint("span-", n) }

// round adds 40 spans, and deletes some of the last round, unless the application is paused.
func (a *spans) round() {
	if a.record().Paused() {
		return
	}
	var changes []keyed
	for range 40 {
		n := a.updates
		changes = append(changes, a.owned(user(n%40), span(n)))
		if n >= 40 && n%3 == 0 {
			changes = append(changes, deleted(entry(n, user(n%40), span(n-40))))
		}
	}
	a.put(changes...)
}

func (a *spans) owned(owner, key string) keyed {
	e := entry(a.updates, owner, key)
	e.record.Value = []byte(owner)
	a.updates++
	return e
}

func deleted(e keyed) keyed {
	e.record.Value = nil
	return e
}

// put writes entries to both stores, and their records to the input.
func (a *spans) put(changes ...keyed) {
	w := *a.world
	w.client = a.connect()
	input := slices.Clone(changes)
	for i := range input {
		input[i].record.Key = []byte(input[i].key)
	}
	w.write("orders", a.partitions, input)
	for name, suffix := range map[string][]byte{counts: nil, hourly: window(0)} {
		all := slices.Clone(changes)
		for i := range all {
			all[i].record.Key = slices.Concat(all[i].record.Key, suffix)
			a.state[name][string(all[i].record.Key)] = all[i]
		}
		w.write(name, a.tasks(), all)
	}
}

func TestOwnKeysAreFollowedThroughCrashesAndBack(t *testing.T) {
	for i, point := range []string{"Copying 2", "warming", "before cut", "cut", "Writing tombstones 2", "shown"} {
		t.Run(point, func(t *testing.T) {
			w, partitions := newWorld(t), int32(1+i%3)
			if partitions == 3 {
				w.byCRC = 3
			}
			a := newSpans(w, partitions)
			for _, factor := range []int32{2, 4} {
				a.diesAt(point, factor)
				require.Greater(t, a.journalVersion(), 1, "v0.4.0 must not resume")
				a.endLease()
				a.round()
				a.kafka.Compact() // which leaves tombstones without their values
				if a.record().Phase >= scale.Cut {
					a.program = exits
				}
				a.scales(factor)
				a.program = byValue
				a.round()
			}
			a.movesBack()
		})
	}
}

func TestOwnKeysArriveDuringTheCopy(t *testing.T) {
	a := newSpans(newWorld(t), 1)
	round := func(*command) { a.round() }
	c := a.command(events{"Copying 1": round, "before draining": round, "cut": func(*command) { a.program = exits }})
	require.NoError(t, c.scale(4))
	require.Equal(t, "program", c.report.Stores[0].Verdict)
	a.requireState("app", 4)
	a.stops()
	require.NoError(t, a.command(nil).export(false))
}

func TestAProgramThatFailsInThePauseLetsTheApplicationGoOn(t *testing.T) {
	a := newSpans(newWorld(t), 2)
	err := a.command(events{"before draining": func(*command) {
		a.round()
		a.program = exits
	}}).scale(2)
	require.ErrorContains(t, err, "the store counts cannot follow --store-key: the program has ended")
	require.ErrorContains(t, err, "The application can run")
	require.Equal(t, scale.Open, a.record().Phase)
	a.requireState("app", 2)
	a.program = byValue
	a.scales(2)
}

func TestACorrectedProgramReplacesTheCopy(t *testing.T) {
	a := newSpans(newWorld(t), 1)
	a.declared.Stores = map[string]Kind{"counts": Program, "hourly": Program}
	a.program = func(r *kgo.Record) []byte { return []byte(user(int(r.Offset % 40))) }
	a.diesAt("warming", 4)
	a.program = byValue
	a.diesAt("cut", 4)
	a.declared = Move{}
	a.scales(4)
	a.declared.StoreKeys = map[string]storekey.Resolver{"counts": a.program, "hourly": a.program}
	a.movesBack()
}

func TestOwnKeysThatAreWrittenAfterTheCutover(t *testing.T) {
	for name, program := range map[string]resolverFunc{"deleted": byValue, "left": exits} {
		t.Run(name, func(t *testing.T) {
			a := newSpans(newWorld(t), 1)
			want := a.expected(a.state[counts], 2)
			require.NoError(t, a.command(events{"cut": func(*command) {
				a.program = program
				for n := range 8 {
					e := a.owned(user(n), span(1000+n))
					a.write(counts, 1, []keyed{e})
					if name == "left" || partitionOf(e.key, 2) == 0 {
						want[fmt.Sprintf("0 %q", e.record.Key)] = show(&e.record)
					}
				}
			}}).scale(2))
			require.Equal(t, want, a.restored(counts, 2))
		})
	}
}

// sharedByAll gives each of eight users a turn with one entry.
func (a *spans) sharedByAll(key string, deletes bool) {
	var changes []keyed
	for n := range 8 {
		e := a.owned(user(n), key)
		changes = append(changes, e)
		if deletes {
			changes = append(changes, deleted(e))
		}
	}
	a.put(changes...)
}

func TestRefusalsOfOwnKeys(t *testing.T) {
	without := func(a *spans) { a.declared.StoreKeys = nil }
	declared := func(program resolverFunc) func(*spans) {
		return func(a *spans) {
			a.program, a.declared.Stores = program, map[string]Kind{"counts": Program, "hourly": Program}
		}
	}
	for name, tt := range map[string]struct {
		partitions, scaledBy int32
		change               func(*spans)
		says                 string
	}{
		"no program":                  {1, 1, without, "add --store-key counts=PROGRAM"},
		"no program for two tasks":    {2, 1, without, "add --store-key counts=PROGRAM"},
		"no program the second time":  {1, 2, without, "needs --store-key counts=PROGRAM"},
		"an unknown store":            {1, 1, func(a *spans) { a.declared.StoreKeys["cuonts"] = a.program }, `--store-key names "cuonts"`},
		"keys that no record has":     {1, 1, declared(func(r *kgo.Record) []byte { return r.Key }), "has other keys than its input"},
		"other bytes":                 {1, 1, declared(func(r *kgo.Record) []byte { return bytes.ToUpper(r.Value) }), "equal keys with different bytes"},
		"the key of another task":     {2, 1, declared(oneOwner), "the answers of its program"},
		"the key of another record":   {1, 1, func(a *spans) { a.program = oneOwner }, "the timestamp of a record with another key"},
		"another program than before": {1, 2, declared(oneOwner), "to other tasks than the last scaling did"},
		"an expired input":            {1, 1, func(a *spans) { a.purge("orders", 0, -1) }, "add --store counts=program"},
		"a total":                     {1, 1, func(a *spans) { a.sharedByAll("total", false) }, "different keys share that entry"},
		"a lock":                      {1, 1, func(a *spans) { a.sharedByAll("lock", true) }, "different keys share that entry"},
		"one key in two tasks":        {2, 1, func(a *spans) { a.put(a.owned(userOf(0), "max"), a.owned(userOf(1), "max")) }, "is also in partition 0"},
	} {
		t.Run(name, func(t *testing.T) {
			a := newSpans(newWorld(t), tt.partitions)
			if tt.scaledBy > 1 {
				a.scales(tt.scaledBy)
			}
			tt.change(a)
			a.refuses(4, tt.says)
		})
	}
}

// userOf returns a record key of one of two tasks.
func userOf(task int32) string {
	for n := 0; ; n++ {
		if partitionOf(user(n), 2) == task {
			return user(n)
		}
	}
}

func TestTheWayBackRefusesOnlyEntriesThatWouldCollide(t *testing.T) {
	a := newSpans(newWorld(t), 1)
	a.scales(2)
	a.sharedByAll("lock", true)
	a.put(deleted(a.owned(userOf(1), "first")), a.owned(userOf(0), "first"))
	a.put(a.owned(userOf(0), "max"), a.owned(userOf(1), "max"))
	_, err := a.planWayBack()
	require.ErrorContains(t, err, "one would replace the other")
	a.put(deleted(a.owned(userOf(0), "max")), a.owned(userOf(1), "max"))
	a.movesBack()
}

func TestOwnKeysMoveToAView(t *testing.T) {
	w, all := newWorld(t), entries(user, func(n int) string { return user(n) + "|book" })
	m := w.orders(2, 3, entries(user, user))
	all = append(all, deleted(all[3]))
	w.store("seen"+changelog, 2, "compact", all)
	m.StoreKeys = map[string]storekey.Resolver{"seen": resolverFunc(func(r *kgo.Record) []byte { return bytes.TrimSuffix(r.Key, []byte("|book")) })}
	w.set("app-seen"+changelog, compactionLagConfig, "90000000")
	w.requireRefusal(m, "is versioned")
	w.set("app-seen"+changelog, compactionLagConfig, "0")
	w.requireMove(m)
	w.requireCopy("new-seen"+changelog, 6, all)
}

func TestAScaledStoreGetsKeysOfItsOwn(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	e := entry(1, "key-1", "key-1|book")
	w := *a.world
	w.client = a.connect()
	w.write(counts, 2, []keyed{e})
	a.state[counts]["key-1|book"] = e
	a.declared.StoreKeys = map[string]storekey.Resolver{"counts": resolverFunc(func(r *kgo.Record) []byte { return bytes.TrimSuffix(r.Key, []byte("|book")) })}
	a.scales(8)
}

func enveloped(key string) string { return `{"schema":{},"payload":` + key + "}" }

// hasEnvelopes makes a table whose program restores the envelope that the application's serde drops.
func (a *scaled) hasEnvelopes(table string) { a.hasInputKeys(table, enveloped) }

func (a *scaled) hasInputKeys(table string, spell func(key string) string) {
	all := by(nameKey)
	for i := range all {
		all[i].record.Key = []byte(spell(all[i].key))
	}
	a.purge(table, 0, -1)
	a.write(table, 1, all)
	a.declared.Stores[table] = Program
	a.declared.StoreKeys = map[string]storekey.Resolver{table: resolverFunc(func(r *kgo.Record) []byte { return []byte(spell(string(r.Key))) })}
}

// Subscriptions and repartitioned records have the bytes of the serde, and would miss the entries that follow the input.
func TestAProgramDoesNotRespellAJoinedTable(t *testing.T) {
	const says = "the store names has the keys of its input in other bytes"
	t.Run("by foreign key", func(t *testing.T) {
		a := newStopped(t, 1)
		a.joinsByForeignKey(a.subscribed(innerJoin, orderKey, nameKey, 1))
		a.hasEnvelopes("names")
		a.declared.Stores[subscriptions] = Subscriptions
		a.refuses(2, says)
	})
	t.Run("behind a repartition topic", func(t *testing.T) {
		a := newStopped(t, 1)
		a.reads("names", by(nameKey))
		a.has("names", KeyValue, by(nameKey))
		a.hasEnvelopes("names")
		a.store("by-name"+repartition, 1, "delete", nil)
		a.declared.Repartitions["by-name"] = KeyValue
		a.assigned = map[string]int32{"names": 0, "app-by-name" + repartition: 0}
		a.refuses(2, says)
		a.assigned["names"] = 1
		a.scales(2)
	})
}

// No rule tells that these owners only respell the keys, but the subscriptions have those keys.
func TestAProgramDoesNotPartAForeignTableFromItsSubscriptions(t *testing.T) {
	row := func(key string) string { return `{"customer_no":` + key + "}" }
	a := newStopped(t, 1)
	a.joinsByForeignKey(a.subscribed(innerJoin, orderKey, nameKey, 1))
	a.hasInputKeys("names", row)
	a.declared.Stores[subscriptions] = Subscriptions
	a.refuses(2, "the store names has keys of the foreign-key join")
}

// The ids of a store beside the primary table can equal those of that table by chance.
func TestAStoreBesideAJoinMayHaveKeysThatLookLikeItsOwners(t *testing.T) {
	a := newStopped(t, 1)
	a.joinsByForeignKey(a.subscribed(innerJoin, orderKey, nameKey, 1))
	lines, owners := by(orderKey), map[string][]byte{}
	for i := range lines {
		lines[i].record.Key = []byte(lines[(i+1)%len(lines)].key)
		owners[string(lines[i].record.Key)] = []byte(lines[i].key)
	}
	a.store("lines"+changelog, 1, "compact", lines)
	a.declared.Stores["lines"] = Program
	a.declared.StoreKeys = map[string]storekey.Resolver{"lines": resolverFunc(func(r *kgo.Record) []byte { return owners[string(r.Key)] })}
	a.scales(2)
}
