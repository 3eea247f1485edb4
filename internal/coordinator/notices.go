package coordinator

import (
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// noticeLog writes a line for each notice, and counts it. Notices that clients can cause at will are
// limited, so that a client in a loop does not fill the disk.
type noticeLog struct {
	log     *zap.Logger
	metrics *Metrics
	limits  map[event.NoticeKind]*limit
}

// limit lets maxRefusals lines through in each period.
type limit struct {
	since      time.Time
	written    int
	suppressed int
}

const (
	maxRefusals   = 20
	refusalPeriod = 10 * time.Second
)

func newNoticeLog(log *zap.Logger, m *Metrics) *noticeLog {
	n := &noticeLog{log: log, metrics: m, limits: make(map[event.NoticeKind]*limit)}
	for _, k := range []event.NoticeKind{
		event.RequestRefused, event.CommitStale, event.MemberFenced, event.MemberIDIssued, event.MemberIDExpired,
		event.WorkerFenced, event.ResetPoliciesDiffer, event.SlotIsHot, event.LanesWithheld, event.LanesUnassigned,
		event.TopologyNotReady, event.InternalTopicsMissing, event.TasksWillStall, event.LanesFellBack, event.LanesWarning, event.TasksWithheld,
		event.ResetRepeats,
	} {
		n.limits[k] = new(limit)
	}
	m.notices.WithLabelValues(string(event.RecordsGone)) // an alert on its increase would miss the first one
	m.notices.WithLabelValues(string(event.ParkedRecordsGone))
	m.notices.WithLabelValues(string(event.RecordDiverted))
	m.notices.WithLabelValues(string(event.LanesRepeat))
	m.notices.WithLabelValues(string(event.ProbeImpossible))
	return n
}

func level(k event.NoticeKind) zapcore.Level {
	switch k { //nolint:exhaustive // everything else is an ordinary event.
	case event.MemberIDIssued, event.MemberIDExpired, event.RangesGranted, event.RangesDraining, event.RangesReturned:
		return zapcore.DebugLevel
	case event.MemberExpired, event.MemberFenced, event.CommitStale, event.TopicOffsetsDropped,
		event.WorkerFenced, event.RangesStolen, event.DrainLate, event.HandOverTimedOut, event.RecordsGone, event.LogTruncated,
		event.ProbeBegun, event.ProbeEnded, event.ProbeImpossible,
		event.ResetPoliciesDiffer, event.StagedDropped, event.LanesWithheld, event.LanesRepeat, event.ResetRepeats, event.LanesUnassigned,
		event.TopologyNotReady, event.TasksWillStall, event.ShutdownRequested, event.LanesFellBack, event.LanesWarning,
		event.KeyParked, event.KeySkipped, event.ParkEnded, event.ParkSpared, event.ParkedRecordsGone, event.GroupPaused, event.GroupResumed,
		event.RetryEnded, event.RecordBlamed, event.RecordDiverted, event.TasksWithheld:
		return zapcore.WarnLevel
	default:
		return zapcore.InfoLevel
	}
}

func (n *noticeLog) write(now time.Time, e *event.Notice) {
	n.metrics.notices.WithLabelValues(string(e.Kind)).Inc()
	lvl := level(e.Kind)
	if !n.log.Core().Enabled(lvl) {
		return
	}
	suppressed := 0
	if l := n.limits[e.Kind]; l != nil {
		if now.Sub(l.since) >= refusalPeriod {
			suppressed = l.suppressed
			*l = limit{since: now}
		}
		if l.written >= maxRefusals {
			l.suppressed++
			return
		}
		l.written++
	}
	ce := n.log.Check(lvl, string(e.Kind))
	if ce == nil {
		return
	}
	fields := noticeFields(e)
	if suppressed > 0 {
		fields = append(fields, zap.Int("suppressed", suppressed))
	}
	ce.Write(fields...)
}
