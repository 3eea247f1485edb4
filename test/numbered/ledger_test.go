package numbered

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLedger(t *testing.T) {
	for name, c := range map[string]struct {
		deliveries string // each KEY NUMBER [COUNT [PARTITION [DIVERTED]]]; a1, a2 and b2 are due, and b1 is skipped
		want       Tally
		refusal    string // the first error of Add
	}{
		"complete":     {"a 1 1, b 2 1 5, a 2 2 -1", Tally{Partitions: 2}, ""},
		"last lost":    {"a 1, b 2", Tally{Lost: 1}, ""},
		"key lost":     {"b 2", Tally{Lost: 2}, ""},
		"gap":          {"a 2, b 2", Tally{Lost: 1}, "key a: got record 2, want 1"},
		"repeated":     {"a 1, b 2, a 2, a 1, a 2 0 5", Tally{Repeated: 2}, "key a: got record 1, want 3"},
		"out of order": {"a 2, a 1, b 2", Tally{OutOfOrder: 1}, "key a: got record 2, want 1"},
		"diverted":     {"a 2, a 1 0 0 true, b 2", Tally{}, "key a: got record 2, want 1"},
		"wrong count":  {"a 1 1, a 2 3, b 2 2", Tally{Wrong: 2}, "key a: got the count 3, want 2"},
		"not due":      {"a 1, a 2, b 2, a 3, c 1, b 1, a 0", Tally{Wrong: 4}, "key a: record 3 is not in the input"},
	} {
		t.Run(name, func(t *testing.T) {
			l := NewLedger()
			require.NoError(t, l.Add(Delivery{Partition: 7, Key: "b", Number: l.Next("b")}))
			l.Skip()
			require.Equal(t, []int{1, 2, 2}, []int{l.Next("a"), l.Next("a"), l.Next("b")})
			refusal := ""
			for text := range strings.SplitSeq(c.deliveries, ",") {
				var d Delivery
				fmt.Sscan(text, &d.Key, &d.Number, &d.Count, &d.Partition, &d.Diverted)
				if err := l.Add(d); err != nil {
					refusal = cmp.Or(refusal, err.Error())
				}
			}
			require.Equal(t, c.refusal, refusal)
			require.Equal(t, c.want == Tally{Partitions: c.want.Partitions}, l.ExactlyOnce() == nil)
			c.want.Records = 3
			c.want.Partitions = max(c.want.Partitions, 1)
			require.Equal(t, c.want, l.Tally())
		})
	}
}
