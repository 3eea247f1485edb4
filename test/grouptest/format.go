package grouptest

import (
	"fmt"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func ptrText(p *string) string {
	if p == nil {
		return "nil"
	}
	return *p
}

func bytesText(b []byte) string {
	for _, c := range b {
		if c < ' ' || c > '~' {
			return fmt.Sprintf("(%d bytes)", len(b))
		}
	}
	return strconv.Quote(string(b))
}

func formatResult(r event.Result) string {
	switch r := r.(type) {
	case event.JoinResult:
		if r.Code != image.None && r.ProtocolName == nil {
			return fmt.Sprintf("join %s gen=%d leader=%q member=%q members=%d", r.Code, r.Generation, r.Leader, r.MemberID, len(r.Members))
		}
		s := fmt.Sprintf("join %s gen=%d protocol=%s/%s leader=%s member=%s", r.Code, r.Generation,
			ptrText(r.ProtocolType), ptrText(r.ProtocolName), r.Leader, r.MemberID)
		if r.SkipAssignment {
			s += " skip"
		}
		for _, m := range r.Members {
			s += fmt.Sprintf(" (%s", m.MemberID)
			if m.InstanceID != nil {
				s += " " + *m.InstanceID
			}
			s += " " + bytesText(m.Metadata) + ")"
		}
		return s
	case event.SyncResult:
		if r.Code != image.None {
			return fmt.Sprintf("sync %s", r.Code)
		}
		return fmt.Sprintf("sync NONE protocol=%s/%s assignment=%s", ptrText(r.ProtocolType), ptrText(r.ProtocolName), bytesText(r.Assignment))
	case event.HeartbeatResult:
		return fmt.Sprintf("heartbeat %s", r.Code)
	case event.LeaveResult:
		s := fmt.Sprintf("leave %s", r.Code)
		for _, m := range r.Members {
			s += fmt.Sprintf(" (%q %s %s)", m.MemberID, ptrText(m.InstanceID), m.Code)
		}
		return s
	case *event.CommitResult:
		return fmt.Sprintf("commit %s%s", r.Code, codesText(r.Partitions))
	case event.FetchResult:
		s := "fetch"
		for _, g := range r.Groups {
			s += fmt.Sprintf(" %s %s", g.Group, g.Code)
			for _, t := range g.Topics {
				s += " " + t.Topic
				if t.ID != (image.TopicID{}) {
					s += fmt.Sprintf("/%d", t.ID[15])
				}
				for _, p := range t.Partitions {
					s += fmt.Sprintf(" [%d: %d epoch=%d %s %s]", p.Partition, p.Offset, p.LeaderEpoch, bytesText([]byte(p.Metadata)), p.Code)
				}
			}
		}
		return s
	case event.DeleteOffsetsResult:
		return fmt.Sprintf("delete-offsets %s%s", r.Code, codesText(r.Partitions))
	case event.DescribeResult:
		s := "describe"
		for _, g := range r.Groups {
			s += fmt.Sprintf(" %s %s state=%s protocol=%s/%s gen=%d leader=%s", g.Group, g.Code, g.State, g.ProtocolType, g.Protocol, g.Generation, g.Leader)
			if g.Message != "" {
				s += " " + strconv.Quote(g.Message)
			}
			for _, m := range g.Members {
				s += fmt.Sprintf(" (%s %s client=%s%s metadata=%s assignment=%s)", m.MemberID, ptrText(m.InstanceID), m.Client.ID, m.Client.Host, bytesText(m.Metadata), bytesText(m.Assignment))
			}
		}
		return s
	case event.ListResult:
		s := fmt.Sprintf("list %s", r.Code)
		for _, g := range r.Groups {
			s += fmt.Sprintf(" (%s %q %s %s)", g.Group, g.ProtocolType, g.State, g.Type)
		}
		return s
	case event.DeleteGroupsResult:
		s := "delete"
		for _, g := range r.Groups {
			s += fmt.Sprintf(" (%q %s)", g.Group, g.Code)
		}
		return s
	}
	return fmt.Sprintf("%+v", r)
}

func codesText(codes []image.Code) string {
	s := ""
	for _, c := range codes {
		s += " " + c.String()
	}
	return s
}

// FormatRecord writes a record as the scripts show it.
func FormatRecord(r image.Record) string {
	switch r := r.(type) {
	case *image.GroupMeta:
		s := fmt.Sprintf("meta %s seq=%d phase=%d gen=%d protocol=%s/%s leader=%s", r.Group, r.Sequence, r.Phase, r.Generation, r.ProtocolType, r.Protocol, r.Leader)
		for _, m := range r.Members {
			s += fmt.Sprintf(" (%s %s %s)", m.MemberID, ptrText(m.InstanceID), bytesText(m.Assignment))
		}
		return s
	case *image.GroupDelete:
		return "group-delete " + r.Group
	case *image.OffsetCommit:
		s := fmt.Sprintf("commit %s gen=%d member=%q instance=%s simple=%t", r.Group, r.Precondition.Generation, r.Precondition.MemberID, ptrText(r.Precondition.InstanceID), r.Precondition.Simple)
		for _, t := range r.Topics {
			s += " " + t.Name
			for _, p := range t.Partitions {
				s += fmt.Sprintf(" %d=%d", p.Partition, p.Offset)
			}
		}
		return s
	case *image.OffsetDelete:
		s := fmt.Sprintf("offset-delete %s expired=%t drop-empty=%t", r.Group, r.Expired, r.DropEmpty)
		for _, t := range r.Topics {
			s += fmt.Sprintf(" %s %v", t.Topic, t.Partitions)
		}
		return s
	case *image.TopicUpsert:
		return fmt.Sprintf("topic %s id=%d partitions=%d", r.Name, r.ID[15], r.Partitions)
	case *image.TopicDrop:
		return fmt.Sprintf("topic-drop %s id=%d", r.Name, r.ID[15])
	}
	return fmt.Sprintf("%+v", r)
}
