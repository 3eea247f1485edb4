package group_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// txnCommitOf reads a commit and its transaction. Unless given, the start is the floor.
func (w script) txnCommitOf(a args) *event.TxnCommit {
	c := &event.TxnCommit{Commit: *w.commitOf(a)}
	c.Version = int16(a.number("v", 4))
	floor := a.number("floor", 0)
	c.Txn = image.Txn{
		TransactionalID: a.text("txn", "tx"), ProducerID: int64(a.number("pid", 1)), Floor: int64(floor), Start: int64(a.number("start", floor)),
	}
	return c
}

// marker plays a line like "marker commit pid=1 at=7": Kafka has ended the producer's last transaction with a floor up to 7. The
// outcomes of its earlier ones are lost.
func (w script) marker(a args) {
	ended := slices.DeleteFunc(w.Leader.Image().Transactions(), func(t image.Txn) bool {
		return t.ProducerID != int64(a.number("pid", 1)) || t.Floor > int64(a.number("at", 0))
	})
	var decisions []image.Decision
	for _, t := range ended {
		d := image.Decision{Txn: t, Verdict: image.TxnAborted}
		if slices.ContainsFunc(ended, func(other image.Txn) bool { return other.Start > t.Start }) {
			d.Verdict = image.TxnUnknown
		} else if a.word(1) == "commit" {
			d.Verdict = image.TxnCommitted
		}
		decisions = append(decisions, d)
	}
	w.Step(event.TxnsEnded{Decisions: decisions})
}

// playing returns a new world after these lines.
func playing(t *testing.T, lines ...string) script {
	t.Helper()
	cfg := group.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	w := script{grouptest.NewWorld(t, cfg)}
	w.TakeEffects(w.Leader.Lead(w.Now))
	w.play(lines...)
	return w
}

// play returns the output of the lines.
func (w script) play(lines ...string) string {
	w.Out.Reset()
	for _, line := range lines {
		w.command(line)
	}
	return w.Out.String()
}

func (w script) requireStable(offset int64) {
	w.T.Helper()
	require.Contains(w.T, w.play("fetch f stable t:0"), fmt.Sprintf(`[0: %d epoch=-1 "" NONE]`, offset))
}

func (w script) requireUnstable() {
	w.T.Helper()
	require.Contains(w.T, w.play("fetch f stable t:0"), "UNSTABLE_OFFSET_COMMIT")
}

var oneMember = []string{"join a v=3", "tick 0s", "sync a id=a-1 a=a-1:x"}

func TestR1MarkerOfTheTransactionBefore(t *testing.T) {
	w := playing(t, "stage a gen=-1 o=t:0/10", "stage a gen=-1 floor=1 o=t:0/20", "marker commit at=0")
	w.requireUnstable()
	w.play("marker abort at=1")
	w.requireStable(10)
}

func TestR5RebalanceBetweenJudgingAndStoring(t *testing.T) {
	w := playing(t, oneMember...)
	w.play("hold", "stage a id=a-1 o=t:0/10", "join a v=3 id=a-1 p=range:y", "tick 0s")
	require.Len(t, w.Pending, 2)
	slices.Reverse(w.Pending)
	require.Contains(t, w.play("land"), "a: commit ILLEGAL_GENERATION")
	w.play("marker commit")
	w.requireStable(-1)
}

func TestR6NewOwnerWaitsForTheOldOwnersTransaction(t *testing.T) {
	for marker, want := range map[string]int64{"marker commit": 20, "marker abort": 10} {
		w := playing(t, oneMember...)
		w.play("commit a id=a-1 o=t:0/10", "stage a id=a-1 o=t:0/20", "tick 11s")
		require.Contains(t, w.play("join b v=3", "tick 0s"), "leader=b-2")
		w.requireUnstable()
		w.play(marker)
		w.requireStable(want)
	}
}

func TestR7RepeatedAfterTheLeaderDied(t *testing.T) {
	for marker, want := range map[string]int64{"marker commit at=5": 10, "marker abort at=5": -1} {
		w := playing(t, oneMember...)
		require.Contains(t, w.play("hold", "stage a id=a-1 o=t:0/10", "failover committed", "land"), "a: commit NOT_COORDINATOR")
		w.play("stage a id=a-1 floor=3 start=0 o=t:0/10")
		require.Len(t, w.Leader.Image().Transactions(), 2)
		require.Empty(t, w.play("notices on", marker), "nothing is dropped")
		w.requireStable(want)
	}
}

// The first copy of a repeated request was checked in time, and reaches the log after the producer's next transaction.
func TestR7FirstCopyComesAfterTheNextTransaction(t *testing.T) {
	w := playing(t, "stage a gen=-1 o=t:0/10", "stage a gen=-1 floor=1 o=t:0/20", "stage a gen=-1 o=t:0/10")
	w.play("marker commit at=0", "marker commit at=1")
	w.requireStable(20)
}

func TestR10MarkerWrittenTwice(t *testing.T) {
	w := playing(t, "stage a gen=-1 o=t:0/10", "marker commit at=0", "stage a gen=-1 floor=2 o=t:0/20", "marker commit at=1")
	w.requireUnstable()
	w.play("marker abort at=2")
	w.requireStable(10)
}

func TestStagedOffsetsGoWithTheirTopic(t *testing.T) {
	const stage, seen = "stage a gen=-1 o=t:0/10", "seen t id=1"
	for _, lines := range [][]string{{seen, stage}, {stage, seen}} {
		w := playing(t, lines...)
		w.play("seen t id=2", "gone t id=1", "marker commit")
		require.NotContains(t, w.play("held"), "id=2")
		w.requireStable(-1)
	}
}
