package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// countsFile caches the partition counts of large topics without lanes. With it, a daemon that starts without a quorum serves them whole.
const (
	countsFile    = "partitions.json"
	countsVersion = 1
)

type topicCount struct {
	Topic      string   `json:"topic"`
	ID         [16]byte `json:"id"`
	Partitions int32    `json:"partitions"`
}

type savedCounts struct {
	Version int          `json:"version"`
	Topics  []topicCount `json:"topics"`
}

func (r ownReplica) countsInKafka(ctx context.Context) (counts []topicCount, ok bool) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.cfg.Directory.Client())
	if err != nil {
		return nil, false
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.Topic != nil && lane.MayBeDoubted(int32(len(t.Partitions))) {
			counts = append(counts, topicCount{*t.Topic, t.TopicID, int32(len(t.Partitions))})
		}
	}
	r.node.Loop().ReadImage(func(st *image.State) { // after a restart the image may lack such a table
		counts = slices.DeleteFunc(counts, func(c topicCount) bool { return st.LaneTable(c.Topic) != nil })
	})
	slices.SortFunc(counts, func(a, b topicCount) int { return cmp.Compare(a.Topic, b.Topic) })
	return counts, true
}

func (r ownReplica) saveCounts(counts []topicCount) {
	data, err := json.Marshal(savedCounts{countsVersion, counts})
	if err == nil {
		r.cfg.SaveFile(countsFile, data)
	}
}

func (r ownReplica) loadCounts() []topicCount {
	var saved savedCounts
	path := filepath.Join(r.cfg.DataDir, countsFile)
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err == nil && saved.Version == countsVersion {
		return saved.Topics
	}
	if !errors.Is(err, fs.ErrNotExist) {
		r.cfg.Logger.Warn("cannot load the cached partition counts", zap.String("file", path), zap.Int("version", saved.Version), zap.Error(err))
	}
	return nil
}
