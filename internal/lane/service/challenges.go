package service

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// A daemon of a cluster serves fetches after a crash before it has applied its log again. A member that waits at the chosen offset of a
// challenge would get old records from it. So the daemon saves such holds before it confirms them, and applies them while it is in doubt.

const (
	challengesFile    = "challenges.json"
	challengesVersion = 1
)

type savedChallenges struct {
	Version int              `json:"version"`
	Holds   []savedChallenge `json:"holds"`
}

type savedChallenge struct {
	Topic     string   `json:"topic"`
	ID        [16]byte `json:"id"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	ClientID  []byte   `json:"client_id"` // it need not be UTF-8
}

// saveChallenges reports whether this daemon has applied a topic's table up to a sequence, and would still know its challenges after a crash.
func (svc *Service) saveChallenges(id [16]byte, sequence uint64) bool {
	if d := svc.doubter.Load(); d != nil {
		d.saving.Lock()
		defer d.saving.Unlock()
	}
	tables, _ := svc.node.Loop().LaneTables()
	if t := tables.ByID(id); t == nil || t.Sequence < sequence {
		return false
	}
	return !svc.node.Clustered() || svc.cfg.saveChallenges(tables) // a single node serves only after it has applied its log
}

func (cfg *Config) saveChallenges(tables *lane.Tables) bool {
	saved := savedChallenges{Version: challengesVersion}
	for t, h := range tables.Challenges {
		for _, c := range h.Clients {
			saved.Holds = append(saved.Holds, savedChallenge{t.Topic, t.ID, h.Partition, h.Offset, []byte(c.ID)})
		}
	}
	data, err := json.Marshal(saved)
	if err != nil {
		return false
	}
	cfg.SaveFile(challengesFile, data)
	if len(saved.Holds) == 0 {
		return true
	}
	written, err := os.ReadFile(filepath.Join(cfg.DataDir, challengesFile))
	return err == nil && bytes.Equal(written, data)
}

// loadChallenges returns tables that have nothing but the saved holds; nil if there are none.
func (cfg *Config) loadChallenges() *lane.Tables {
	var saved savedChallenges
	path := filepath.Join(cfg.DataDir, challengesFile)
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err != nil || saved.Version != challengesVersion {
		if !errors.Is(err, fs.ErrNotExist) {
			cfg.Logger.Warn("cannot load the saved challenges", zap.String("file", path), zap.Int("version", saved.Version), zap.Error(err))
		}
		return nil
	}
	var tables []*lane.Table
	for _, h := range saved.Holds { // those of one topic are adjacent
		if len(tables) == 0 || tables[len(tables)-1].ID != h.ID {
			tables = append(tables, &lane.Table{Topic: h.Topic, ID: h.ID})
		}
		t := tables[len(tables)-1]
		t.Holds = append(t.Holds, lane.Challenge("", h.Partition, h.Offset, string(h.ClientID)))
	}
	return lane.NewTables(tables)
}
