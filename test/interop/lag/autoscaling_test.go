package lag

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The defaults of Kubernetes' HorizontalPodAutoscaler. Each step of a scaler stands for one period, and takes far less time.
const (
	hpaPeriodSeconds = 15
	hpaTolerance     = 0.1
	hpaScaleUpPods   = 4 // in one period, or as many as there are if that is more
)

// scaledObject is the part of a ScaledObject that decides the replicas.
type scaledObject struct {
	Spec struct {
		Min      int `yaml:"minReplicaCount"`
		Max      int `yaml:"maxReplicaCount"`
		Advanced struct {
			HPA struct {
				Behavior struct {
					ScaleDown struct {
						Window int `yaml:"stabilizationWindowSeconds"`
					} `yaml:"scaleDown"`
				}
			} `yaml:"horizontalPodAutoscalerConfig"`
		}
		Triggers []struct {
			Type     string
			Metadata map[string]string
		}
	}
}

// A scaler does what KEDA's metrics-api trigger and its HorizontalPodAutoscaler do with a ScaledObject, with consumers for pods.
type scaler struct {
	*group
	scaledObject
	path, field string
	target      float64
	perReplica  int // records of lag
	work        func()

	running     []*member
	recommended []int // in each step
	history     []int // the numbers of replicas, without repeats
}

func newScaler(t *testing.T, file string, work func()) *scaler {
	text, err := os.ReadFile("../../../deploy/keda/" + file)
	require.NoError(t, err)
	s := &scaler{work: work}
	require.NoError(t, yaml.Unmarshal(text, &s.scaledObject))
	require.Len(t, s.Spec.Triggers, 1)
	trigger := s.Spec.Triggers[0]
	require.Equal(t, "metrics-api", trigger.Type)
	s.target, err = strconv.ParseFloat(trigger.Metadata["targetValue"], 64)
	require.NoError(t, err)
	u, err := url.Parse(trigger.Metadata["url"])
	require.NoError(t, err)
	s.perReplica, err = strconv.Atoi(cmp.Or(u.Query().Get("per_consumer"), trigger.Metadata["targetValue"]))
	require.NoError(t, err)

	r := startRig(t, testbed.Options{})
	name := strings.Split(u.Path, "/")[3]
	rename := strings.NewReplacer(name, r.GroupID(name), "orders", r.Topic).Replace
	s.path, s.field = rename(u.RequestURI()), trigger.Metadata["valueLocation"]
	s.group = r.newGroup(r.GroupID(name), rename(u.Query().Get("topic")))
	s.scale(s.Spec.Min)
	return s
}

// metric sends the trigger's request. Any status but 200 is an error to it, and so is a missing number.
func (s *scaler) metric() (float64, error) {
	status, body, err := get(s.T.Context(), s.Daemons.Nodes[0], s.path)
	if err != nil {
		return 0, err
	}
	var fields map[string]any
	_ = json.Unmarshal(body, &fields)
	value, ok := fields[s.field].(float64)
	if status != http.StatusOK || !ok {
		return 0, fmt.Errorf("status %d: %s", status, body)
	}
	return value, nil
}

// step is one period of the autoscaler, for a metric of the type AverageValue. Without the metric it changes nothing.
func (s *scaler) step() error {
	value, err := s.metric()
	if err != nil {
		return err
	}
	current := len(s.running)
	wanted := int(math.Ceil(value / s.target))
	if math.Abs(value/s.target/float64(current)-1) <= hpaTolerance {
		wanted = current
	}
	s.recommended = append(s.recommended, wanted)
	if window := s.Spec.Advanced.HPA.Behavior.ScaleDown.Window / hpaPeriodSeconds; wanted < current {
		wanted = min(current, slices.Max(s.recommended[max(0, len(s.recommended)-1-window):]))
	}
	s.scale(max(s.Spec.Min, min(wanted, s.Spec.Max, current+max(current, hpaScaleUpPods))))
	return nil
}

func (s *scaler) scale(replicas int) {
	if replicas != len(s.running) {
		s.history = append(s.history, replicas)
	}
	for len(s.running) < replicas {
		s.running = append(s.running, s.startConsumer(10, s.work))
	}
	for _, m := range s.running[replicas:] {
		m.stop()
	}
	s.running = s.running[:replicas]
}

// until steps until a condition holds.
func (s *scaler) until(event string, condition func(*assert.CollectT)) {
	s.T.Helper()
	s.Await(event, func(c *assert.CollectT) {
		require.NoError(c, s.step())
		condition(c)
	})
}

// awaitOneAtRest steps until a single member has the whole partition or view, and has processed n records.
func (s *scaler) awaitOneAtRest(n int64) {
	s.T.Helper()
	s.until("one member is at rest", func(c *assert.CollectT) {
		g := s.describe(c, s.name)
		require.Len(c, s.running, 1)
		require.Len(c, g.Members, 1)
		require.Equal(c, new(int64(0)), g.LagRecords)
		require.True(c, g.Lanes == nil || g.Lanes.Split == 0, "the lanes are not merged")
		s.locked(func() { require.Equal(c, n, s.processed) })
	})
}

func TestAutoscaling(t *testing.T) {
	for _, file := range []string{"lanes.yaml", "view.yaml"} {
		t.Run(file, func(t *testing.T) {
			// Records are slow until all replicas work, so that the burst lasts long enough on any machine.
			var cost atomic.Int64
			s := newScaler(t, file, func() { time.Sleep(time.Duration(cost.Load())) })
			keys, burst := cycle(500), s.perReplica*s.Spec.Max*2
			s.write(s.Direct, 100, keys)
			s.awaitOneAtRest(100)

			cost.Store(int64(100 * time.Millisecond))
			s.write(s.Direct, burst, keys)
			s.until("eight members work", func(c *assert.CollectT) {
				require.Len(c, s.describe(c, s.name).Members, 8)
				s.locked(func() {
					require.False(c, slices.ContainsFunc(s.running, func(m *member) bool { return m.processed == 0 }), "a member has had no record")
				})
			})

			// Unknown lag must not look like none.
			broker := s.Kafka.Broker(1)
			require.NoError(t, broker.Pause())
			t.Cleanup(func() { _ = broker.Resume() })
			s.Await("the trigger fails", func(c *assert.CollectT) { require.ErrorContains(c, s.step(), "status 503") })
			for range 2 * s.Spec.Advanced.HPA.Behavior.ScaleDown.Window / hpaPeriodSeconds {
				require.Error(t, s.step())
			}
			require.Len(t, s.running, 8)
			require.NoError(t, broker.Resume())

			cost.Store(int64(time.Millisecond))
			s.awaitOneAtRest(int64(100 + burst))
			s.locked(func() { require.Zero(t, s.overtaken, "records were processed out of their key's order") })
			peak := slices.Index(s.history, 8)
			require.True(t, slices.IsSorted(s.history[:peak]) && slices.IsSortedFunc(s.history[peak:], func(a, b int) int { return b - a }), "the replicas flap: %v", s.history)
			t.Logf("replicas: %v", s.history)
		})
	}
}
