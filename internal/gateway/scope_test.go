package gateway_test

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Client ids in the tests of the scope.
const (
	scopedID   = "load" // that of rawClient
	outsiderID = "outsider"
)

// scopeStand is a stand whose topic "orders" has lanes, which scopedID is shown from any host. The topic "other" has none.
type scopeStand struct {
	*stand
	tables   atomic.Pointer[lane.Tables]
	table    *lane.Table
	warnings *observer.ObservedLogs
}

func (s *scopeStand) LaneTables() (*lane.Tables, <-chan struct{}) { return s.tables.Load(), nil }

func newScopeStand(t *testing.T, brokers int, partitions int32) *scopeStand {
	t.Helper()
	s := new(scopeStand)
	s.stand = newStand(t, brokers, localFunc(echo), s.configure, kfake.SeedTopics(partitions, "orders", "other"))
	s.split(s.topicID("orders"), partitions, lane.Client{ID: scopedID})
	return s
}

func (s *scopeStand) configure(cfg *gateway.Config) {
	core, warnings := observer.New(zap.WarnLevel)
	cfg.Lanes, cfg.Wire.Log, s.warnings = s, zap.New(core), warnings
}

// split publishes a table of "orders" with the halves of partition 0.
func (s *scopeStand) split(id [16]byte, partitions int32, scopedClient lane.Client) {
	low, high := lane.Halves(keyrange.Range{Hi: 1<<32 - 1})
	s.table = &lane.Table{Topic: "orders", ID: id, Sequence: 1, Partitions: partitions, First: lane.FirstFor(partitions), Lanes: []lane.Lane{{Range: low}, {Range: high}}}
	s.table.Show(scopedClient, lane.CountFor(s.table.Next()))
	s.tables.Store(lane.NewTables([]*lane.Table{s.table}))
}

func (s *scopeStand) grow(partitions int) {
	s.t.Helper()
	resp, err := kadm.NewClient(s.direct()).UpdatePartitions(s.t.Context(), partitions, "orders")
	require.NoError(s.t, err)
	require.NoError(s.t, resp.Error())
}

func (s *scopeStand) recreate(partitions int32) {
	s.t.Helper()
	admin := kadm.NewClient(s.direct())
	_, err := admin.DeleteTopic(s.t.Context(), "orders")
	require.NoError(s.t, err)
	_, err = admin.CreateTopic(s.t.Context(), partitions, 1, nil, "orders")
	require.NoError(s.t, err)
}

// requestAs is ask with another client id.
func (c *rawClient) requestAs(clientID string, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	_, err := c.nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 7))
	require.NoError(c.t, err)
	return c.receive(7, req)
}
