package gateway_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
)

// forbiddenGate fails a test whose request enters the gate.
type forbiddenGate struct{ t *testing.T }

func (g forbiddenGate) EndTxn(context.Context, string, bool, int32, func() bool) bool {
	g.t.Error("EndTxn waits in the gate")
	return false
}

func (g forbiddenGate) InitProducerID(context.Context, string, int32, func()) bool {
	g.t.Error("InitProducerId waits in the gate")
	return false
}

// The connections of an unreachable broker are closed twice a second, so a response that waits for Kafka is never sent.
func TestARequestForAnUnreachableCoordinatorIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	cluster := gateway.NewCluster(t, kfake.NumBrokers(1))
	seed := strings.Replace(cluster.ListenAddrs()[0], "127.0.0.1", "localhost", 1) // another name of the broker
	s := newStandAt(t, []string{seed}, 1, localFunc(echo), func(cfg *gateway.Config) { cfg.Transactions = forbiddenGate{t} })
	s.dir.Known().SetUnreachable([]int32{0})
	client := dialRaw(t, s.port(0))

	ended := client.ask(1, &kmsg.EndTxnRequest{Version: 3, TransactionalID: "id", Commit: true})
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, ended.(*kmsg.EndTxnResponse).ErrorCode)
	begun := client.ask(2, &kmsg.InitProducerIDRequest{Version: 3, TransactionalID: new("id")})
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, begun.(*kmsg.InitProducerIDResponse).ErrorCode)
	added := client.ask(3, &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: "id", Group: "g"})
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, added.(*kmsg.AddOffsetsToTxnResponse).ErrorCode, "the seed is no fallback")
}
