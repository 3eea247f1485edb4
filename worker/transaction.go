package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

const (
	maxVersionAttempts = 6               // ApiVersions requests, over 3 s: a daemon that has just started may not offer transactions yet
	unhealthyAfter     = 3               // failed transactions in a row
	coarseFor          = time.Minute     // how long a range is committed as one step after the coordinator hit its step limit
	abortTimeout       = 2 * time.Second // after that, the next producer or the transaction timeout aborts the transaction
)

// transactions is the state of a session with ExactlyOnce.
type transactions struct {
	producer    *producer // nil before the first join and after a failure
	failures    int       // in a row
	coarseUntil time.Time
}

func (t *transactions) closeProducer() {
	if t.producer != nil {
		t.producer.close()
		t.producer = nil
	}
}

// lacksTransactions tells whether the daemon keeps answering that it has no TxnOffsetCommit with tagged fields.
func lacksTransactions(ctx context.Context, cl *kgo.Client) bool {
	for attempt := 1; ; attempt++ {
		resp, err := requestAPIVersions(ctx, cl)
		if err == nil {
			offered := slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == kmsg.TxnOffsetCommit.Int16() && k.MaxVersion >= 3
			})
			if offered || attempt >= maxVersionAttempts {
				return !offered
			}
		}
		if !pause(ctx, attempt) {
			return false
		}
	}
}

// openProducer makes sure that a session with ExactlyOnce has a producer. It is called right after a join: earlier, a process that
// was replaced would fence its successor; later, the ranges would wait for the timeout of a predecessor's transaction.
func (s *session) openProducer(ctx context.Context) (err error) {
	if !s.c.cfg.ExactlyOnce || s.txn.producer != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.c.cfg.RebalanceTimeout/2)
	defer cancel()
	s.txn.producer, err = s.c.newProducer(ctx)
	return s.markFinal(err)
}

// commitTransactionally commits progress and output in a transaction, confirms the positions, and only then releases ranges.
func (s *session) commitTransactionally(ctx context.Context, o scheduler.CommitOptions) error {
	// Use half of the step limit: steps of earlier commits and owners count too, and the coordinator must never merge any.
	o.MaxSteps /= 2
	if time.Now().Before(s.txn.coarseUntil) {
		o.MaxSteps = 1
	}
	batch := s.e.Batch(o)
	sortCommits(batch.Commits)
	if !batch.Advances {
		return s.sendAll(ctx, batch.Commits)
	}
	if err := s.transact(ctx, batch); err != nil {
		return s.abortAndRejoin(ctx, err)
	}
	if err := s.confirm(ctx, batch.Commits); err != nil {
		return s.abortAndRejoin(ctx, fmt.Errorf("confirming a committed transaction: %w", err))
	}
	s.txn.failures = 0
	s.c.setFailing(nil)
	return s.sendAll(ctx, edited(batch.Commits, func(r *keyrange.CommitRange) bool { return r.Release }))
}

func (s *session) transact(ctx context.Context, batch scheduler.Batch) error {
	if err := s.openProducer(ctx); err != nil {
		return err
	}
	var offsets []*kmsg.TxnOffsetCommitRequest
	for commits := range byRequest(edited(batch.Commits, func(r *keyrange.CommitRange) bool {
		r.Release, r.Reset = false, false
		return true
	})) {
		offsets = append(offsets, transactional(s.request(commits)))
	}
	ctx, cancel := context.WithTimeout(ctx, s.c.cfg.TransactionTimeout)
	defer cancel()
	err := s.txn.producer.transact(ctx, s.c.cfg.Group, batch.Output, offsets)
	// The first copy of a repeated EndTxn may yet arrive. Under the same epoch it would commit a part of the next transaction.
	if err == nil && (s.txn.producer.ends.Load() > 1 || ctx.Err() != nil) {
		s.txn.closeProducer()
	}
	return s.markFinal(err)
}

// confirm repeats the positions of a committed transaction in an ordinary commit. The coordinator learns the outcome from Kafka
// only later, and until then an assignment could tell this member to begin below output that is written.
func (s *session) confirm(ctx context.Context, all []scheduler.Commit) error {
	for commits := range byRequest(edited(all, func(r *keyrange.CommitRange) bool {
		r.Release = false
		return true
	})) {
		resp, err := s.commitWithRetries(ctx, commits)
		if err != nil {
			return err
		}
		if err := s.completeCommits(commits, resp); err != nil {
			return err
		}
	}
	return nil
}

// abortAndRejoin drops all ranges after a failure. The member need not find out how the transaction ended: it rejoins with no ranges, and
// once Kafka has decided, the coordinator grants them again at the committed positions.
func (s *session) abortAndRejoin(ctx context.Context, cause error) error {
	s.log.Warn("a transaction failed; restarting all ranges from their committed offsets", "transactional_id", s.c.cfg.transactionalID(), "error", cause)
	s.e.LoseAll()
	if p := s.txn.producer; p != nil {
		brief, cancel := context.WithTimeout(ctx, abortTimeout)
		defer cancel()
		if err := p.abort(brief, s.cl, s.c.cfg.TransactionTimeout); err != nil {
			s.log.Debug("cannot abort the transaction", "error", err)
		}
		s.txn.closeProducer()
	}
	if isFinal(cause) {
		return cause
	}
	if errors.Is(cause, errTooManySteps) {
		s.txn.coarseUntil = time.Now().Add(coarseFor)
	}
	s.txn.failures++
	if s.txn.failures >= unhealthyAfter {
		s.c.setFailing(fmt.Errorf("worker: the last %d transactions failed: %w", s.txn.failures, cause))
	}
	pause(ctx, s.txn.failures)
	return errRejoin
}

// markFinal wraps a non-retriable error in a [*TransactionError].
func (s *session) markFinal(err error) error {
	for _, final := range []error{
		kerr.TransactionalIDAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.InvalidTransactionTimeout,
		kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidTopicException,
	} {
		if errors.Is(err, final) {
			return &TransactionError{TransactionalID: s.c.cfg.transactionalID(), Err: err}
		}
	}
	return err
}

// edited returns a copy of the commits with the ranges that edit keeps, including its changes to them.
func edited(commits []scheduler.Commit, edit func(*keyrange.CommitRange) (keep bool)) []scheduler.Commit {
	var out []scheduler.Commit
	for _, c := range commits {
		var kept []keyrange.CommitRange
		for _, r := range c.Ranges {
			if edit(&r) {
				kept = append(kept, r)
			}
		}
		c.Ranges = kept
		if len(kept) > 0 {
			out = append(out, c)
		}
	}
	return out
}

// transactional returns the TxnOffsetCommit with the member and the frames of an OffsetCommit.
func transactional(from *kmsg.OffsetCommitRequest) *kmsg.TxnOffsetCommitRequest {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.Group = from.Group
	req.Generation = from.Generation
	req.MemberID = from.MemberID
	req.InstanceID = from.InstanceID
	for _, t := range from.Topics {
		topic := kmsg.NewTxnOffsetCommitRequestTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			part.Partition = p.Partition
			part.Offset = p.Offset
			part.UnknownTags = p.UnknownTags
			topic.Partitions = append(topic.Partitions, part)
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}
