package suite

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

func TestLinesOfTheExample(t *testing.T) {
	l := member.Line{Event: "start", Topic: "orders", Partition: 1, Offset: 42, Key: new("a b"), Worker: "w1", Lease: 7, Mono: 100}
	end := l
	end.Event, end.Mono = "end", 250
	assert.Equal(t, []member.Line{l, end}, exampleLines("orders 1 42 a%20b w1 7 100 250"))
	assert.Nil(t, exampleLines("orders 1 42 * w1 7 100 250")[0].Key)
	assert.Equal(t, new(""), exampleLines("orders 1 42 '' w1 7 100 250")[0].Key)
	assert.Equal(t, new("*"), exampleLines("orders 1 42 %2A w1 7 100 250")[0].Key)
	for _, bad := range []string{"", "orders 1 42 a w1 7 100", "orders 1 42 a w1 7 100 x", "orders 1 42 %zz w1 7 100 250", "orders 99999999999 42 a w1 7 100 250"} {
		assert.Empty(t, exampleLines(bad), bad)
	}
}

// TestTheExamplePrintsWhatIsRead lets the example itself print, so that its lines and what reads them cannot part.
func TestTheExamplePrintsWhatIsRead(t *testing.T) {
	python, err := exec.LookPath("python3")
	require.NoError(t, err, "the suite needs python3")
	script := `
import argparse, math, sys
sys.dont_write_bytecode = True
import range_member
m = range_member.Member(argparse.Namespace(handler_ms=0, bootstrap="localhost:1", topic="t"))
m.joined, m.next_beat, m.alive_until = True, math.inf, math.inf
m.read_on = lambda partition, offset: ([(o, 0, key) for o, key in enumerate([b"a b*", None, b""])], 3, 0)
m.process(3, [range_member.Range(0, 2**32 - 1, "w/1", 9, math.inf, 0, -1)])
`
	cmd := exec.Command(python, "-c", script)
	cmd.Dir = filepath.Join("..", "..", "..", "examples", "python")
	out, err := cmd.Output()
	require.NoError(t, err)
	var keys []*string
	for line := range strings.Lines(string(out)) {
		l := exampleLines(line)
		require.Len(t, l, 2, line)
		assert.Equal(t, []any{"start", "end", "t", int32(3), int64(len(keys)), uint64(9)}, []any{l[0].Event, l[1].Event, l[0].Topic, l[0].Partition, l[0].Offset, l[0].Lease})
		assert.LessOrEqual(t, l[0].Mono, l[1].Mono)
		keys = append(keys, l[0].Key)
	}
	assert.Equal(t, []*string{new("a b*"), nil, new("")}, keys)
}

func TestHandlingsOfAJournal(t *testing.T) {
	j := newJournal()
	line := func(name, event string, offset, mono int64) {
		j.add(entry{member: name, at: 5, line: member.Line{Event: event, Topic: "t", Offset: offset, Key: new("k"), Worker: "w", Lease: 3, Mono: mono}})
	}
	line("A", "start", 0, 100)
	line("B", "start", 1, 110)
	line("A", "end", 0, 120)
	line("A", "start", 0, 130) // again
	line("A", "exit", 0, 0)
	j.add(entry{member: "P", at: 9_000, line: member.Line{Event: "record", Time: 9_000, Offset: 2, Key: new("k")}})
	j.add(entry{member: "K", at: 900_000, line: member.Line{Event: "record", Offset: 3, Key: new("k")}})
	h := func(name string, offset, begun, ended int64, done bool) oracle.HandlerCall {
		return oracle.HandlerCall{Member: name, Worker: "w", Lease: 3, Offset: offset, Key: new("k"), Begun: begun, Ended: ended, Done: done}
	}
	plain := func(name string, offset, begun, ended int64) oracle.HandlerCall {
		return oracle.HandlerCall{Member: name, Offset: offset, Key: new("k"), Begun: begun, Ended: ended, Done: true}
	}
	assert.Equal(t, []oracle.HandlerCall{
		h("A", 0, 100, 120, true),
		h("B", 1, 110, 500, false),
		h("A", 0, 130, 130, false),
		plain("P", 2, 9_000_000-1000+clockError, 9_000_000-1000-clockError),
		plain("K", 3, 900_000_000-1000+clockError, 900_000_000-1000-clockError-readDelay),
	}, j.handlerCalls(map[string]int64{"B": 500}, 1000))
}

func TestBusy(t *testing.T) {
	var entries []entry
	add := func(n int, name, event string) {
		for range n {
			entries = append(entries, entry{member: name, line: member.Line{Event: event}})
		}
	}
	add(latest, "A", "end")
	add(enough-1, "P", "record")
	add(10, "P", "start")
	require.ErrorContains(t, busy(entries, []string{"A", "P"}), "P has handled 2 records")
	add(1, "P", "record")
	require.NoError(t, busy(entries, []string{"A", "P"}))
	require.ErrorContains(t, busy(entries, []string{"A"}), "P still handles records")
	require.ErrorContains(t, busy(entries[:latest-1], []string{"A"}), "only 49 records")
}
