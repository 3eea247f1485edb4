package service

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

func TestSurveyUnitesTheProducersOfAllDaemons(t *testing.T) {
	for _, count := range []int{0, 5, 100} {
		s := &event.Survey{Topic: "orders", Sequence: 4}
		var want []lane.Client
		for i := range count {
			s.Clients = append(s.Clients, lane.Client{ID: strconv.Itoa(i%3) + strings.Repeat("\xff", 30_000), Host: strconv.Itoa(i)})
			if i%3 != 2 {
				want = append(want, s.Clients[i])
			}
		}
		var requests atomic.Int32
		got := findProducers(t.Context(), s, func(_ context.Context, part *Survey) []Surveyed {
			requests.Add(1)
			daemons := make([]Surveyed, 3) // daemon n has the producers whose id begins with n
			for i, c := range part.Clients {
				daemons[c.ID[0]-'0'].Producers = append(daemons[c.ID[0]-'0'].Producers, i)
			}
			return daemons[:2]
		})
		require.Equal(t, want, got)
		require.EqualValues(t, max(1, (count+7)/8), requests.Load())
	}
}

func TestSurveyAwaitsTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		id, start := [16]byte{1}, time.Now()
		// The table of sequence n is applied after n seconds.
		tables := func() (*lane.Tables, <-chan struct{}) {
			replaced := make(chan struct{})
			time.AfterFunc(time.Second, func() { close(replaced) })
			if n := uint64(time.Since(start) / time.Second); n > 0 {
				return lane.NewTables([]*lane.Table{{ID: id, Sequence: n}}), replaced
			}
			return nil, replaced
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
		defer cancel()
		for _, step := range [][2]uint64{{0, 0}, {3, 3000}, {2, 3000}, {9, 5500}} {
			awaitLaneTable(ctx, tables, id, step[0])
			require.EqualValues(t, step[1], time.Since(start).Milliseconds())
		}
	})
}
