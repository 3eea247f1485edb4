package raftstore

import (
	"fmt"
	"path/filepath"

	"go.uber.org/zap"
)

// Log stores that Config.LogStore names.
const (
	LogStoreSegments = "segments"
	LogStoreBBolt    = "bbolt"
	LogStoreWAL      = "wal" // deprecated, but still supported; see ConvertLog
)

// logLayouts has, for each log store, its file or directory in the shard's, and the format of the data directory. An older store
// keeps its format, so that older releases can go on reading it.
var logLayouts = map[string]struct {
	name   string
	format int
}{
	LogStoreSegments: {"segments", 2},
	LogStoreBBolt:    {"log.db", 1},
	LogStoreWAL:      {"wal", 1},
}

// CheckLogStore returns an error, which lists the log stores, unless name is one of them.
func CheckLogStore(name string) error {
	if _, ok := logLayouts[name]; !ok {
		return fmt.Errorf("%q is not a log store; it is %s, %s or %s", name, LogStoreSegments, LogStoreBBolt, LogStoreWAL)
	}
	return nil
}

func logPath(shard, store string) string { return filepath.Join(shard, logLayouts[store].name) }

// openLog opens or creates the log in a shard's directory.
func openLog(shard, store string, log *zap.Logger) (closableLog, error) {
	switch path := logPath(shard, store); store {
	case LogStoreBBolt:
		return openBoltLog(path)
	case LogStoreWAL:
		return openWALLog(path, newHCLog(log, false))
	default:
		return openSegmentLog(path, false, log)
	}
}
