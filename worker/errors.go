package worker

import (
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// ErrNoKeyRanges means that the brokers do not support key ranges: Config.Brokers do not lead to coordinatord.
var ErrNoKeyRanges = errors.New("worker: the brokers do not offer keyrange.version: is coordinatord in front of them?")

// ErrNoTransactions says that Config.ExactlyOnce is set and the daemon does not offer TxnOffsetCommit.
var ErrNoTransactions = errors.New("worker: ExactlyOnce needs transactions, which coordinatord does not offer: see its log and --transaction-version")

// ErrFenced means that a newer process with the same InstanceID, or with one of the same worker-ids, has replaced this one.
var ErrFenced = errors.New("worker: another process has the same InstanceID, or one of the same worker-ids")

// ErrNotJoined says that the process is not in the group at present.
var ErrNotJoined = errors.New("worker: not a member of the group at present")

// ErrNotRunning says that Run was not called, or has returned.
var ErrNotRunning = errors.New("worker: Run is not running")

// ErrRunOnce says that Run was called before. A Client runs once.
var ErrRunOnce = errors.New("worker: Run was called before")

// RefusedError means that the coordinator rejected the member's JoinGroup or SyncGroup with a non-retriable error.
type RefusedError struct {
	Group string
	Err   error // a kerr.Error
}

// Error says which group, and why.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("worker: the group %q refuses the member: %v", e.Group, e.Err)
}

// Unwrap returns the reason.
func (e *RefusedError) Unwrap() error { return e.Err }

// TransactionError means that Kafka rejected a transaction with a non-retriable error, such as a missing ACL or a record that its
// topic does not accept. Neither the output nor the progress of that transaction is committed.
type TransactionError struct {
	TransactionalID string
	Err             error // wraps a kerr.Error
}

// Error says which transactional id, and why.
func (e *TransactionError) Error() string {
	return fmt.Sprintf("worker: Kafka refuses the transaction of %q: %v", e.TransactionalID, e.Err)
}

// Unwrap returns the reason.
func (e *TransactionError) Unwrap() error { return e.Err }

// isFinal tells whether an error ends Run.
func isFinal(err error) bool {
	return errors.Is(err, ErrFenced) || errors.As(err, new(*RefusedError)) || errors.As(err, new(*TransactionError))
}

// ShutdownError means that handlers were still running when ShutdownTimeout expired. Their records are not committed; the next owner
// of the range handles them again.
type ShutdownError struct{ Running int }

// Error says how many.
func (e *ShutdownError) Error() string {
	return fmt.Sprintf("worker: %d handlers were still running at the end of ShutdownTimeout", e.Running)
}

// PanicError is the error of a handler that panicked, as Trace and the log show it. It has the value of the panic (Value) and the
// stack at that place (Stack), and unwraps to the value if that is an error.
type PanicError = engine.PanicError

// Permanent marks a handler's error as non-retriable: the record goes to the dead-letter topic, or is skipped if there is none.
// Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &engine.PermanentError{Err: err}
}
