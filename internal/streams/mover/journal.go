package mover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// A journal is the progress of an application's latest scaling. It is the last record of a topic, and is written in the transaction of
// the records that it accounts for. So it agrees with the changelogs after any crash, and after a restore of the daemons.
type journal struct {
	Version int                  `json:"version"`
	Stage   stage                `json:"stage"`
	Inputs  map[string]growth    `json:"inputs"`
	Stores  map[string]*progress `json:"stores"` // by changelog
}

// A journal has the lowest version that can express it. v0.4.0 reads only the first, and would delete the entries of a pinned store.
const firstJournalVersion, journalVersion = 1, 2

func (j *journal) encode() ([]byte, error) {
	j.Version = firstJournalVersion
	for _, p := range j.Stores {
		if p.Pinning != 0 || p.SettledPinning != 0 || p.Kind != "" && !slices.Contains(ordinaryKinds, p.Kind) {
			j.Version = journalVersion
		}
	}
	return json.Marshal(j)
}

// maxJournalPartitions bounds the partitions of all changelogs, so that a journal fits Kafka's default of max.message.bytes.
const maxJournalPartitions = 20_000

func journalTopic(app string) string { return app + "-scale-journal" }

func transactionalID(app string) string { return app + "-scale" }

type stage string

const (
	copying  stage = "copying"  // the old partitions are untouched
	deleting stage = "deleting" // nothing may be copied again: compaction may have removed the originals
	moved    stage = "moved"
	shown    stage = "shown" // the application may have run on the new partitions
)

// growth has the numbers of tasks.
type growth struct {
	Before int32 `json:"before"`
	After  int32 `json:"after"`
}

// progress is the journal of one changelog.
type progress struct {
	growth
	ID        string `json:"id"`
	Kind      Kind   `json:"kind"`         // "": the store is empty
	Retention int64  `json:"retention_ms"` // before the scaling
	// Read has, for each old partition, the offset below which the stage's work is done.
	Read []int64 `json:"read"`
	// The copy lies from Begins to Written in each new partition. Both are 0 for the old ones.
	Begins  []int64 `json:"begins"`
	Written []int64 `json:"written"`
	// Spoilt says that the copy is to be deleted and made again.
	Spoilt bool `json:"spoilt,omitempty"`
	// Settled has the log ends after the last finished scaling that divided entries, or is empty. Below them a partition has entries
	// that have moved away, and their tombstones.
	Settled []int64 `json:"settled,omitempty"`
	// Pinning is that of this scaling, and SettledPinning that of the one which has set Settled.
	Pinning        pinning `json:"real_partitions,omitempty"`
	SettledPinning pinning `json:"settled_real_partitions,omitempty"`
	// Tombstones is nil in a journal of v0.4.0.
	Tombstones *tombstoneHold `json:"tombstones,omitempty"`
}

func parseJournal(text []byte) (*journal, error) {
	j := &journal{}
	if err := json.Unmarshal(text, j); err != nil {
		return nil, err
	}
	if j.Version < firstJournalVersion || j.Version > journalVersion || !slices.Contains([]stage{copying, deleting, moved, shown}, j.Stage) {
		return nil, fmt.Errorf("it has the version %d and the stage %.20q, which this release does not know", j.Version, j.Stage)
	}
	for name, p := range j.Stores {
		if p == nil || p.Before < 1 || p.After <= p.Before || p.After%p.Before != 0 || p.Kind != "" && !slices.Contains(keyedKinds[:], p.Kind) ||
			!p.Pinning.divides(p.Before) || !p.SettledPinning.divides(int32(len(p.Settled))) ||
			len(p.Read) != int(p.Before) || len(p.Begins) != int(p.After) || len(p.Written) != int(p.After) {
			return nil, fmt.Errorf("its entry for %.250q is invalid", name)
		}
	}
	return j, nil
}

// readJournal returns the committed journal, without the changelogs that were deleted since; nil if none is left. details has all topics.
func readJournal(ctx context.Context, client *kgo.Client, app string, details kadm.TopicDetails) (*journal, error) {
	name := journalTopic(app)
	if !details.Has(name) {
		return nil, nil
	}
	text, err := lastValue(ctx, client, name)
	if err != nil || text == nil {
		return nil, err
	}
	j, err := parseJournal(text)
	if err != nil {
		return nil, fmt.Errorf("cannot use the journal %s: %w", name, err)
	}
	for name, p := range j.Stores {
		if p.ID != view.IDText(details[name].ID) {
			delete(j.Stores, name)
		}
	}
	if len(j.Stores) == 0 {
		return nil, nil
	}
	return j, nil
}

func lastValue(ctx context.Context, client *kgo.Client, topic string) (value []byte, err error) {
	logs, err := committedExtents(ctx, client, topic, 1)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", topic, err)
	}
	const step = 16
	for end := logs[0].end; end > logs[0].start && value == nil && err == nil; end -= step {
		err = eachRecord(ctx, client, topic, 0, extent{max(logs[0].start, end-step), end}, scan.ReadCommitted, func(r *kgo.Record) error {
			value = r.Value
			return nil
		})
	}
	return value, err
}

// store returns the progress of a changelog, or nil. The journal may be nil.
func (j *journal) store(name string) *progress {
	if j == nil {
		return nil
	}
	return j.Stores[name]
}

// describe limits a changelog to the partitions that its tasks use, and to the entries that are theirs.
func (j *journal) describe(t *Topic) {
	p := j.store(t.Name)
	if p == nil {
		return
	}
	t.scaling = p
	if j.Stage == copying {
		t.extents = make([]extent, p.Before)
	}
	if len(p.Settled) == 0 {
		return
	}
	kind, settled := p.Kind, p.Settled
	pinned := p.SettledPinning
	t.scaledAs = kind
	t.obsolete = func(r *kgo.Record) bool {
		if int(r.Partition) >= len(settled) || r.Offset >= settled[r.Partition] {
			return false
		}
		key, ok := kind.recordKey(r.Key)
		return !ok || pinned.task(r, key, int32(len(settled))) != r.Partition
	}
}

var errRestored = errors.New("the daemons' record of the application disagrees with its changelogs, as after a restore from an older backup. " +
	"Its offsets do not fit its state: restore a newer backup, or reset the application and run streams forget")

// agrees reports whether the journal, which may be nil, can stand beside a record, which may be nil too. details has all topics.
func (j *journal) agrees(record *scale.App, details kadm.TopicDetails) bool {
	if record == nil {
		record = &scale.App{Factor: 1}
	}
	if j == nil {
		return !record.Phase.AwaitsCommand() || len(record.Changelogs) == 0
	}
	if !j.hasFactorOf(record, details) {
		return false
	}
	switch j.Stage {
	case copying:
		return record.Phase != scale.Copied
	case deleting:
		return record.Phase.AwaitsCommand()
	case shown:
		return !record.Phase.AwaitsCommand()
	case moved:
	}
	return record.Phase != scale.Cut
}

// hasFactorOf compares numbers of tasks, which an export keeps. One input decides, since the application may have given up the others.
func (j *journal) hasFactorOf(record *scale.App, details kadm.TopicDetails) bool {
	compared := false
	for name, tasks := range j.Inputs {
		in := record.Input(name)
		if in == nil {
			in = &scale.Input{Partitions: int32(len(details[name].Partitions))}
		}
		want := tasks.After
		if j.Stage == copying || record.Phase.AwaitsCommand() {
			want = tasks.Before
		}
		if in.Tasks(record.Factor) == want && (!record.Phase.AwaitsCommand() || in.Tasks(record.Target) == tasks.After) {
			return true
		}
		compared = compared || in.Partitions > 0
	}
	return !compared
}

// afterScaling prepares the move to a new id of an application that may have been scaled in place.
func (m *Move) afterScaling(ctx context.Context, client *kgo.Client, details kadm.TopicDetails, topics []Topic) error {
	if m.Record.Paused() {
		return errUnfinished(m.Record)
	}
	j, err := readJournal(ctx, client, m.From, details)
	if err != nil {
		return err
	}
	if err := refuseRestored(m.From, m.Record, j, details); err != nil {
		return err
	}
	for i := range topics {
		j.describe(&topics[i])
	}
	for _, in := range m.Inputs {
		if scaled := m.Record.View(in.From.Name); scaled != nil && scaled.TopicID != details[scaled.Topic].ID {
			return fmt.Errorf("its input %s was recreated", scaled.Topic)
		}
	}
	for _, name := range m.staying(topics) {
		if m.Record.Scaled() && m.Record.Input(name) != nil {
			return fmt.Errorf("it is scaled in place, so all its inputs must move: add --to %s", name)
		}
	}
	return nil
}
