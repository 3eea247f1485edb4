package group

import "github.com/coordinatord/coordinatord/internal/group/kind"

// Config holds the settings of the group coordinator; docs/reference/settings.md lists them under Kafka's own names. All kinds of group read it, so
// it is declared in package kind.
type Config = kind.Config

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config { return kind.DefaultConfig() }

// NewMemberJoinTimeout is how long a new member may take to finish its first join (Kafka: not configurable).
const NewMemberJoinTimeout = kind.NewMemberJoinTimeout

// DrainPolicy decides the owner of a range that is not released in time.
type DrainPolicy = kind.DrainPolicy

// The drain policies.
const (
	DrainWait  = kind.DrainWait
	DrainSteal = kind.DrainSteal
)

// PlainJoin says how a plain member gets a partition that range members share.
type PlainJoin = kind.PlainJoin

// The policies of plain joins.
const (
	PlainAlign  = kind.PlainAlign
	PlainLW     = kind.PlainLW
	PlainReject = kind.PlainReject
	PlainTake   = kind.PlainTake
)

// ConsumerConfig holds the settings of the consumer protocol (KIP-848).
type ConsumerConfig = kind.ConsumerConfig

// StreamsConfig holds the settings of streams groups (KIP-1071).
type StreamsConfig = kind.StreamsConfig

// LaneConfig holds the settings of lanes.
type LaneConfig = kind.LaneConfig

// MigrationPolicy says which conversions between classic and consumer groups are made while members are present.
type MigrationPolicy = kind.MigrationPolicy

// The migration policies.
const (
	MigrateBoth      = kind.MigrateBoth
	MigrateUpgrade   = kind.MigrateUpgrade
	MigrateDowngrade = kind.MigrateDowngrade
	MigrateNever     = kind.MigrateNever
)
