package fencing

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// A daemon that stops gives its runs to the leader, which its clients are about to ask. It also leaves them in a file, for the case that it
// is the only daemon, or that the leader changes before its members have fetched again. The file has a byte with its format, the runs, and
// a CRC-32 (IEEE) of both, big-endian.

const (
	runsFile   = "lane-runs"
	runsFormat = 1
)

// Stop passes the runs on. The gateway must have stopped.
func (svc *Service) Stop(ctx context.Context) {
	svc.mu.Lock()
	all, _ := svc.ledger.List(true, 0, math.MaxInt)
	svc.mu.Unlock()
	if len(all) == 0 {
		return
	}
	data := mark.AppendRuns([]byte{runsFormat}, all)
	svc.cfg.SaveFile(runsFile, binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data)))

	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var line admin.Line
	defer line.Close()
	for after := uint64(0); svc.node.Clustered() && svc.cfg.Leader() != 0; {
		svc.mu.Lock()
		runs, next := svc.ledger.List(true, after, listBytes)
		svc.mu.Unlock()
		switch _, err := svc.report(ctx, &line, runs); {
		case err == nil && next == 0, errors.Is(err, admin.ErrRefused): // a leader of v0.5.0 keeps no marks
			return
		case err == nil:
			after = next
		case !await.Sleep(ctx, reportPause):
			return
		}
	}
}

// load takes the runs of the last stop. It removes their file, which would be out of date after a crash.
func (svc *Service) load() {
	path := filepath.Join(svc.cfg.DataDir, runsFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var runs []mark.Run
	if err == nil {
		runs, err = readRunsFile(data)
	}
	if err = errors.Join(err, os.Remove(path)); err != nil {
		svc.cfg.Logger.Warn("cannot take over the offsets of lanes that were served before the restart; uncommitted records may repeat",
			zap.String("file", path), zap.Error(err))
	}
	for _, r := range runs {
		svc.ledger.Add(r, time.Now())
	}
}

func readRunsFile(data []byte) ([]mark.Run, error) {
	end := len(data) - crc32.Size
	switch {
	case end < 1 || crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]):
		return nil, errors.New("the checksum does not match")
	case data[0] != runsFormat:
		return nil, errors.New("the format is that of a later release")
	}
	return mark.ReadRuns(data[1:end])
}
