package kind

import (
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// CommitWithoutMembers handles a commit to a group that is Empty, or missing (im is nil). It accepts only a commit without a generation,
// with any member id: that of an admin, or of a consumer with manual assignment.
func CommitWithoutMembers(r *LeaderState, lanes *LaneState, im *image.Group, c *event.Commit) {
	switch {
	case c.Generation < 0 && im == nil:
		lanes.ResetOffsets(c.Group, c, image.Precondition{Generation: c.Generation, Simple: true})
	case c.Generation < 0:
		lanes.ResetOffsets(im.Name, c, image.Precondition{Generation: c.Generation, Simple: true})
	case im != nil:
		r.Reply(c.Req, CommitResult(image.UnknownMemberID))
	case c.Version >= 9:
		r.Reply(c.Req, CommitResult(image.GroupIDNotFound))
	default:
		r.Reply(c.Req, CommitResult(image.IllegalGeneration))
	}
}

// CommitOffsets proposes the plain offsets of a member that may commit. Any number of a group's commits may be in
// flight; the precondition of each is checked again when it is applied.
func (r *LeaderState) CommitOffsets(group string, c *event.Commit, precondition image.Precondition) {
	if record, codes := r.commitRecord(group, c, precondition); record != nil {
		r.AwaitCommit(r.Propose(record, nil), group, c, codes)
	}
}

// commitRecord returns the record of a commit, and the codes for [LeaderState.AwaitCommit]. If every partition is refused, it answers the request
// and returns no record.
func (r *LeaderState) commitRecord(group string, c *event.Commit, precondition image.Precondition) (*image.OffsetCommit, []image.Code) {
	c.Expand()
	topics, codes := c.Topics, []image.Code(nil)
	if c.Ranges != nil || r.anyTooLarge(topics) {
		if topics, codes = r.withoutRefused(c); len(topics) == 0 {
			r.Reply(c.Req, &event.CommitResult{Partitions: codes})
			return nil, nil
		}
	}
	record := &image.OffsetCommit{Group: group, Precondition: precondition, CommitTime: r.Wall, ExpireTime: -1, Topics: topics}
	if c.Retention >= 0 && c.Version < 5 {
		record.ExpireTime = r.Wall + c.Retention.Milliseconds()
	}
	return record, codes
}

// AwaitCommit delays a commit until its proposal is committed or fails. codes has an entry for each partition; nil if all were proposed.
func (r *LeaderState) AwaitCommit(f *Proposal, group string, c *event.Commit, codes []image.Code) {
	f.commit = true
	f.req = c.Req
	f.version = c.Version
	f.name = group
	f.codes = codes
	r.Delayed++
}

func (r *LeaderState) answerCommitted(f *Proposal, o *image.Outcome) {
	r.Delayed--
	if code := o.Code; o.Stale || code != image.None {
		if code == image.GroupIDNotFound && f.version < 9 {
			code = image.IllegalGeneration
		}
		if o.Stale {
			r.Notice(event.Notice{Kind: event.CommitStale, Group: strings.Clone(f.name), Value: code.String(), Reason: code.String()})
		}
		if f.ByEpoch {
			code = code.ByEpoch()
		}
		r.Reply(f.req, CommitResult(code))
		return
	}
	codes, refused := o.Partitions, o.Refused
	if f.codes != nil {
		refused = spread(f.codes, refused)
		mergeCodes(f.codes, codes)
		codes = f.codes
	}
	if codes == nil && refused == nil {
		r.Reply(f.req, committed)
		return
	}
	for i := 0; f.ByEpoch && i < len(codes); i++ {
		codes[i] = codes[i].ByEpoch()
	}
	r.noticeRefused(f.name, refused)
	r.Reply(f.req, &event.CommitResult{Partitions: codes, Refused: refused})
}

func (r *LeaderState) refuseCommit(f *Proposal, code image.Code) {
	if f.commit {
		r.Delayed--
		r.Reply(f.req, CommitResult(code))
	}
}

// CommitResult is the response to a commit whose partitions all have one code.
func CommitResult(code image.Code) *event.CommitResult {
	if code == image.None {
		return committed
	}
	return &event.CommitResult{Code: code}
}

// mergeCodes fills the codes of the partitions that were not refused beforehand with the outcomes of the proposal.
func mergeCodes(codes, proposed []image.Code) {
	i := 0
	for at := range codes {
		if codes[at] == image.None {
			if i < len(proposed) {
				codes[at] = proposed[i]
			}
			i++
		}
	}
}

// committed is the response that nearly all commits get. It is shared and never written to.
var committed = &event.CommitResult{}

func (r *LeaderState) anyTooLarge(topics []image.OffsetTopic) bool {
	for i := range topics {
		for j := range topics[i].Partitions {
			if r.MetadataTooLarge(topics[i].Partitions[j].Metadata) {
				return true
			}
		}
	}
	return false
}

// MetadataTooLarge reports whether metadata exceeds the limit, which Kafka counts in UTF-16 code units.
func (r *LeaderState) MetadataTooLarge(metadata string) bool {
	limit := r.Config.OffsetMetadataMaxBytes
	if len(metadata) <= limit { // a string has at least as many bytes as units
		return false
	}
	units := 0
	for _, c := range metadata {
		units++
		if c > 0xFFFF {
			units++
		}
	}
	return units > limit
}

// metadataPrefix begins a metadata string that holds a frame.
const metadataPrefix = "KR1:"

// noticeRefused reports ranges that only a faulty client commits: under leases that it never had, or beyond the log. Stale ranges occur in
// every handover, and are not reported.
func (r *LeaderState) noticeRefused(group string, refused [][]image.RefusedRange) {
	count, code := 0, image.None
	for _, list := range refused {
		for _, one := range list {
			if one.Code != image.RebalanceInProgress && one.Code != image.CoordinatorLoadInProgress {
				count++
				code = one.Code
			}
		}
	}
	if count > 0 {
		r.Notice(event.Notice{Kind: event.RequestRefused, Group: group, Reason: "commit of ranges: " + code.String(), Count: count})
	}
}

// spread maps the refused ranges of the proposed partitions to their positions among all partitions.
func spread(codes []image.Code, proposed [][]image.RefusedRange) [][]image.RefusedRange {
	if proposed == nil {
		return nil
	}
	out := make([][]image.RefusedRange, len(codes))
	i := 0
	for at := range codes {
		if codes[at] == image.None {
			if i < len(proposed) {
				out[at] = proposed[i]
			}
			i++
		}
	}
	return out
}

// withoutRefused copies the partitions of a plain commit that can be stored, and returns the codes of all. It refuses metadata that is too
// large, and tagged frames, since no member holds a range. A frame in the metadata string is the client's own text.
func (r *LeaderState) withoutRefused(c *event.Commit) (kept []image.OffsetTopic, codes []image.Code) {
	at, bad := 0, 0
	for i := range c.Topics {
		t := image.OffsetTopic{Name: c.Topics[i].Name, ID: c.Topics[i].ID}
		for _, p := range c.Topics[i].Partitions {
			code := image.None
			switch {
			case at < len(c.Ranges) && c.Ranges[at].Lane:
				code = image.UnknownTopicOrPartition
			case at < len(c.Ranges) && (c.Ranges[at].Form != image.CommitPlain || c.Ranges[at].Bad != "") &&
				!strings.HasPrefix(p.Metadata, metadataPrefix):
				code = image.InvalidRequest
				bad++
			case r.MetadataTooLarge(p.Metadata):
				code = image.OffsetMetadataTooLarge
			}
			codes = append(codes, code)
			if code == image.None {
				t.Partitions = append(t.Partitions, p)
			}
			at++
		}
		if len(t.Partitions) > 0 {
			kept = append(kept, t)
		}
	}
	if bad > 0 {
		r.Notice(event.Notice{
			Kind: event.RequestRefused, Group: c.Group, Generation: c.Generation, Member: c.MemberID,
			Reason: "commit: key ranges, but the group is not a range group", Count: bad,
		})
	}
	return kept, codes
}
