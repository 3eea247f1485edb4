package mover

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/streams/mover/taskmeta"
	"github.com/coordinatord/coordinatord/internal/view"
)

// metadata returns what Kafka Streams commits at a stream time, and with the time up to which the store "counts" has emitted.
func metadata(time int64, emitted ...int64) string {
	b := binary.BigEndian.AppendUint64([]byte{2}, uint64(time))
	for _, closed := range emitted {
		b = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, 1), 6), "counts"...)
		b = binary.BigEndian.AppendUint64(b, uint64(closed))
	}
	return base64.StdEncoding.EncodeToString(b)
}

func FuzzParseMetadata(f *testing.F) {
	for _, m := range []string{taskmeta.UnknownTime, metadata(5), metadata(5, 4)} {
		b, err := base64.StdEncoding.DecodeString(m)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, ok := taskmeta.Parse(base64.StdEncoding.EncodeToString(b)); ok {
			require.LessOrEqual(t, 1+8+len(m.Emitted)*(4+8), len(b))
		}
	})
}

// Without the metadata of its repartition topic, onWindowClose() emits the final results of all retained windows again.
func TestTasksInheritTheirMetadata(t *testing.T) {
	for name, tt := range map[string]struct {
		from, to int32
		old, new []string // by task; no new: refused
	}{
		"one task is divided":       {1, 2, []string{metadata(9, 7)}, []string{metadata(9, 7), metadata(9, 7)}},
		"two are":                   {2, 4, []string{metadata(9, 7), metadata(5, 3)}, []string{metadata(9, 7), metadata(5, 3), metadata(9, 7), metadata(5, 3)}},
		"merged":                    {3, 1, []string{metadata(5), metadata(9), taskmeta.UnknownTime}, []string{metadata(9)}},
		"merged after equal emits":  {2, 1, []string{metadata(8, 7), metadata(9, 7)}, []string{metadata(9, 7)}},
		"merged after unequal ones": {2, 1, []string{metadata(9, 7), metadata(5, 3)}, nil},
	} {
		for _, behind := range []string{"input", "repartition"} {
			t.Run(name+"/"+behind, func(t *testing.T) {
				w := newWorld(t)
				w.topic("orders", 1, "delete")
				m := moveOf(w.view("orders", 1, tt.from), w.view("orders", 1, tt.to))
				w.store("counts"+changelog, tt.from, windows, nil)
				w.store("counts"+repartition, tt.from, "delete", nil)
				from, to := m.Inputs[0].From.Name, m.Inputs[0].To.Name
				if behind == "repartition" {
					from, to = "app-counts"+repartition, "new-counts"+repartition
				}
				for u, text := range tt.old {
					w.commit("app", from, int32(u), 0, text)
				}
				if tt.new == nil {
					w.requireRefusal(m, "have emitted final results (onWindowClose) up to different times", "a multiple of 2")
					return
				}
				w.requireMove(m)
				var got []string
				for v := range tt.to {
					got = append(got, w.committed("new")[to][v].Metadata)
				}
				require.Equal(t, tt.new, got)
			})
		}
	}
}

// A task does not commit a partition from which it has read nothing since its start, such as that of a quiet table.
func TestATaskHasEmittedUpToTheLatestTimeOfItsPartitions(t *testing.T) {
	for name, tt := range map[string]struct {
		input, repartition [2]string // by task
		want               string    // for the input; empty: refused
	}{
		"a quiet topic":       {[2]string{metadata(1, 3), metadata(2)}, [2]string{metadata(9, 7), metadata(9, 7)}, metadata(2, 7)},
		"each its own":        {[2]string{metadata(9, 3), metadata(8, 7)}, [2]string{metadata(8, 7), metadata(9, 3)}, metadata(9, 7)},
		"unequal":             {[2]string{metadata(1, 3), metadata(2, 3)}, [2]string{metadata(9, 7), metadata(9, 5)}, ""},
		"unequal, each alone": {[2]string{metadata(9, 7), taskmeta.UnknownTime}, [2]string{taskmeta.UnknownTime, metadata(5, 3)}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.topic("orders", 1, "delete")
			m := moveOf(w.view("orders", 1, 2), w.view("orders", 1, 1))
			w.store("counts"+changelog, 2, windows, nil)
			w.store("counts"+repartition, 2, "delete", nil)
			for task := range int32(2) {
				w.commit("app", m.Inputs[0].From.Name, task, 0, tt.input[task])
				w.commit("app", "app-counts"+repartition, task, 0, tt.repartition[task])
			}
			if tt.want == "" {
				w.requireRefusal(m, "up to different times")
				return
			}
			w.requireMove(m)
			require.Equal(t, tt.want, w.committed("new")[m.Inputs[0].To.Name][0].Metadata)
		})
	}
}

func TestUnreadRepartitionRecordsAreNotMergedBeforeWindows(t *testing.T) {
	w := newWorld(t)
	w.topic("orders", 1, "delete")
	m := moveOf(w.view("orders", 1, 2), w.view("orders", 1, 1))
	w.store("counts"+changelog, 2, windows, written(60, window))
	w.store("counts"+repartition, 2, "delete", written(60, none))
	w.requireRefusal(m, "app-counts-repartition has 60 unread records, and windows would drop some as late")
}

// A log is the input of an application: the key of each record, by real partition.
type log [][]string

func (l *log) append(w *world, partitions int32, keys []string) {
	w.t.Helper()
	*l = append(*l, make(log, int(partitions)-len(*l))...)
	var all []keyed
	for _, key := range keys {
		p := partitionOf(key, partitions)
		(*l)[p], all = append((*l)[p], key), append(all, entry(0, key, key))
	}
	w.write("orders", partitions, all)
}

// grown is an application that has counted on a view while its topic had so many partitions. The topic has more now.
func grown(w *world, before, factor, after int32, read, unread []string) (from *view.View, input log, committed map[int32]int64) {
	w.t.Helper()
	w.topic("orders", after, "delete")
	old := w.view("orders", before, factor)
	input.append(w, before, read)
	committed = map[int32]int64{}
	var state []keyed
	for p, keys := range input {
		for offset, key := range keys {
			committed[old.PartitionFor(int32(p), []byte(key), int64(offset))] = int64(offset) + 1
			state = append(state, entry(0, key, key))
		}
	}
	for u, at := range committed {
		w.commit("app", old.Name, u, at, metadata(int64(100+u)))
	}
	w.store("counts"+changelog, old.Size(), "compact", state)
	input.append(w, before, unread)
	next, err := old.Grow(after)
	require.NoError(w.t, err)
	return &next, input, committed
}

func users(from, to int) (keys []string) {
	for n := from; n < to; n++ {
		keys = append(keys, user(n%40))
	}
	return keys
}

// requireEachOnce checks that the new id reads exactly the records that the old one has not, and returns those that reach another task
// than the state of their key.
func requireEachOnce(t *testing.T, input log, from, to *view.View, old map[int32]int64, moved kadm.OffsetResponses) (misplaced int) {
	t.Helper()
	for p, keys := range input {
		for offset, key := range keys {
			v := to.PartitionFor(int32(p), []byte(key), int64(offset))
			read := int64(offset) < old[from.PartitionFor(int32(p), []byte(key), int64(offset))]
			reads := int64(offset) >= moved[to.Name][v].At
			if reads && v != partitionOf(key, to.Size()) {
				misplaced++
				continue
			}
			require.NotEqual(t, read, reads, "offset %d of partition %d", offset, p)
		}
	}
	return misplaced
}

func TestFromAViewThatHasGrown(t *testing.T) {
	for _, tt := range []struct{ before, factor, after, newFactor int32 }{{1, 4, 2, 4}, {1, 4, 2, 2}, {1, 4, 2, 3}, {3, 2, 5, 6}, {3, 2, 5, 1}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			w := newWorld(t)
			from, input, committed := grown(w, tt.before, tt.factor, tt.after, users(0, 100), nil)
			input.append(w, tt.after, users(100, 200))
			to := w.view("orders", tt.after, tt.newFactor)
			w.requireMove(moveOf(from, to))
			moved := w.committed("new")
			require.Len(t, moved[to.Name], int(to.Size()), "the new real partitions begin at their start")
			require.Zero(t, requireEachOnce(t, input, from, to, committed, moved))
			var state []keyed
			for _, key := range users(0, 100) {
				state = append(state, entry(0, key, key))
			}
			tasks := tt.before * tt.factor
			w.requireCopy("new-counts"+changelog, to.Size(), sortedBy(state, func(k keyed) int32 { return partitionOf(k.key, tasks) }))
			for v := int32(0); v < to.Size() && to.Size()%tasks == 0; v++ {
				require.Equal(t, metadata(int64(100+v%tasks)), moved[to.Name][v].Metadata, "the stream time follows the state")
			}
		})
	}
}

func TestUnreadRecordsFromBeforeTheGrowth(t *testing.T) {
	w := newWorld(t)
	from, input, committed := grown(w, 1, 4, 2, users(0, 100), users(100, 140))
	input.append(w, 2, users(140, 200))
	to := w.view("orders", 2, 4)
	m := moveOf(from, to)
	strays := 0
	for _, key := range users(100, 140) {
		strays += int(partitionOf(key, 2))
	}
	w.requireRefusal(m, fmt.Sprint(strays, " records that the application would read from orders.2x4 are not where the default partitioner puts their key since orders has grown"),
		"--accept-misplaced-records")
	m.AcceptMisplaced = true
	w.requireMove(m)
	require.Equal(t, strays, requireEachOnce(t, input, from, to, committed, w.committed("new")))
}

func TestStateThatWasWrittenAfterTheGrowth(t *testing.T) {
	w := newWorld(t)
	from, _, _ := grown(w, 3, 2, 5, users(0, 100), nil)
	var late []keyed
	for _, key := range users(0, 40) {
		late = append(late, entry(0, key+"elsewhere", key))
	}
	w.write("app-counts"+changelog, 6, late)
	w.requireRefusal(moveOf(from, w.view("orders", 5, 6)), "the application has processed records after orders grew, so that keys have state in two tasks")
}

func TestNotToAViewThatHasGrown(t *testing.T) {
	w := newWorld(t)
	to, _, _ := grown(w, 1, 4, 2, users(0, 100), nil)
	w.requireRefusal(moveOf(view.Whole("orders", 2), to), "the topic has grown under orders.1x4", "create a new view")
}

// From any offsets to any factor, each record is in the state or read, and never both; or else the move is refused.
func TestNoRecordCountsTwice(t *testing.T) {
	w := newWorld(t)
	w.topic("orders", 2, "delete")
	var input log
	input.append(w, 2, users(0, 60))
	random, moves, refusals := rand.New(rand.NewPCG(1, 2)), 0, 0
	for range 100 {
		from := &view.View{Name: "old", Topic: "orders", Partitions: 2, Factor: 1 + random.Int32N(4)}
		to := &view.View{Name: "new", Topic: "orders", Partitions: 2, Factor: 1 + random.Int32N(4)}
		m, old := moveOf(from, to), map[int32]int64{}
		m.Committed = kadm.OffsetResponses{"old": {}}
		for u := range from.Size() {
			old[u] = 10 + random.Int64N(5)
			m.Committed["old"][u] = kadm.OffsetResponse{At: old[u]}
		}
		for _, b := range view.Begins(from, to, []int64{0, 0}, func(u int32) int64 { return old[u] }) {
			m.Inputs[0].Begins = append(m.Inputs[0].Begins, kadm.Offset{At: b.Offset})
		}
		var plan Plan
		if err := m.offsets(t.Context(), w.client, &plan); err != nil {
			require.ErrorContains(t, err, "which would count twice")
			refusals++
			continue
		}
		moved := kadm.OffsetResponses{"new": {}}
		for v, o := range plan.Offsets["new"] {
			moved["new"][v] = kadm.OffsetResponse{Offset: o}
		}
		require.Zero(t, requireEachOnce(t, input, from, to, old, moved))
		moves++
	}
	require.Positive(t, refusals)
	require.Greater(t, moves, refusals)
}
