package gateway

import "github.com/coordinatord/coordinatord/internal/kafka"

// Table is an immutable snapshot of the brokers.
//
// Deprecated: moved to [kafka.Table].
type Table = kafka.Table

// Advertised is what the daemons of a cluster advertise for each broker id.
//
// Deprecated: moved to [kafka.Advertised].
type Advertised = kafka.Advertised

// ClusterMismatchError says that the brokers belong to another cluster than the daemon's state.
//
// Deprecated: moved to [kafka.ClusterMismatchError].
type ClusterMismatchError = kafka.ClusterMismatchError

// OffsetAsk asks for an offset of a partition.
//
// Deprecated: moved to [kafka.OffsetAsk].
type OffsetAsk = kafka.OffsetAsk

// OffsetAnswer answers an OffsetAsk.
//
// Deprecated: moved to [kafka.OffsetAnswer].
type OffsetAnswer = kafka.OffsetAnswer

// AtLatest asks for the high watermark.
//
// Deprecated: moved to [kafka.AtLatest].
const AtLatest = kafka.AtLatest

// AtEarliest asks for the log start.
//
// Deprecated: moved to [kafka.AtEarliest].
const AtEarliest = kafka.AtEarliest

// ErrNoPort says that a broker id has no port.
//
// Deprecated: moved to [kafka.ErrNoPort].
var ErrNoPort = kafka.ErrNoPort

// ErrUnknownBroker says that Kafka has not named a broker yet.
//
// Deprecated: moved to [kafka.ErrUnknownBroker].
var ErrUnknownBroker = kafka.ErrUnknownBroker

// LegalTopic reports whether Kafka takes a topic of this name.
//
// Deprecated: moved to [kafka.LegalTopic].
func LegalTopic(name string) bool { return kafka.LegalTopic(name) }
