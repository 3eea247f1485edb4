package raftstore

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// zapSink writes the lines of the Raft library through zap, whose level applies.
type zapSink struct {
	zap         *zap.Logger
	singleVoter bool // the elections of a single voter are logged at debug level
	repeats     repeats
}

func newHCLog(z *zap.Logger, singleVoter bool) hclog.Logger {
	// A sink gets every line, whatever the logger's own level.
	log := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Off, Output: io.Discard})
	log.RegisterSink(&zapSink{zap: z, singleVoter: singleVoter, repeats: repeats{last: map[string]time.Time{}}})
	return log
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
func (s *zapSink) level(l hclog.Level, msg string) zapcore.Level {
	z := zapLevel(l)
	if closedLines[msg] || msg == oldLogLine {
		return zapcore.DebugLevel
	}
	if s.singleVoter && (z == zapcore.InfoLevel || z == zapcore.WarnLevel && electionLines[msg]) {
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

// Accept implements [hclog.SinkAdapter].
func (s *zapSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	if level == hclog.Off {
		return
	}
	z := s.level(level, msg)
	if z > zapcore.DebugLevel && s.repeats.again(msg, args) {
		z = zapcore.DebugLevel
	}
	if e := s.zap.Named(name).Check(z, msg); e != nil {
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
