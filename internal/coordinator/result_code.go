package coordinator

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// resultCode is the code that a result is counted under: its own, or the first one inside that is not None.
func resultCode(res event.Result) image.Code {
	switch r := res.(type) {
	case *event.CommitResult:
		return firstCode(r.Code, r.Partitions)
	case event.HeartbeatResult:
		return r.Code
	case *event.ConsumerHeartbeatResult:
		return r.Code
	case *event.StreamsHeartbeatResult:
		return r.Code
	case event.JoinResult:
		return r.Code
	case event.SyncResult:
		return r.Code
	case event.LeaveResult:
		code := r.Code
		for i := 0; code == image.None && i < len(r.Members); i++ {
			code = r.Members[i].Code
		}
		return code
	case event.FetchResult:
		for i := range r.Groups {
			if r.Groups[i].Code != image.None {
				return r.Groups[i].Code
			}
		}
	case event.DeleteOffsetsResult:
		return firstCode(r.Code, r.Partitions)
	case event.DescribeResult:
		for i := range r.Groups {
			if r.Groups[i].Code != image.None {
				return r.Groups[i].Code
			}
		}
	case event.ListResult:
		return r.Code
	case event.DeleteGroupsResult:
		for _, g := range r.Groups {
			if g.Code != image.None {
				return g.Code
			}
		}
	}
	return image.None
}

func firstCode(code image.Code, rest []image.Code) image.Code {
	for i := 0; code == image.None && i < len(rest); i++ {
		code = rest[i]
	}
	return code
}
