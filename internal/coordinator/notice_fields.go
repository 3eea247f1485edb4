package coordinator

import (
	"fmt"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/logfield"
)

// countKeys says what the Count of a notice counts.
var countKeys = map[event.NoticeKind]string{
	event.RebalanceStarted:      "members",
	event.GenerationBegun:       "members",
	event.AssignmentStored:      "members",
	event.ConsumerGroupBegun:    "members",
	event.StreamsGroupBegun:     "members",
	event.RangeGroupBegun:       "members",
	event.RangeGroupEnded:       "members",
	event.TopologyReplaced:      "members",
	event.TopologyNotReady:      "members",
	event.InternalTopicsMissing: "members",
	event.TasksWillStall:        "members",
	event.TasksWithheld:         "members",
	event.GroupDeleted:          "offsets",
	event.OffsetsExpired:        "offsets",
	event.OffsetsDeleted:        "offsets",
	event.TopicOffsetsDropped:   "offsets",
	event.StagedDropped:         "offsets",
	event.RecordsGone:           "offsets",
	event.LanesRepeat:           "offsets",
	event.ResetRepeats:          "offsets",
	event.RequestRefused:        "offsets",
	event.RangesGranted:         "ranges",
	event.RangesDraining:        "ranges",
	event.RangesReturned:        "ranges",
	event.RangesStolen:          "ranges",
	event.SlotIsHot:             "load_per_mille",
	event.LanesSplit:            "lanes",
	event.LanesUnassigned:       "lanes",
	event.LanesRenumbered:       "partitions",
	event.ParkSpared:            "partitions",
	event.ParkEnded:             "keys",
	event.ParkedRecordsGone:     "records",
}

// valueKeys says what the Value of a notice is.
var valueKeys = map[event.NoticeKind]string{
	event.MemberReplaced: "replaced_member",
	event.MemberFenced:   "request",
	event.CommitStale:    "code",
	event.WorkerFenced:   "worker",
	event.StagedDropped:  "transactional_id",
	event.LanesReordered: "order",
	event.LanesSwitched:  "mode",
	event.LanesWithheld:  "cause",
	event.LanesFellBack:  "cause",
	event.LanesWarning:   "cause",
}

// noticeFields names the values of a notice. In JSON every line has group, generation, member and reason, and count unless it is 0.
func noticeFields(e *event.Notice) []zap.Field {
	fields := make([]zap.Field, 0, 8)
	fields = append(fields, zap.String("group", e.Group), hideIf(e.Generation == 0, zap.Int32("generation", e.Generation)), zap.String("member", e.Member))
	fields = appendSubject(fields, &e.Subject)
	if e.Value != "" {
		fields = append(fields, zap.String(valueKeys[e.Kind], e.Value))
	}
	if e.Count != 0 {
		key, named := countKeys[e.Kind]
		if named {
			fields = append(fields, zap.Int(key, e.Count))
		}
		fields = append(fields, hideIf(named, zap.Int("count", e.Count)))
	}
	return append(fields, hideIf(reasonRepeatsFields(e), zap.String("reason", e.Reason)))
}

func appendSubject(fields []zap.Field, s *event.Subject) []zap.Field {
	if s.Topic != "" {
		fields = append(fields, zap.String("topic", s.Topic))
	}
	if s.HasPartition {
		fields = append(fields, zap.Int32("partition", s.Partition))
	}
	switch {
	case s.HasSlots && s.Slots.Lo == s.Slots.Hi:
		fields = append(fields, zap.String("slot", fmt.Sprintf("%08x", s.Slots.Lo))) // as keys --slot takes it
	case s.HasSlots:
		fields = append(fields, zap.Stringer("range", s.Slots))
	}
	if s.From < s.To {
		fields = append(fields, zap.Int64("offset", s.From))
	}
	if s.From < s.To-1 {
		fields = append(fields, zap.Int64("last_offset", s.To-1))
	}
	return fields
}

func reasonRepeatsFields(e *event.Notice) bool {
	subject := e.Subject.Topic
	if e.Subject.HasPartition {
		subject += "-" + strconv.Itoa(int(e.Subject.Partition))
	}
	return strings.TrimPrefix(e.Reason, "topic ") == subject || strings.TrimPrefix(e.Reason, "in place of ") == e.Value
}

// hideIf keeps a field out of the console format.
func hideIf(hidden bool, f zap.Field) zap.Field {
	if hidden {
		return logfield.JSONOnly(f)
	}
	return f
}
