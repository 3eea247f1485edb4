package coordinator

import (
	"context"
	"uuid"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Config configures a [Loop]. Group, Topics, Offsets, Logger and Metrics are required.
type Config struct {
	Group   group.Config
	Topics  resolver.Topics
	Offsets resolver.Offsets
	Logger  *zap.Logger

	// Transactions reports the state of the transactions in which offsets are committed, and TransactionVersion returns the
	// transaction.version that every daemon serves. Without both, TxnOffsetCommit gets COORDINATOR_NOT_AVAILABLE.
	Transactions       txn.Kafka
	TransactionVersion func() int16

	// Metrics is the result of [NewMetrics].
	Metrics *Metrics

	// Owner names the broker id that FindCoordinator gives for a group, so that each broker's port lists the groups that
	// clients look for there. ok is false when no broker is known; then every port lists every group.
	Owner func(group string) (broker int32, ok bool)

	// GroupConfig returns the values that Kafka's group configs set for a group, or nil. It may block only with fresh. nil: no group
	// has any.
	GroupConfig func(group string, fresh bool) *event.GroupConfig
	// StreamsConfig is the same for a streams group, but returns nil only while the values are not known.
	StreamsConfig func(group string, fresh bool) *event.StreamsConfig

	// Lanes serves the lookups of lanes. It is required if Group.Lanes.Enabled is set.
	Lanes LaneSource
	// Inspector is needed if the machine's lanes are configured to inspect members.
	Inspector Inspector
	// Prover is needed if they are configured to be fenced.
	Prover Prover
	// Adopter lets empty groups begin at Kafka's offsets; nil: Kafka's groups are ignored.
	Adopter Adopter
	// Admit is asked after the Adopter, and may block. It returns [image.None], or the retriable error of a refusal. nil: it admits all.
	Admit func(context.Context, kmsg.Request) image.Code
	// Advancer verifies the advanced offsets of views for OffsetFetch; nil: there are no views.
	Advancer *Advancer

	// Fatal ends the process: a committed record cannot be understood, and going on would make this node disagree with the
	// others. It must not return. Default: panic.
	Fatal func(err error)

	Clock   Clock         // default: [SystemClock]
	FreshID func() string // makes a random UUID, from which member ids are made; default: from crypto/rand

	resolver.Timing
}

func (c *Config) setDefaults() {
	if c.Fatal == nil {
		c.Fatal = func(err error) { panic(err) }
	}
	if c.Clock == nil {
		c.Clock = SystemClock{}
	}
	if c.FreshID == nil {
		c.FreshID = func() string { return uuid.NewV4().String() }
	}
	if c.Transactions == nil || c.TransactionVersion == nil {
		c.TransactionVersion = func() int16 { return 0 }
	}
	if c.StreamsConfig == nil {
		unset := event.UnsetStreamsConfig()
		c.StreamsConfig = func(string, bool) *event.StreamsConfig { return &unset }
	}
	if c.Owner == nil {
		c.Owner = func(string) (int32, bool) { return 0, false }
	}
}
