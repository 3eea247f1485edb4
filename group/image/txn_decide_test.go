package image

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecide(t *testing.T) {
	v1 := func(epoch int16, floor, start int64) Txn {
		return Txn{ProducerEpoch: epoch, Floor: floor, Start: start}
	}
	v2 := func(epoch int16, floor int64) Txn { return Txn{ProducerEpoch: epoch, Floor: floor, EpochGrows: true} }
	commit := func(epoch int16, offset int64) Marker {
		return Marker{ProducerEpoch: epoch, Offset: offset, Commit: true}
	}
	abort := func(epoch int16, offset int64) Marker { return Marker{ProducerEpoch: epoch, Offset: offset} }
	const undecided = TxnUnknown + 1
	type verdicts map[Txn]Verdict
	for name, c := range map[string]struct {
		markers []Marker
		want    verdicts
	}{
		"no marker":                    {nil, verdicts{v1(3, 5, 1): undecided}},
		"at the floor":                 {[]Marker{commit(3, 5)}, verdicts{v1(3, 5, 1): TxnCommitted}},
		"below the floor":              {[]Marker{commit(3, 4)}, verdicts{v1(3, 5, 1): undecided}},
		"the first marker decides":     {[]Marker{commit(3, 4), abort(3, 6), commit(3, 7)}, verdicts{v1(3, 5, 1): TxnAborted}},
		"another producer":             {[]Marker{{ProducerID: 1}}, verdicts{v1(0, 0, 1): undecided}},
		"another partition":            {[]Marker{{Partition: 1}}, verdicts{v1(0, 0, 1): undecided}},
		"an older epoch":               {[]Marker{commit(2, 6)}, verdicts{v1(3, 5, 1): undecided}},
		"timed out or fenced":          {[]Marker{abort(4, 6)}, verdicts{v1(3, 5, 1): TxnAborted}},
		"version 2, same epoch":        {[]Marker{commit(3, 6)}, verdicts{v2(3, 5): undecided}},
		"version 2, next epoch":        {[]Marker{commit(3, 6), commit(4, 7)}, verdicts{v2(3, 5): TxnCommitted}},
		"version 2, last epoch":        {[]Marker{commit(math.MaxInt16, 6)}, verdicts{v2(math.MaxInt16-1, 5): TxnCommitted}},
		"each has its marker":          {[]Marker{abort(3, 5), commit(3, 6)}, verdicts{v1(3, 5, 1): TxnAborted, v1(3, 6, 2): TxnCommitted}},
		"one transaction, two floors":  {[]Marker{commit(3, 9)}, verdicts{v1(3, 5, 1): TxnCommitted, v1(3, 7, 1): TxnCommitted}},
		"skipped":                      {[]Marker{commit(3, 5)}, verdicts{v1(3, 5, 1): TxnUnknown, v1(3, 5, 2): TxnCommitted}},
		"skipped, the clock went back": {[]Marker{commit(3, 9)}, verdicts{v1(3, 5, 2): TxnUnknown, v1(3, 6, 1): TxnCommitted}},
		"skipped, version 2":           {[]Marker{commit(5, 5)}, verdicts{v2(3, 5): TxnUnknown, v2(4, 5): TxnCommitted}},
		"skipped, told by the epoch":   {[]Marker{commit(5, 5)}, verdicts{v2(3, 5): TxnUnknown}},
	} {
		var staged []Txn
		var want []Decision
		for txn, v := range c.want {
			if staged = append(staged, txn); v != undecided {
				want = append(want, Decision{txn, v})
			}
		}
		for range 2 {
			require.ElementsMatch(t, want, Decide(staged, func(Txn) []Marker { return c.markers }), name)
			slices.Reverse(staged)
		}
	}
}
