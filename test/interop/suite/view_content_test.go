package suite

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// record is one of a log; the key "-" is none.
func record(key string, offset int64) *kgo.Record {
	r := &kgo.Record{Offset: offset}
	if key != "-" {
		r.Key = []byte(key)
	}
	return r
}

func TestContentIsDividedByTheRule(t *testing.T) {
	// murmur2("21") is -973932308, of which the last 31 bits are 1173551340: 4 modulo 8, and 0 modulo 12.
	one := contentOf([][]*kgo.Record{{record("21", 0), record("-", 1), record("-", 9), record("21", 10)}}, 8, true)
	assert.Equal(t, map[int32]int64{0: 0, 1: 2, 2: 0, 3: 0, 4: 2, 5: 0, 6: 0, 7: 0}, one.ends())
	three := contentOf([][]*kgo.Record{{record("21", 0)}, {record("-", 6)}, {record("-", 7)}}, 4, true)
	assert.Equal(t, map[recordID]int32{{0, 0}: 0, {1, 6}: 1 + 3*2, {2, 7}: 2 + 3*3}, three.where)
	require.NoError(t, one.check(4, 10, new("21")))
	require.Error(t, one.read(map[int32]int64{1: 10, 4: 10}))
	require.NoError(t, one.read(map[int32]int64{1: 10, 4: 11}))
}

func TestWhatAViewShouldNotShow(t *testing.T) {
	c := contentOf([][]*kgo.Record{{record("21", 0), record("-", 1), record("21", 5)}}, 8, true)
	c.hidden[recordID{0, 3}] = true
	at := func(v int32, offset int64, key *string) entry {
		return entry{member: "A", line: member.Line{Event: "record", Partition: v, Offset: offset, Key: key}}
	}
	for _, x := range []struct {
		what  string
		entry entry
		fault string
	}{
		{"right", at(4, 5, new("21")), ""},
		{"a record of another virtual partition", at(3, 5, new("21")), "which is in partition 4"},
		{"an aborted record", at(4, 3, new("21")), "which was aborted"},
		{"a record from nowhere", at(4, 4, new("21")), "where the topic has no record"},
		{"another key", at(4, 5, new("22")), `with another key than "21"`},
		{"an empty key for none", at(1, 1, new("")), "with another key"},
	} {
		entries, err := c.numbered([]entry{x.entry})
		if x.fault == "" {
			require.NoError(t, err, x.what)
			assert.Equal(t, int64(1), entries[0].line.Offset, "the second one of its partition")
			continue
		}
		require.ErrorContains(t, err, x.fault, x.what)
	}
}

func TestReadAgain(t *testing.T) {
	for _, c := range []struct {
		name, script, fault string
	}{
		{"in order", "A +, A 0:0, A 0:1, A 1:0, A 0:2", ""},
		{"again after a rebalance", "A +, A 0:0, A 0:1, A +, A 0:0", ""},
		{"again without one", "A +, A 0:0, A 0:1, A 0:0", "A went from record 1 of partition 0 to 0"},
		{"after another member's rebalance", "A +, A 0:0, A 0:1, B +, A 0:1", "A went from record 1"},
		{"of a member that tells no rebalance", "A 0:0, A 0:1, A 0:0", ""},
	} {
		entries, _ := played(t, c.script).since(0)
		err := again(entries)
		if assert.Equal(t, c.fault == "", err == nil, c.name) && err != nil {
			assert.True(t, strings.HasPrefix(err.Error(), c.fault), "%s: %v", c.name, err)
		}
	}
}

func TestEachVirtualPartitionHasAnEvenKey(t *testing.T) {
	var log []*kgo.Record
	for i, key := range evenKeys(12) {
		log = append(log, record(key, int64(i)))
	}
	for v, n := range contentOf([][]*kgo.Record{log}, 12, true).ends() {
		assert.Equal(t, int64(1), n, "partition %d", v)
	}
}
