package streams

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The demonstration falls short when a count is wrong, and when the application has hardly become faster.
func TestReport(t *testing.T) {
	orders := Rounds(Customers(factor, demoCustomers/factor), endAfter/demoCustomers)
	// counted returns the output of an application that, once scaled, handles so many orders in each step of 20 ms.
	counted := func(atOnce int) []count {
		var all []count
		n, at := map[string]int64{}, time.UnixMilli(1_700_000_000_000)
		for i, customer := range orders {
			n[customer]++
			if i < endDuring || i%atOnce == 0 {
				at = at.Add(20 * time.Millisecond)
			}
			all = append(all, count{customer, n[customer], at})
		}
		return all
	}
	for name, tt := range map[string]struct {
		atOnce int
		spoil  func(counts []count) []count
		right  bool
		says   string
	}{
		"as it should be": {factor, func(c []count) []count { return c }, true, "8.0 times as fast"},
		"too slow":        {2, func(c []count) []count { return c }, false, "TOO SLOW: it should be at least 4 times as fast"},
		"a lost order":    {factor, func(c []count) []count { return c[:len(c)-1] }, false, "WRONG: "},
	} {
		t.Run(name, func(t *testing.T) {
			text, right := report(orders, tt.spoil(counted(tt.atOnce)))
			require.Contains(t, text, tt.says)
			require.Equal(t, tt.right, right)
		})
	}
}
