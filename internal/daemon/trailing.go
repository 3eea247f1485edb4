package daemon

import "go.uber.org/zap"

// minTrailing is the least number of log entries that a cluster keeps behind a snapshot. With fewer, every daemon that lags slightly
// when a snapshot is taken has to load the whole state.
const minTrailing = 100

// trailingLogs is --raft-trailing-logs, 0 for the default. A value too low for a cluster is raised, not refused, so that existing
// set-ups still start.
func (p *process) trailingLogs() uint64 {
	n := p.cfg.Raft.TrailingLogs
	if n == 0 || n >= minTrailing || !p.cfg.clustered() {
		return n
	}
	p.log.Warn("--raft-trailing-logs is too low for a cluster, whose daemons would load the whole state again and again; more entries are kept",
		zap.Uint64("given", n), zap.Uint64("kept", minTrailing))
	return minTrailing
}
