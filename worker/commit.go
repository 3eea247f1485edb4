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
	"github.com/coordinatord/coordinatord/worker/internal/board"
)

// commitTries is how often a commit is sent that nobody answers.
const commitTries = 3

// commit sends what has progressed, and with release what can be given back. It returns errRejoin if the member is to join
// again, errUnknown if it is not a member any more, ErrFenced, or why some of it was not taken; the next commit tries that
// again.
func (s *session) commit(ctx context.Context, release bool) error {
	if !s.heart.joined() {
		return ErrNotJoined
	}
	o := board.CommitOptions{
		MaxSteps: s.maxSteps, Stuck: s.c.cfg.CommitInterval, Release: release, Loads: true,
		LoadsEvery: min(s.c.cfg.CommitInterval*3/4, time.Second), // less than the interval, as ticks come a little early too
	}
	if s.c.cfg.ExactlyOnce {
		return s.commitExactly(ctx, o)
	}
	commits := s.e.Commits(o)
	sortCommits(commits)
	return s.sendAll(ctx, commits)
}

func sortCommits(commits []board.Commit) {
	slices.SortFunc(commits, func(a, b board.Commit) int {
		if c := strings.Compare(a.Part.Topic, b.Part.Topic); c != 0 {
			return c
		}
		return int(a.Part.Partition) - int(b.Part.Partition)
	})
}

func (s *session) sendAll(ctx context.Context, all []board.Commit) error {
	var worst error
	for commits := range byRequest(all) {
		worst = worse(worst, s.send(ctx, commits))
	}
	return worst
}

// byRequest divides commits among as few requests as can hold them.
func byRequest(commits []board.Commit) iter.Seq[[]board.Commit] {
	return func(yield func([]board.Commit) bool) {
		for rest := commits; len(rest) > 0; {
			n := inOneRequest(rest)
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// inOneRequest returns how many of the commits, at least one, a request may have.
func inOneRequest(commits []board.Commit) int {
	ranges := 0
	for i := range commits {
		if ranges += len(commits[i].Ranges); i > 0 && ranges > krframe.MaxCommitRanges {
			return i
		}
	}
	return len(commits)
}

// ask sends commits in one request, up to commitTries times.
func (s *session) ask(ctx context.Context, commits []board.Commit) (*kmsg.OffsetCommitResponse, error) {
	var resp *kmsg.OffsetCommitResponse
	err := errors.New("not sent")
	for i := 1; err != nil && i <= commitTries; i++ {
		if i > 1 && !pause(ctx, i) {
			break
		}
		once, cancel := context.WithTimeout(ctx, max(s.c.cfg.SessionTimeout/3, time.Second))
		resp, err = s.request(commits).RequestWith(once, s.cl)
		cancel()
	}
	return resp, err
}

// send sends commits in one request and tells the board what became of them.
func (s *session) send(ctx context.Context, commits []board.Commit) error {
	resp, err := s.ask(ctx, commits)
	if err != nil {
		again := false
		for i := range commits {
			s.e.Unknown(&commits[i])
			again = again || slices.ContainsFunc(commits[i].Ranges, func(r keyrange.CommitRange) bool { return r.Release })
		}
		s.log.Warn("a commit was not answered", "error", err)
		if again { // Only the next assignment says whether it was taken.
			return errRejoin
		}
		return nil
	}
	return s.settle(commits, resp)
}

func (s *session) request(commits []board.Commit) *kmsg.OffsetCommitRequest {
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

// settle tells the board what became of the commits.
func (s *session) settle(commits []board.Commit, resp *kmsg.OffsetCommitResponse) error {
	codes := map[board.Part]*kmsg.OffsetCommitResponseTopicPartition{}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			codes[board.Part{Topic: t.Topic, Partition: t.Partitions[j].Partition}] = &t.Partitions[j]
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
		answers, err := answersOf(c, p)
		s.e.Acked(c, answers)
		if err != nil {
			s.log.Log(context.Background(), levelOf(err), "a commit was refused", "topic", c.Part.Topic, "partition", c.Part.Partition, "error", err)
			worst = worse(worst, err)
		}
	}
	return worst
}

// answersOf returns what became of each range of the commit, and what follows for the member.
func answersOf(c *board.Commit, p *kmsg.OffsetCommitResponseTopicPartition) ([]board.Answer, error) {
	answers := make([]board.Answer, len(c.Ranges))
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
		answer, err := judge(code, false)
		for i := range answers {
			answers[i] = answer
		}
		return answers, err
	}
	var worst error
	for _, r := range result.Refused {
		if int(r.Index) < len(answers) {
			var err error
			answers[r.Index], err = judge(kerr.ErrorForCode(r.Code), true)
			worst = worse(worst, err)
		}
	}
	return answers, worst
}

// judge says what an error code means for a range, and for the member.
func judge(code error, ofRange bool) (board.Answer, error) {
	switch {
	case code == nil:
		return board.AnswerTaken, nil
	case errors.Is(code, kerr.UnknownMemberID):
		return board.AnswerRetry, errUnknown
	case errors.Is(code, kerr.FencedInstanceID):
		return board.AnswerRetry, ErrFenced
	case errors.Is(code, kerr.IllegalGeneration) && ofRange:
		return board.AnswerLost, errRejoin
	case errors.Is(code, kerr.RebalanceInProgress), errors.Is(code, kerr.IllegalGeneration):
		return board.AnswerStale, errRejoin
	case errors.Is(code, kerr.InvalidRequest): // The group may have become a classic one.
		return board.AnswerRetry, errRejoin
	}
	return board.AnswerRetry, code
}

// worse returns that of two errors which asks for more.
func worse(a, b error) error {
	rank := func(err error) int {
		switch {
		case err == nil:
			return 0
		case isFinal(err):
			return 4
		case errors.Is(err, errUnknown):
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

// levelOf returns how loud a refusal is: leases move all the time, other codes are worth a look.
func levelOf(err error) slog.Level {
	if errors.Is(err, errRejoin) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
