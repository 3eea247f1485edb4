package krframe

import "github.com/coordinatord/coordinatord/keyrange"

// The names of earlier releases that have moved to package keyrange.

// Deprecated: Use [keyrange.Step].
type Step = keyrange.Step

// Deprecated: Use [keyrange.CommitRange].
type CommitRange = keyrange.CommitRange

// Deprecated: Use [keyrange.SlotLoad].
type SlotLoad = keyrange.SlotLoad

// Deprecated: Use [keyrange.Reset].
type Reset = keyrange.Reset

// Deprecated: Use [keyrange.DeclaredWorker].
type Worker = keyrange.DeclaredWorker

// Deprecated: Use [keyrange.ResetEarliest].
const ResetEarliest = keyrange.ResetEarliest

// Deprecated: Use [keyrange.ResetLatest].
const ResetLatest = keyrange.ResetLatest

// Deprecated: Use [keyrange.ResetNone].
const ResetNone = keyrange.ResetNone

// Deprecated: Use [keyrange.ResetDuration].
const ResetDuration = keyrange.ResetDuration
