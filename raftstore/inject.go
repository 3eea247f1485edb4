//go:build faults

package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// injectedLog injects disk faults, for tests of whole daemons. The file `fault` in the data directory selects one: "slow 100ms"
// delays each append, and "fail" fails it.
type injectedLog struct {
	closableLog
	file string
}

func inject(dir string, l closableLog) closableLog {
	return &injectedLog{l, filepath.Join(dir, "fault")}
}

func (l *injectedLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l *injectedLog) StoreLogs(logs []*raft.Log) error {
	text, err := os.ReadFile(l.file)
	if errors.Is(err, os.ErrNotExist) {
		return l.closableLog.StoreLogs(logs)
	}
	fault, argument, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if fault == "fail" {
		return errors.New("sync: input/output error")
	}
	delay, err := time.ParseDuration(argument)
	if fault != "slow" || err != nil {
		return fmt.Errorf("%s has the unknown fault %q", l.file, text)
	}
	time.Sleep(delay)
	return l.closableLog.StoreLogs(logs)
}
