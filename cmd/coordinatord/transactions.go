package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// transactionVersionValue is auto, or a level.
type transactionVersionValue struct{ level *int32 }

func (v *transactionVersionValue) String() string {
	switch {
	case v.level == nil:
		return ""
	case *v.level == daemon.AutoTransactionVersion:
		return "auto"
	}
	return strconv.Itoa(int(*v.level))
}

func (v *transactionVersionValue) Set(s string) error {
	if s == "auto" {
		*v.level = daemon.AutoTransactionVersion
		return nil
	}
	level, err := strconv.ParseInt(s, 0, 32)
	if err != nil || level < 0 {
		return errors.New("must be auto, 0, 1 or 2")
	}
	*v.level = int32(level)
	return nil
}

func (v *transactionVersionValue) Type() string { return "level" }

// printStaged prints the offsets of undecided transactions, if there are any.
func (a *app) printStaged(staged []httpapi.StagedOffset) error {
	if len(staged) == 0 {
		return nil
	}
	t := table{heading: []string{"TOPIC", "PARTITION", "STAGED", "AGE", "TRANSACTIONAL-ID", "PRODUCER", "EPOCH"}}
	for _, s := range staged {
		t.add(s.Topic, s.Partition, s.Offset, max(0, time.Since(s.Since)).Round(time.Second), s.TransactionalID, s.ProducerID, s.ProducerEpoch)
	}
	return a.printTable(&t)
}

func txnText(t image.Txn) string {
	text := fmt.Sprintf("id=%q producer=%d epoch=%d partition=%d", t.TransactionalID, t.ProducerID, t.ProducerEpoch, t.Partition)
	if !t.HasFloor() {
		return fmt.Sprintf("%s start=%d", text, t.Start)
	}
	return fmt.Sprintf("%s floor=%d", text, t.Floor)
}

func txnStageText(r *image.TxnStage) string {
	c := &r.Commit
	return fmt.Sprintf("TxnStage group=%q generation=%d member=%q topics=%d %s", c.Group, c.Precondition.Generation, c.Precondition.MemberID, len(c.Topics), txnText(r.Txn))
}

func txnEndText(r *image.TxnEnd) string {
	decisions := make([]string, len(r.Decisions))
	for i, d := range r.Decisions {
		decisions[i] = d.Verdict.String() + " " + txnText(d.Txn)
	}
	return "TxnEnd " + strings.Join(decisions, "; ")
}
