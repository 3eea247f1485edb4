package mover

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// entries returns 40 records. The nth belongs to the task of recordKey(n), and has key(n).
func entries(recordKey, key func(n int) string) []keyed {
	all := make([]keyed, 40)
	for n := range all {
		all[n] = entry(n, recordKey(n), key(n))
	}
	return all
}

func user(n int) string     { return fmt.Sprint("user", n+1) }
func long(n int) string     { return string(binary.BigEndian.AppendUint64(nil, uint64(n))) }
func twoLongs(n int) string { return long(1000+n) + long(n) }

// Each of these stores is written by the tasks of the input, under a key that does not say by which.
func TestStoresWithOtherKeysAreRefused(t *testing.T) {
	const notFound = "the store seen has other keys than its input"
	for name, tt := range map[string]struct {
		key  func(n int) string
		says string
	}{
		"a composite key":   {func(n int) string { return user(n) + "|book" }, `the key "user1|book" at offset 0 of partition 0 of its changelog, while orders has keys such as "user1"`},
		"a key and a slash": {func(n int) string { return fmt.Sprint(user(n), "/", n) }, notFound},
		"from the value":    {func(n int) string { return fmt.Sprint("product", n%7) }, notFound},
		"another serde":     {func(n int) string { return `"` + user(n) + `"` }, "equal keys with different bytes"},
		"one total among the users": {func(n int) string {
			if n == 20 {
				return "total"
			}
			return user(n)
		}, `No record has the key "total"`},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			m := w.orders(1, 4, entries(user, user))
			w.store("seen"+changelog, 1, "compact", entries(user, tt.key))
			w.requireRefusal(m, tt.says)
			m.Stores = map[string]Kind{"seen": KeyValue}
			w.requireRefusal(m, tt.says)
		})
	}
}

// A timestamp extractor can give the same picture, so a flag decides.
func TestAStoreByTheReceiverWhoIsAUserTooNeedsAFlag(t *testing.T) {
	w := newWorld(t)
	m := w.orders(1, 4, entries(user, user))
	w.store("seen"+changelog, 1, "compact", entries(user, func(n int) string { return user((n + 7) % 40) }))
	w.requireRefusal(m, "cannot tell how the store seen is keyed", "have the timestamp of a record with another key", "--store seen=key-value")
}

// With several partitions the entries are in the wrong ones, and no flag helps.
func TestMisplacedEntriesAreRefused(t *testing.T) {
	w := newWorld(t)
	m := w.orders(2, 4, entries(user, user))
	w.store("seen"+changelog, 2, "compact", entries(user, func(n int) string { return user(n) + "|book" }))
	w.requireRefusal(m, "the topic app-seen-changelog cannot be divided by key", "are not where the default partitioner puts their key")
	m.Stores = map[string]Kind{"seen": KeyValue}
	w.requireRefusal(m, "are not where the default partitioner puts their key")
}

func TestPlacementAsEvidence(t *testing.T) {
	t.Run("the input has expired", func(t *testing.T) {
		w := newWorld(t)
		m := w.orders(2, 4, nil)
		w.store("counts"+changelog, 2, "compact", entries(user, user))
		w.requireMove(m)
		w.requireCopy("new-counts"+changelog, 8, entries(user, user))
	})
	t.Run("a few entries lie right by chance", func(t *testing.T) {
		w := newWorld(t)
		m := w.orders(2, 4, entries(user, user))
		w.store("seen"+changelog, 2, "compact", []keyed{entry(0, "user1|book", "user1|book"), entry(1, "user2|book", "user2|book")})
		w.requireRefusal(m, "the store seen has other keys than its input")
	})
	// The view would divide the orders by their own key.
	t.Run("orders are partitioned by a customer who is not their key", func(t *testing.T) {
		w := newWorld(t)
		m := w.orders(2, 4, entries(user, func(n int) string { return fmt.Sprint("order", n) }))
		w.store("counts"+changelog, 2, "compact", entries(user, user))
		w.requireRefusal(m, "the store counts has other keys than its input")
	})
}

// The kind follows from the keys of the whole topic, and neither from its cleanup policy nor from the look of one key.
func TestKinds(t *testing.T) {
	// Such a start ends in the bytes that a session's start begins with.
	const nearMultiple = 400<<32 + 20_000
	small := func(n int) string { return long(30_000 + n) }
	smallLongWindow := func(n int) string { return small(n) + long(nearMultiple+n%2*3_600_000) + "\x00\x00\x00\x00" }
	sessionOf := func(n int) string { return long(n) + string(session(n)) }
	for name, tt := range map[string]struct {
		recordKey, key func(n int) string
		policy         string
		kind           Kind
	}{
		"two longs with a retention":      {twoLongs, twoLongs, windows, KeyValue},
		"text with a retention":           {user, user, windows, KeyValue},
		"windows of small longs":          {small, smallLongWindow, windows, Window},
		"sessions of small longs":         {long, sessionOf, windows, Session},
		"windows that are only compacted": {small, smallLongWindow, "compact", Window},
	} {
		for _, partitions := range []int32{1, 2} {
			t.Run(fmt.Sprint(name, "/", partitions), func(t *testing.T) {
				w := newWorld(t)
				m := w.orders(partitions, 4, entries(tt.recordKey, tt.recordKey))
				w.store("state"+changelog, partitions, tt.policy, entries(tt.recordKey, tt.key))
				topics := w.requireMove(m)
				w.requireCopy("new-state"+changelog, 4*partitions, entries(tt.recordKey, tt.key))
				require.Equal(t, tt.kind, topics[0].Kind)
			})
		}
	}
}

func TestDeclaredKinds(t *testing.T) {
	w := newWorld(t)
	m := w.orders(1, 4, nil) // the records have expired
	w.store("pairs"+changelog, 1, windows, entries(twoLongs, twoLongs))
	w.store("windows"+changelog, 1, windows, written(60, window))
	w.store("counts"+changelog, 1, "compact", written(60, none))
	w.requireRefusal(m, "--store pairs=", "--store windows=", "--store counts=")
	m.Stores = map[string]Kind{"pairs": KeyValue, "windows": Window, "counts": Session}
	w.requireRefusal(m, `the store counts is not a session store: 60 of its 60 entries have keys of another form, such as the key "key-0"`)
	m.Stores["counts"] = KeyValue
	w.requireMove(m)
	w.requireCopy("new-pairs"+changelog, 4, entries(twoLongs, twoLongs))
	w.requireCopy("new-windows"+changelog, 4, written(60, window))
	w.requireCopy("new-counts"+changelog, 4, written(60, none))
}

func TestKeysThatFitTwoKinds(t *testing.T) {
	w := newWorld(t)
	key := func(n int) string { return user(n) + string(window(n)) }
	m := w.orders(1, 4, append(entries(user, user), entries(key, key)...))
	w.store("state"+changelog, 1, windows, entries(user, key))
	w.requireRefusal(m, "its keys fit both key-value and window")
}

func TestStoresOfOperationsWithKeysOfTheirOwn(t *testing.T) {
	withHeader := func(value byte) []keyed {
		all := entries(user, user)
		for i := range all {
			all[i].record.Headers = []kgo.RecordHeader{{Key: "v", Value: []byte{value}}}
		}
		return all
	}
	for name, tt := range map[string]struct {
		store   string
		entries []keyed
		says    string // "": it is moved
	}{
		"suppress":                 {"KTABLE-SUPPRESS-STATE-STORE-0000000004", nil, ""},
		"suppress with a name":     {"late-store", withHeader(3), ""},
		"a left join":              {"KSTREAM-OUTERSHARED-0000000004-store", nil, ""},
		"one with a name":          {"orders-left-shared-join-store", nil, ""},
		"a foreign key":            {"KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-0000000010", nil, "foreign-key join"},
		"a grace period":           {"names-Buffer", nil, "join with a grace period"},
		"the header of a position": {"counts", withHeader(0), ""},
		"a name like a join's":     {"newsletter-subscription-store", entries(user, user), ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			m := w.orders(1, 4, entries(user, user))
			w.store(tt.store+changelog, 1, "compact", tt.entries)
			if tt.says != "" {
				w.requireRefusal(m, "the store "+tt.store, tt.says)
				return
			}
			w.requireMove(m)
			w.requireCopy("new-"+tt.store+changelog, 4, tt.entries)
		})
	}
}

func TestStoresBehindARepartition(t *testing.T) {
	product := func(n int) string { return fmt.Sprint("product", n%7) }
	setUp := func(t *testing.T, topic, store string, key func(int) string) (*world, Move) {
		t.Helper()
		w := newWorld(t)
		m := w.orders(1, 4, entries(user, user))
		w.store(topic+repartition, 1, "delete", entries(product, product))
		w.commit("app", "app-"+topic+repartition, 0, 40, "")
		w.store(store+changelog, 1, "compact", entries(product, key))
		return w, m
	}
	t.Run("an aggregation", func(t *testing.T) {
		w, m := setUp(t, "counts", "counts", product)
		w.requireMove(m)
		w.requireCopy("new-counts"+changelog, 4, entries(product, product))
	})
	t.Run("the repartition topic is purged", func(t *testing.T) {
		w, m := setUp(t, "counts", "counts", product)
		w.purge("app-counts"+repartition, 0, 40)
		w.requireRefusal(m, "--store counts=key-value")
	})
	t.Run("keyed as the input, which its tasks do not read", func(t *testing.T) {
		w, m := setUp(t, "by-product", "seen", user)
		m.Repartitions = map[string]Kind{"by-product": KeyValue}
		w.requireRefusal(m, "cannot tell how the store seen is keyed: its tasks may read the input or a repartition topic")
	})
	// withNumberOfPartitions(1) looks like no number at all, and the application does not start on another.
	for _, topic := range []string{"KSTREAM-REPARTITION-0000000002", "by-product"} {
		t.Run("a size that may be fixed: "+topic, func(t *testing.T) {
			const store = "KSTREAM-AGGREGATE-STATE-STORE-0000000005"
			w, m := setUp(t, topic, store, product)
			w.store("counts"+changelog, 1, "compact", entries(user, user))
			w.requireRefusal(m, "--repartition "+topic+"=keep")
			m.Repartitions = map[string]Kind{topic: Keep}
			w.requireRefusal(m, "the store "+store+" is keyed: it may lie behind "+topic+", which keeps its size")
			m.Stores = map[string]Kind{store: Keep, "counts": KeyValue}
			w.requireMove(m)
			w.requireCopy("new-"+topic+repartition, 1, nil)
			w.requireCopy("new-"+store+changelog, 1, entries(product, product))
			w.requireCopy("new-counts"+changelog, 4, entries(user, user))
		})
	}
}

// A topic that keeps its size is copied partition by partition, whatever its keys are.
func TestTopicsOfAnotherSizeAreNotDivided(t *testing.T) {
	w := newWorld(t)
	m := w.orders(1, 4, entries(user, user))
	w.store("counts"+changelog, 1, "compact", entries(user, user))
	seen := entries(user, func(n int) string { return user(n) + "|book" })
	w.store("seen"+changelog, 3, "compact", seen)
	w.requireMove(m)
	w.requireCopy("new-seen"+changelog, 3, seen)
}
