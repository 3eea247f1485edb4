package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/httpapi"
)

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
	return fmt.Sprintf("TxnStage group=%q generation=%d member=%q topics=%d %s", c.Group, c.Guard.Generation, c.Guard.MemberID, len(c.Topics), txnText(r.Txn))
}

func txnEndText(r *image.TxnEnd) string {
	decisions := make([]string, len(r.Decisions))
	for i, d := range r.Decisions {
		decisions[i] = d.Verdict.String() + " " + txnText(d.Txn)
	}
	return "TxnEnd " + strings.Join(decisions, "; ")
}
