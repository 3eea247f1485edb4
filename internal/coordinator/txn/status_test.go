package txn

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Each status of a transactional id's life is later than those before, and shows the transaction that began at 20 as given.
func TestStatusesOfOneTransactionalID(t *testing.T) {
	type row struct {
		state string
		id    int64
		epoch int16
		start int64
		want  Outcome
	}
	for name, c := range map[string]struct {
		txn  image.Txn
		life []row
	}{
		"version 1": {image.Txn{ProducerID: 7, ProducerEpoch: 3, Start: 20}, []row{
			{StateCompleteCommit, 7, 2, 5, Stale},
			{StateEmpty, 7, 3, -1, Stale},
			{StateOngoing, 7, 3, 10, Stale},
			{StateCompleteCommit, 7, 3, 10, Stale},
			{StateOngoing, 7, 3, 20, Open},
			{StatePrepareCommit, 7, 3, 20, Committed},
			{StateCompleteCommit, 7, 3, 20, Committed},
			{StateOngoing, 7, 3, 30, Overwritten},
			{StateCompleteAbort, 7, 3, 30, Overwritten},
			{StateEmpty, 7, 4, -1, Overwritten},
			{StateCompleteCommit, 7, 4, 40, Overwritten},
			{StateOngoing, 2, 0, 50, Overwritten},
		}},
		"fenced": {image.Txn{ProducerID: 7, ProducerEpoch: 3, Start: 20}, []row{
			{StateOngoing, 7, 4, 20, Open}, {StatePrepareAbort, 7, 4, 20, Aborted}, {StateCompleteAbort, 7, 4, 20, Aborted}, {StateEmpty, 7, 5, -1, Overwritten},
		}},
		"version 2 with a floor": {image.Txn{ProducerID: 7, ProducerEpoch: 3, EpochGrows: true}, []row{
			{StateCompleteCommit, 7, 3, 10, Stale},
			{StateOngoing, 7, 3, 20, Open},
			{StateCompleteAbort, 7, 4, 20, Aborted},
			{StateOngoing, 7, 4, 30, Overwritten},
			{StateCompleteCommit, 7, 5, 30, Overwritten},
		}},
		"the last epoch": {image.Txn{ProducerID: 7, ProducerEpoch: lastEpoch, EpochGrows: true, Start: 20}, []row{
			{StateOngoing, 7, lastEpoch, 20, Open},
			{StatePrepareCommit, 7, lastEpoch + 1, 20, Committed},
			{StateCompleteCommit, 2, 0, 20, Committed},
			{StateOngoing, 2, 0, 30, Overwritten},
		}},
	} {
		var before []Status
		for _, r := range c.life {
			s := Status{State: r.state, ProducerID: r.id, ProducerEpoch: r.epoch, Start: r.start}
			require.Equal(t, r.want, s.Outcome(c.txn), "%s: %+v", name, s)
			require.False(t, s.After(&s), "%s: %+v", name, s)
			for _, b := range before {
				require.True(t, s.After(&b) && !b.After(&s), "%s: %+v and %+v", name, b, s)
			}
			before = append(before, s)
		}
	}
}

func TestRecentIsBounded(t *testing.T) {
	var r recent[int]
	now := time.Unix(1, 0)
	for i := range 2*maxRecent + 1 {
		r.put(strconv.Itoa(i), i, now)
	}
	_, kept := r.get("0")
	require.False(t, kept)
	v, _ := r.get(strconv.Itoa(maxRecent))
	require.Equal(t, maxRecent, v)
}
