package mover

import (
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/view"
)

// taskOf returns the one of so many tasks that reads the records of a key.
func (w *world) taskOf(key string, tasks int32) int32 {
	if w.byCRC == 0 {
		return partitionOf(key, tasks)
	}
	v := view.View{Partitions: w.byCRC, Factor: tasks / w.byCRC}
	hash := crc32.ChecksumIEEE
	if w.hash != nil {
		hash = w.hash
	}
	return v.PartitionFor(int32(hash([]byte(key))%uint32(w.byCRC)), []byte(key), 0)
}

func behindLibrdkafka(t *testing.T, partitions int32) *world {
	w := newWorld(t)
	w.byCRC = partitions
	return w
}

func (a *scaled) journalVersion() int {
	found, err := a.command(nil).application().look(a.t.Context())
	require.NoError(a.t, err)
	return found.journal.Version
}

func TestAnotherPartitionerIsFollowedThroughCrashes(t *testing.T) {
	for _, point := range []string{"Copying 2", "cut", "Writing tombstones 2", "shown"} {
		t.Run(point, func(t *testing.T) {
			a := behindLibrdkafka(t, 3).running(3)
			for _, factor := range []int32{2, 4} {
				a.diesAt(point, factor)
				require.Equal(t, 2, a.journalVersion(), "v0.4.0 must not resume")
				a.endLease()
				a.process(30)
				a.kafka.Compact()
				a.scales(factor)
			}
		})
	}
}

func TestTheJournalRemembersAnotherPartitioner(t *testing.T) {
	a := behindLibrdkafka(t, 2).running(2)
	a.scales(2)
	a.stops()
	a.purge("orders", 0, -1)
	a.purge("orders", 1, -1)
	a.refusesExport("streams undo app")
	require.ErrorContains(t, a.command(nil).export(true), "no flag overrules that")
	a.group.Members = 1
	a.scales(4)
}

func TestTheWayBackWithAnotherPartitioner(t *testing.T) {
	a := behindLibrdkafka(t, 2).running(2)
	a.scales(2)
	a.diesAt("warming", 4)
	a.endLease()
	a.process(20)
	a.movesBack()
}

// The first journal is one that v0.4.0 could have written.
func TestAnotherPartitionerAppearsDuringALaterScaling(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	require.Equal(t, 1, a.journalVersion())
	a.declared.AssumeNoStreamPartitioner = true
	other := *a.world
	other.byCRC, other.client = 2, a.connect()
	users := entries(user, user)
	a.diesAt("warming", 4)
	require.Error(t, a.command(events{"cut": (*command).die, "draining": func(*command) {
		other.write("orders", 2, users)
		other.write(counts, 4, users)
	}}).scale(4))
	require.NoError(t, a.command(nil).scale(4))
	require.NoError(t, a.command(nil).scale(8))
	want := a.expected(a.state[counts], 16)
	for _, e := range users {
		want[fmt.Sprintf("%d %q", other.taskOf(e.key, 16), e.key)] = show(&e.record)
	}
	require.Equal(t, want, a.restored(counts, 16))
}

func TestEvidenceOfAnotherPartitioner(t *testing.T) {
	const misplaced = "are not where the default partitioner puts their key"
	users := entries(user, user)
	spelt := func(format string) []keyed {
		return entries(user, func(n int) string { return fmt.Sprintf(format, n) })
	}
	for name, tt := range map[string]struct {
		input, store []keyed
		says         string
	}{
		"the input has expired":          {nil, users, misplaced},
		"composite keys":                 {users, entries(user, func(n int) string { return user(n) + "|book" }), misplaced},
		"the keys of other partitions":   {users, entries(user, func(n int) string { return user((n + 7) % 40) }), misplaced},
		"two spellings in one partition": {append(spelt(`{"id": %d}`), spelt(`{"id":%d}`)...), spelt(`{"id":%d}`), "equal keys with different bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			w := behindLibrdkafka(t, 2)
			m := w.orders(2, 4, tt.input)
			w.store("seen"+changelog, 2, "compact", tt.store)
			w.requireRefusal(m, tt.says)
			m.Stores = map[string]Kind{"seen": KeyValue}
			w.requireRefusal(m, tt.says)
		})
	}
	t.Run("some keys have expired", func(t *testing.T) {
		w := behindLibrdkafka(t, 2)
		m := w.orders(2, 4, users)
		w.purge("orders", 0, 10)
		w.store("seen"+changelog, 2, "compact", users)
		w.requireRefusal(m, "--store seen=key-value")
		m.Stores = map[string]Kind{"seen": KeyValue}
		w.requireMove(m)
		w.requireCopy("new-seen"+changelog, 8, users)
	})
	t.Run("the input has grown", func(t *testing.T) {
		w := behindLibrdkafka(t, 2)
		m := w.orders(2, 4, users)
		w.store("seen"+changelog, 2, "compact", users)
		_, err := w.admin.UpdatePartitions(t.Context(), 4, "orders")
		require.NoError(t, err)
		m.Inputs[0].To = w.view("orders", 4, 2)
		w.requireRefusal(m, misplaced)
	})
}

// Retention could explain that the input lacks the keys of the index, but not where they lie.
func TestOwnKeysBesideRecordKeysAreRefusedBehindLibrdkafka(t *testing.T) {
	w, users := behindLibrdkafka(t, 2), entries(user, user)
	m := w.orders(2, 4, users)
	w.purge("orders", 0, 10)
	w.store("seen"+changelog, 2, "compact", append(users, entries(user, func(n int) string { return fmt.Sprint("index|", n*n) })...))
	m.Stores = map[string]Kind{"seen": KeyValue}
	w.requireRefusal(m, "cannot be divided by key")
}

// Such a partitioner exists so that a processor can scan the orders of a user.
func TestAPartitionerByAPartOfTheKeyNeedsAFlag(t *testing.T) {
	w, orders := newWorld(t), entries(func(n int) string { return user(n % 8) }, func(n int) string { return fmt.Sprint(user(n%8), "|", n) })
	m := w.orders(2, 4, orders)
	w.store("seen"+changelog, 2, "compact", orders)
	w.requireRefusal(m, "keep different keys together")
	m.Stores = map[string]Kind{"seen": KeyValue}
	w.requireRefusal(m, "--assume-no-stream-partitioner")
	m.AssumeNoStreamPartitioner = true
	w.requireMove(m)
}

func TestAnotherPartitionerNeedsADeclarationThatNoneImitatesIt(t *testing.T) {
	const flag = "--assume-no-stream-partitioner"
	t.Run("in place", func(t *testing.T) {
		a := behindLibrdkafka(t, 2).running(2)
		a.declared.AssumeNoStreamPartitioner = false
		a.refuses(2, flag)
		s, _ := a.command(nil).plan(2)
		require.Equal(t, []string{flag}, s.Report().MissingFlags)
		require.True(t, s.Report().FlagsSuffice)
	})
	t.Run("without a store it is a warning", func(t *testing.T) {
		a := behindLibrdkafka(t, 2).running(2)
		a.declared.AssumeNoStreamPartitioner = false
		a.stored.Subtopologies[0].Changelogs = nil
		s, err := a.command(nil).plan(2)
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(s.Report().Warnings), "In a later release, a StreamPartitioner")
	})
	t.Run("an empty store", func(t *testing.T) {
		w := behindLibrdkafka(t, 2)
		m := w.orders(2, 4, entries(user, user))
		w.store("seen"+changelog, 2, "compact", nil)
		m.AssumeNoStreamPartitioner = false
		w.requireRefusal(m, flag)
	})
}

// Sarama has two ways to drop the sign of FNV-1a, which differ with three partitions. Neither needs --store.
func TestProducersWithFNV1a(t *testing.T) {
	for name, dropSign := range map[string]func(int32) int32{
		"negated": func(h int32) int32 { return max(h, -h) },
		"masked":  func(h int32) int32 { return h & math.MaxInt32 },
	} {
		behindSarama := func(t *testing.T) *world {
			w := behindLibrdkafka(t, 3)
			w.hash = func(key []byte) uint32 {
				h := fnv.New32a()
				h.Write(key)
				return uint32(dropSign(int32(h.Sum32())))
			}
			return w
		}
		t.Run(name, func(t *testing.T) {
			a := behindSarama(t).running(3)
			a.scales(2)
			a.process(30)
			a.scales(4)
			a.movesBack()
		})
		t.Run(name+", with entries that the hash puts elsewhere", func(t *testing.T) {
			w, users := behindSarama(t), entries(user, user)
			m := w.orders(3, 2, users)
			w.purge("orders", 0, 5)
			w.store("seen"+changelog, 3, "compact", append(users, entries(user, func(n int) string { return fmt.Sprint("index|", n*n) })...))
			m.Stores = map[string]Kind{"seen": KeyValue}
			w.requireRefusal(m, "cannot be divided by key")
		})
	}
}
