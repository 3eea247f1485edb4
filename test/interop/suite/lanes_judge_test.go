package suite

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// laneEntries parses "MEMBER EVENT NUMBER OFFSET; …", one entry a second from second 1. The records are those of partition 0 of f.
func laneEntries(t *testing.T, f *feeder, text string) (entries []entry) {
	t.Helper()
	for i, line := range strings.Split(text, ";") {
		e := entry{at: int64(i+1) * 1e6, line: member.Line{Time: 1, Topic: f.topic}}
		_, err := fmt.Sscan(line, &e.member, &e.line.Event, &e.line.Partition, &e.line.Offset)
		require.NoError(t, err)
		if e.line.Event == "committed" {
			e.line.Offsets = map[int32]int64{e.line.Partition: e.line.Offset}
		} else {
			e.line.Key = f.content()[0][e.line.Offset]
		}
		entries = append(entries, e)
	}
	return entries
}

func TestTheJudgeOfLanes(t *testing.T) {
	const second = int64(time.Second)
	f := &feeder{topic: "t", partitions: 1, keys: 2, n: 3} // keys 0, 1, 0
	const all = "A record 100 0; B record 101 1; A record 100 2"
	killed := laneHistory{killed: map[string]int64{"A": 4 * second}}
	outage := laneHistory{outages: []oracle.Span{{From: 3 * second, To: 9 * second}}}
	for name, c := range map[string]struct {
		history      laneHistory
		lines, fault string
	}{
		"lanes side by side":               {lines: "B record 101 1; A record 100 0; A record 100 2"},
		"a loss":                           {lines: "A record 100 0; A record 100 2", fault: "1 lost"},
		"a key out of order":               {lines: "A record 100 2; B record 101 1; A record 100 0", fault: "1 out of order"},
		"a repeat":                         {lines: all + "; B record 100 2", fault: "1 repeated"},
		"a repeat after a kill":            {history: killed, lines: all + "; A committed 100 1; B record 100 2"},
		"a repeat from long before a kill": {history: killed, lines: all + "; A committed 101 1; B record 100 0", fault: "1 repeated"},
		"a committed record after a kill":  {history: killed, lines: all + "; A committed 100 3; B record 100 2", fault: "1 repeated"},
		"a repeat that is then committed":  {history: outage, lines: all + "; A record 102 2; A committed 102 3"},
		"a repeat in an outage":            {history: outage, lines: all + "; B record 100 2"},
	} {
		t.Run(name, func(t *testing.T) {
			v, err := c.history.judge(laneEntries(t, f, c.lines), f.topic, f.content())
			require.NoError(t, err)
			if c.fault == "" {
				require.NoError(t, v.Err())
			} else {
				require.ErrorContains(t, v.Err(), c.fault)
			}
		})
	}
	f.partitions = 2
	_, err := new(laneHistory).judge(laneEntries(t, f, "A record 1 0"), f.topic, f.content())
	require.ErrorContains(t, err, "under number 1, which stands for partition 1")
}

func TestEveryRecordNamesItsPartition(t *testing.T) {
	f := &feeder{partitions: Partitions, keys: keys, n: 100}
	for p, keys := range f.content() {
		require.Contains(t, keys, (*string)(nil))
		for offset, key := range keys {
			require.Equal(t, p, partitionOf(key, int64(offset)))
		}
	}
}
