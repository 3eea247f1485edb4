package linear

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// kind is what an operation does with the committed offset of its key.
type kind int

const (
	fetch kind = iota
	commit
	raise // a commit of a key range: a lower offset changes nothing
	reset // a commit of a key range that is meant to lower
)

// operation is one request. Offsets that are committed are different from one another.
type operation struct {
	key    string // a group
	kind   kind
	offset int64
	client int
	call   time.Duration // since the beginning
	end    time.Duration
	open   bool // nobody knows whether it took effect, and if so when
}

// model is a register for each key.
var model = porcupine.Model{
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		at := map[string]int{}
		for _, o := range history {
			key := o.Input.(operation).key
			i, ok := at[key]
			if !ok {
				i = len(parts)
				at[key], parts = i, append(parts, nil)
			}
			parts[i] = append(parts[i], o)
		}
		return parts
	},
	Init: func() any { return int64(-1) },
	Step: func(state, input, _ any) (bool, any) {
		have, o := state.(int64), input.(operation)
		switch o.kind {
		case fetch:
			return have == o.offset, have
		case raise:
			return true, max(have, o.offset)
		case commit, reset:
		}
		return true, o.offset
	},
	DescribeOperation: func(input, _ any) string {
		o := input.(operation)
		return fmt.Sprintf("%s %d", [...]string{"fetch", "commit", "raise", "reset"}[o.kind], o.offset)
	},
}

// checkTimeout bounds the search for an order.
const checkTimeout = 2 * time.Minute

// check looks for an order of the operations. An open commit may take effect at any time after its call, or never.
func check(history []operation) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	seen := map[int64]bool{}
	for _, o := range history {
		if o.kind == fetch {
			seen[o.offset] = true
		}
	}
	var ops []porcupine.Operation
	for _, o := range history {
		end := int64(o.end)
		if o.open {
			if o.kind != reset && !seen[o.offset] {
				continue // whatever order there is with it is one without it
			}
			end = math.MaxInt64
		}
		ops = append(ops, porcupine.Operation{ClientId: o.client, Input: o, Call: int64(o.call), Return: end})
	}
	return porcupine.CheckOperationsVerbose(model, ops, checkTimeout)
}

func TestCheck(t *testing.T) {
	op := func(k kind, offset int64, call, end time.Duration) operation {
		return operation{key: "g", kind: k, offset: offset, call: call, end: end}
	}
	unknown := func(o operation) operation { o.open = true; return o }
	for name, c := range map[string]struct {
		history []operation
		want    porcupine.CheckResult
	}{
		"in turn":                         {[]operation{op(commit, 1, 0, 1), op(fetch, 1, 2, 3)}, porcupine.Ok},
		"lost":                            {[]operation{op(commit, 1, 0, 1), op(commit, 2, 2, 3), op(fetch, 1, 4, 5)}, porcupine.Illegal},
		"at the same time":                {[]operation{op(commit, 1, 0, 1), op(commit, 2, 2, 5), op(fetch, 1, 3, 4)}, porcupine.Ok},
		"back and forth":                  {[]operation{op(commit, 1, 0, 1), op(commit, 2, 2, 9), op(fetch, 2, 3, 4), op(fetch, 1, 5, 6)}, porcupine.Illegal},
		"an open one that took effect":    {[]operation{op(commit, 1, 0, 1), unknown(op(commit, 2, 2, 3)), op(fetch, 1, 4, 5), op(fetch, 2, 6, 7)}, porcupine.Ok},
		"an open one that did not":        {[]operation{op(commit, 1, 0, 1), unknown(op(commit, 2, 2, 3)), op(fetch, 1, 4, 5)}, porcupine.Ok},
		"an open one that was taken back": {[]operation{op(commit, 1, 0, 1), unknown(op(commit, 2, 2, 3)), op(fetch, 2, 4, 5), op(fetch, 1, 6, 7)}, porcupine.Illegal},
		"a frontier only rises":           {[]operation{op(raise, 5, 0, 1), op(raise, 3, 2, 3), op(fetch, 5, 4, 5)}, porcupine.Ok},
		"a frontier that fell":            {[]operation{op(raise, 5, 0, 1), op(raise, 3, 2, 3), op(fetch, 3, 4, 5)}, porcupine.Illegal},
		"a reset":                         {[]operation{op(raise, 5, 0, 1), op(reset, 3, 2, 3), op(raise, 4, 4, 5), op(fetch, 4, 6, 7)}, porcupine.Ok},
		"an open reset":                   {[]operation{op(raise, 5, 0, 1), unknown(op(reset, 3, 2, 3)), op(raise, 4, 4, 5), op(fetch, 4, 6, 7)}, porcupine.Ok},
	} {
		got, _ := check(c.history)
		require.Equal(t, c.want, got, name)
	}
}
