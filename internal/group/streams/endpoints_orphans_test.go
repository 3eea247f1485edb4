package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

func TestNoEndpointsAreListedWhileTheTasksOfALeaverHaveNoTarget(t *testing.T) {
	for name, forget := range map[string]func(w *world, a *thread){
		"a record fails during the assignment interval": func(w *world, a *thread) {
			w.config.AssignmentInterval, w.Hold = time.Minute, true
			a.send(rack("r"))
			w.FailNext()
			w.Hold = false
		},
		"a new leader awaits Kafka's word on a topic": func(w *world, _ *thread) {
			w.Failover(true)
			w.topic("c", 2, 3)
			w.away = true
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a, b := w.pair([]field{serves("a")}, []field{serves("b")})
			a.beat("e=3")
			known := a.endpointEpoch
			b.leave()
			forget(w, a)
			a.hear(a.send(runs("a0")))
			require.Nil(t, a.last.Endpoints)
			require.Equal(t, known, a.endpointEpoch)

			w.config.AssignmentInterval, w.away = 0, false
			w.topic("c", 2, 2)
			a.hear(a.send())
			require.Len(t, a.last.Endpoints, 1)
			require.Equal(t, []event.TopicPartitions{{Topic: "t", Partitions: []int32{0, 1}}}, a.last.Endpoints[0].Active)
		})
	}
}
