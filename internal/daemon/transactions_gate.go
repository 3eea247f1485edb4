package daemon

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/wire"
)

const gateWarnEvery = 30 * time.Second

// gate is a [txn.Gate] that logs its timeouts.
type gate struct {
	*txn.Gate
	log *zap.Logger
}

func (p *process) newGate() gateway.TransactionGate {
	log := p.log.Named("gateway").WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(core, gateWarnEvery, 1, 0)
	}))
	timeout := p.cfg.RelayTimeout
	if timeout <= 0 { // only a cluster has to set it
		timeout = DefaultConfig().RelayTimeout
	}
	return gate{log: log, Gate: txn.NewGate(txn.GateConfig{
		Kafka: p.txns, Clock: coordinator.SystemClock{}, Alone: !p.cfg.clustered(),
		Timeout: timeout, History: p.loop.Load().TxnHistory, Settle: p.awaitOutcome, LeavesGroups: p.migration.leavesGroups,
		Offered: func() bool { return p.transactionVersion() > 0 }, Isolated: func() bool { return p.directory.Table().Isolated() },
	})}
}

// EndTxn implements gateway.TransactionGate.
func (g gate) EndTxn(ctx context.Context, id string, commit bool, broker int32, forward func() bool) bool {
	return g.report(id, g.Gate.EndTxn(ctx, id, commit, broker, forward))
}

// InitProducerID implements gateway.TransactionGate.
func (g gate) InitProducerID(ctx context.Context, id string, broker int32, forward func()) bool {
	return g.report(id, g.Gate.InitProducerID(ctx, id, broker, forward))
}

func (g gate) report(id string, replicated bool) bool {
	if !replicated {
		g.log.Warn("the leader has not replicated the outcome of a transaction within --relay-timeout; its producer tries again",
			zap.String("transactional_id", id))
	}
	return replicated
}

// awaitOutcome sends a gate's request to the leader by the path of group requests, and reports whether the leader has replicated the
// outcome of the transaction.
func (p *process) awaitOutcome(ctx context.Context, msg kmsg.Request, broker int32) bool {
	local, ended := p.opener()()
	defer ended()
	responses := make(chan kmsg.Response, 1)
	req := wire.NewRequest(msg, "", "", broker, func(resp kmsg.Response) { responses <- resp })
	req.Body = msg.AppendTo(nil)
	local.Serve(req)
	select {
	case <-ctx.Done():
		return false
	case got := <-responses:
		resp := msg.ResponseKind()
		if got == nil || resp.ReadFrom(got.AppendTo(nil)) != nil { // on a follower the response arrives encoded
			return false
		}
		switch resp := resp.(type) {
		case *kmsg.EndTxnResponse:
			return resp.ErrorCode == 0
		case *kmsg.InitProducerIDResponse:
			return resp.ErrorCode == 0
		}
		return false
	}
}
