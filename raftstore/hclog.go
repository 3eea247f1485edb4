package raftstore

import (
	"fmt"
	"io"
	"log"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// hcLog lets the Raft library log through zap.
type hcLog struct {
	zap         *zap.Logger
	name        string
	singleVoter bool // the elections of a single voter are logged at debug level
	implied     []any
	repeats     *repeats
}

func newHCLog(z *zap.Logger, singleVoter bool) hclog.Logger {
	return &hcLog{
		zap: z.Named("raft"), name: "raft", singleVoter: singleVoter, repeats: &repeats{last: map[string]time.Time{}},
	}
}

// repeatedLines are logged by Raft several times a second while a node is unreachable or there is no majority. The number says how many
// of the leading arguments identify one case.
var repeatedLines = map[string]int{
	"failed to appendEntries to":                             2,
	"failed to heartbeat to":                                 2,
	"failed to start pipeline replication to":                2,
	"failed to pipeline appendEntries":                       2,
	"failed to make requestVote RPC":                         2,
	"failed to install snapshot":                             2,
	"failed to contact":                                      2,
	"heartbeat timeout reached, starting election":           0,
	"Election timeout reached, restarting election":          0,
	"entering candidate state":                               0,
	"entering follower state":                                0,
	"rejecting vote request since we have a leader":          2,
	"rejecting pre-vote request since we have a leader":      2,
	"pre-vote campaign failed, waiting for election timeout": 0,
}

// closedLines are Raft's messages for a closed connection, which is logged elsewhere when it matters.
var closedLines = map[string]bool{"failed to decode incoming command": true, "failed to flush response": true}

// oldLogLine is Raft's warning at a commit index that a follower has applied already. A healthy cluster has those.
const oldLogLine = "skipping application of old log"

const (
	repeatPause = 10 * time.Second // how long repetitions of a line are logged at debug level
	maxRepeats  = 128
)

// repeats remembers when repeated lines were written.
type repeats struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// again reports whether a line was logged within repeatPause.
func (r *repeats) again(msg string, args []any) bool {
	n, ok := repeatedLines[msg]
	if !ok {
		return false
	}
	key := msg + fmt.Sprint(args[:min(n, len(args))]...)
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if t, ok := r.last[key]; ok && now.Sub(t) < repeatPause {
		return true
	}
	if len(r.last) >= maxRepeats {
		clear(r.last)
	}
	r.last[key] = now
	return false
}

// electionLines are Raft's warnings at an election. A single voter elects itself at every start, and again if the machine was too busy to
// finish within the timeout.
var electionLines = map[string]bool{
	"heartbeat timeout reached, starting election":  true,
	"Election timeout reached, restarting election": true,
}

// level returns the level at which a line of Raft is logged.
func (h *hcLog) level(l hclog.Level, msg string) zapcore.Level {
	z := zapLevel(l)
	if closedLines[msg] || msg == oldLogLine {
		return zapcore.DebugLevel
	}
	if h.singleVoter && (z == zapcore.InfoLevel || z == zapcore.WarnLevel && electionLines[msg]) {
		return zapcore.DebugLevel
	}
	return z
}

func zapLevel(l hclog.Level) zapcore.Level {
	switch l {
	case hclog.Error:
		return zapcore.ErrorLevel
	case hclog.Warn:
		return zapcore.WarnLevel
	case hclog.NoLevel, hclog.Info:
		return zapcore.InfoLevel
	case hclog.Trace, hclog.Debug, hclog.Off:
		return zapcore.DebugLevel
	}
	return zapcore.DebugLevel
}

func (h *hcLog) Log(level hclog.Level, msg string, args ...any) {
	if level == hclog.Off {
		return
	}
	z := h.level(level, msg)
	if z > zapcore.DebugLevel && h.repeats.again(msg, args) {
		z = zapcore.DebugLevel
	}
	if e := h.zap.Check(z, msg); e != nil {
		e.Write(zapFields(args)...)
	}
}

// zapFields turns pairs of key and value into fields.
func zapFields(args []any) []zap.Field {
	fields := make([]zap.Field, 0, len(args)/2+1)
	for i := 0; i < len(args); i += 2 {
		if i+1 == len(args) {
			fields = append(fields, zap.Any("extra", args[i]))
			break
		}
		key := fmt.Sprint(args[i])
		switch v := args[i+1].(type) {
		case hclog.Format:
			if f, ok := v[0].(string); ok {
				fields = append(fields, zap.String(key, fmt.Sprintf(f, v[1:]...)))
			}
		case error:
			fields = append(fields, zap.NamedError(key, v))
		case fmt.Stringer:
			fields = append(fields, zap.Stringer(key, v))
		default:
			fields = append(fields, zap.Any(key, v))
		}
	}
	return fields
}

func (h *hcLog) Trace(msg string, args ...any) { h.Log(hclog.Trace, msg, args...) }
func (h *hcLog) Debug(msg string, args ...any) { h.Log(hclog.Debug, msg, args...) }
func (h *hcLog) Info(msg string, args ...any)  { h.Log(hclog.Info, msg, args...) }
func (h *hcLog) Warn(msg string, args ...any)  { h.Log(hclog.Warn, msg, args...) }
func (h *hcLog) Error(msg string, args ...any) { h.Log(hclog.Error, msg, args...) }

func (h *hcLog) IsTrace() bool { return false }
func (h *hcLog) IsDebug() bool { return h.zap.Core().Enabled(zapcore.DebugLevel) }
func (h *hcLog) IsInfo() bool  { return h.zap.Core().Enabled(zapcore.InfoLevel) }
func (h *hcLog) IsWarn() bool  { return h.zap.Core().Enabled(zapcore.WarnLevel) }
func (h *hcLog) IsError() bool { return h.zap.Core().Enabled(zapcore.ErrorLevel) }

func (h *hcLog) ImpliedArgs() []any { return h.implied }
func (h *hcLog) Name() string       { return h.name }

func (h *hcLog) With(args ...any) hclog.Logger {
	implied := append(append([]any(nil), h.implied...), args...)
	return &hcLog{zap: h.zap.With(zapFields(args)...), name: h.name, singleVoter: h.singleVoter, implied: implied, repeats: h.repeats}
}

func (h *hcLog) Named(name string) hclog.Logger {
	return &hcLog{zap: h.zap.Named(name), name: h.name + "." + name, singleVoter: h.singleVoter, implied: h.implied, repeats: h.repeats}
}

func (h *hcLog) ResetNamed(name string) hclog.Logger { return h.Named(name) }

// SetLevel does nothing: the level is zap's.
func (h *hcLog) SetLevel(hclog.Level) {}

func (h *hcLog) GetLevel() hclog.Level {
	if h.IsDebug() {
		return hclog.Debug
	}
	return hclog.Info
}

func (h *hcLog) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return zap.NewStdLog(h.zap)
}

func (h *hcLog) StandardWriter(*hclog.StandardLoggerOptions) io.Writer {
	return zap.NewStdLog(h.zap).Writer()
}
