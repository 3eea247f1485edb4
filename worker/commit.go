package worker

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// maxCommitAttempts is the number of times a commit is sent if no response arrives.
const maxCommitAttempts = 3

// commit sends the progress since the last commit and, with release, releases drained ranges. It returns errRejoin if the member must
// rejoin, errUnknownMember if it is no longer a member, ErrFenced, or the error of a rejected part, which the next commit retries.
func (s *session) commit(ctx context.Context, release bool) error {
	// This may be the member's last commit, so it must not leave a reset half done.
	for {
		before := s.e.PartialResets()
		if err := s.commitOnce(ctx, release); err != nil || s.e.PartialResets() == before {
			return err
		}
	}
}

func (s *session) commitOnce(ctx context.Context, release bool) error {
	if !s.heart.joined() {
		return ErrNotJoined
	}
	o := scheduler.CommitOptions{
		MaxSteps: s.maxSteps, Stuck: s.c.cfg.CommitInterval, Release: release, Loads: true,
		LoadsEvery: min(s.c.cfg.CommitInterval*3/4, time.Second), // less than the interval, as ticks come a little early too
	}
	if s.c.cfg.ExactlyOnce {
		return s.commitTransactionally(ctx, o)
	}
	commits := s.e.Commits(o)
	sortCommits(commits)
	return s.sendAll(ctx, commits)
}

func sortCommits(commits []scheduler.Commit) {
	slices.SortFunc(commits, func(a, b scheduler.Commit) int {
		if c := strings.Compare(a.Part.Topic, b.Part.Topic); c != 0 {
			return c
		}
		return int(a.Part.Partition) - int(b.Part.Partition)
	})
}

func (s *session) sendAll(ctx context.Context, all []scheduler.Commit) error {
	var worst error
	for commits := range byRequest(all) {
		worst = moreSevere(worst, s.send(ctx, commits))
	}
	return worst
}

// byRequest divides commits among as few requests as can hold them.
func byRequest(commits []scheduler.Commit) iter.Seq[[]scheduler.Commit] {
	return func(yield func([]scheduler.Commit) bool) {
		for rest := commits; len(rest) > 0; {
			n := inOneRequest(rest)
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// inOneRequest returns how many of the commits, at least one, fit in one request.
func inOneRequest(commits []scheduler.Commit) int {
	ranges := 0
	for i := range commits {
		if ranges += len(commits[i].Ranges); i > 0 && ranges > krframe.MaxCommitRanges {
			return i
		}
	}
	return len(commits)
}

// commitWithRetries sends commits in one request, up to maxCommitAttempts times.
func (s *session) commitWithRetries(ctx context.Context, commits []scheduler.Commit) (*kmsg.OffsetCommitResponse, error) {
	var resp *kmsg.OffsetCommitResponse
	err := errors.New("not sent")
	for i := 1; err != nil && i <= maxCommitAttempts; i++ {
		if i > 1 && !pause(ctx, i) {
			break
		}
		once, cancel := context.WithTimeout(ctx, max(s.c.cfg.SessionTimeout/3, time.Second))
		resp, err = s.request(commits).RequestWith(once, s.cl)
		cancel()
	}
	return resp, err
}

// send sends commits in one request and reports the outcome to the scheduler.
func (s *session) send(ctx context.Context, commits []scheduler.Commit) error {
	resp, err := s.commitWithRetries(ctx, commits)
	if err != nil {
		again := false
		for i := range commits {
			s.e.Unknown(&commits[i])
			again = again || slices.ContainsFunc(commits[i].Ranges, func(r keyrange.CommitRange) bool { return r.Release })
		}
		s.log.Warn("no response to an offset commit", "error", err)
		if again { // Only the next assignment shows whether the release was accepted.
			return errRejoin
		}
		return nil
	}
	return s.completeCommits(commits, resp)
}

func (s *session) request(commits []scheduler.Commit) *kmsg.OffsetCommitRequest {
	memberID, generation, _ := s.heart.identity()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation, req.MemberID, req.InstanceID = s.c.cfg.Group, generation, memberID, s.instanceID()
	for _, c := range commits {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != c.Part.Topic {
			t := kmsg.NewOffsetCommitRequestTopic()
			t.Topic = c.Part.Topic
			req.Topics = append(req.Topics, t)
		}
		t := &req.Topics[len(req.Topics)-1]
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset = c.Part.Partition, c.Ranges[0].Position.Offset
		for _, r := range c.Ranges {
			p.Offset = min(p.Offset, r.Position.Offset)
		}
		p.UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &krframe.Commit{Ranges: c.Ranges, Loads: c.Loads}))
		t.Partitions = append(t.Partitions, p)
	}
	return req
}

// completeCommits reports the outcome of each commit to the scheduler.
func (s *session) completeCommits(commits []scheduler.Commit, resp *kmsg.OffsetCommitResponse) error {
	codes := map[scheduler.Part]*kmsg.OffsetCommitResponseTopicPartition{}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			codes[scheduler.Part{Topic: t.Topic, Partition: t.Partitions[j].Partition}] = &t.Partitions[j]
		}
	}
	var worst error
	for i := range commits {
		c := &commits[i]
		p := codes[c.Part]
		if p == nil {
			s.e.Unknown(c)
			worst = errRejoin
			continue
		}
		answers, err := outcomesOf(c, p)
		s.e.Acked(c, answers)
		if err != nil {
			s.log.Log(context.Background(), levelOf(err), "the coordinator rejected an offset commit", "topic", c.Part.Topic, "partition", c.Part.Partition, "error", err)
			worst = moreSevere(worst, err)
		}
	}
	return worst
}

// outcomesOf returns the outcome for each range of the commit, and the error that the member must act on.
func outcomesOf(c *scheduler.Commit, p *kmsg.OffsetCommitResponseTopicPartition) ([]scheduler.Answer, error) {
	answers := make([]scheduler.Answer, len(c.Ranges))
	var frame []byte
	p.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == krframe.Tag {
			frame = b
		}
	})
	code := kerr.ErrorForCode(p.ErrorCode)
	result, err := krframe.ParseCommitResult(frame)
	if err != nil || len(result.Refused) == 0 {
		if code == nil {
			return answers, nil
		}
		answer, err := classifyCommitError(code, false)
		for i := range answers {
			answers[i] = answer
		}
		return answers, err
	}
	var worst error
	for _, r := range result.Refused {
		if int(r.Index) < len(answers) {
			var err error
			answers[r.Index], err = classifyCommitError(kerr.ErrorForCode(r.Code), true)
			worst = moreSevere(worst, err)
		}
	}
	return answers, worst
}

// classifyCommitError maps an error code to the outcome for a range and the error that the member must act on.
func classifyCommitError(code error, ofRange bool) (scheduler.Answer, error) {
	switch {
	case code == nil:
		return scheduler.AnswerTaken, nil
	case errors.Is(code, kerr.UnknownMemberID):
		return scheduler.AnswerRetry, errUnknownMember
	case errors.Is(code, kerr.FencedInstanceID):
		return scheduler.AnswerRetry, ErrFenced
	case errors.Is(code, kerr.IllegalGeneration) && ofRange:
		return scheduler.AnswerLost, errRejoin
	case errors.Is(code, kerr.RebalanceInProgress), errors.Is(code, kerr.IllegalGeneration):
		return scheduler.AnswerStale, errRejoin
	case errors.Is(code, kerr.InvalidRequest): // The group may have become a classic one.
		return scheduler.AnswerRetry, errRejoin
	}
	return scheduler.AnswerRetry, code
}

// moreSevere returns the more severe of two errors.
func moreSevere(a, b error) error {
	rank := func(err error) int {
		switch {
		case err == nil:
			return 0
		case isFinal(err):
			return 4
		case errors.Is(err, errUnknownMember):
			return 3
		case errors.Is(err, errRejoin):
			return 2
		}
		return 1
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}

// levelOf returns the log level of a rejected commit: leases move routinely, other errors deserve attention.
func levelOf(err error) slog.Level {
	if errors.Is(err, errRejoin) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
