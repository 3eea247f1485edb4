package mover

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// This file makes the backup from which "streams undo --rewind" restores an application. Compaction and purging would soon destroy the
// state of the cutover in the application's own topics, so the backup has a copy of each changelog, kept ones too, and of the unread
// records of each repartition topic. It is written while the application runs, and only its last records fall into the pause.
//
// The invariants are:
//
//   - Only the first scaling makes one. Before a later one the tasks of a real partition stand at different offsets, from which no single
//     task could go on.
//   - A backup counts once it has its manifest. That is written when the group is drained and every log has been copied to its end, so
//     state and offsets belong together even if the cutover then fails.
//   - Each run begins a new backup, and deletes those that it found when it took over. There is no progress to resume.

// offsetHeader is the last header of a repartition record in a backup, and has the record's offset. The application goes on reading while
// the backup is made, so only a rewind can tell which records were unread.
const offsetHeader = "coordinatord.offset"

// A shelf is a topic that holds records of one of the application's topics, for a backup or an undo.
type shelf struct {
	name       string
	partitions int32
	written    []int64
	oldest     int64 // timestamp; 0: it is empty
}

func (s *shelf) source() journal.Source {
	return journal.Source{Topic: s.name, Ends: slices.Clone(s.written)}
}

// newShelf returns the nth shelf of the run that has this manifest.
func newShelf(manifest string, n int, partitions int32) *shelf {
	return &shelf{name: fmt.Sprint(manifest, "-", n), partitions: partitions, written: make([]int64, partitions)}
}

// filling returns the copy of a topic's records to the shelf, each to the partition with its number. keep chooses the records, and may
// change them.
func (s *shelf) filling(from string, like *Topic, extents []logread.Extent, keep func(*kgo.Record) bool) *Topic {
	t := &Topic{Name: from, Copy: s.name, Kind: Keep, Partitions: s.partitions, extents: slices.Clone(extents), written: s.written}
	t.settings.maxBatchBytes = like.settings.maxBatchBytes
	t.obsolete = func(r *kgo.Record) bool {
		if !keep(r) {
			return true
		}
		if r.Value != nil {
			s.oldest = min(cmp.Or(s.oldest, r.Timestamp.UnixMilli()), r.Timestamp.UnixMilli())
		}
		return false
	}
	return t
}

// createShelf creates a shelf for records of t. Kafka must neither delete nor compact them, and must keep their timestamps.
func (a Application) createShelf(ctx context.Context, s *shelf, t *Topic, m mode) error {
	configs := map[string]*string{
		"cleanup.policy": new("delete"), "retention.ms": new("-1"), "message.timestamp.type": new("CreateTime"),
		"max.message.bytes": new(strconv.FormatInt(t.settings.maxBatchBytes+int64(2*len(offsetHeader)), 10)),
	}
	for key, value := range t.settings.own {
		if key == "min.insync.replicas" || key == "compression.type" || strings.HasPrefix(key, "message.timestamp.") && configs[key] == nil {
			configs[key] = value
		}
	}
	configs["retention.bytes"] = new("-1")
	_, err := a.createTopic(ctx, s.name, s.partitions, t.replicas, configs, m)
	return err
}

// createTopic creates a topic that does not exist, and returns its id once each broker knows it.
func (a Application) createTopic(ctx context.Context, name string, partitions int32, replicas int16, configs map[string]*string, m mode) (id [16]byte, err error) {
	create := a.admin.CreateTopics
	if m == onlyValidate {
		create = a.admin.ValidateCreateTopics
	}
	err = retry(ctx, func() error {
		resps, err := create(ctx, partitions, replicas, configs, name)
		id = resps[name].ID
		return errors.Join(err, explained(resps[name].Err, resps[name].ErrMessage))
	})
	if err == nil && m == execute {
		err = a.awaitTopic(ctx, name, id, partitions)
	}
	if err != nil {
		return id, fmt.Errorf("cannot create the topic %s: %w", name, err)
	}
	return id, nil
}

func (a Application) createManifest(ctx context.Context, name string, replicas int16, m mode) error {
	_, err := a.createTopic(ctx, name, 1, replicas, map[string]*string{"cleanup.policy": new("compact")}, m)
	return err
}

// writeManifest needs a copier without transactions.
func (c *copier) writeManifest(ctx context.Context, m *journal.Manifest) error {
	m.Version, m.Time = journal.ManifestVersion, cmp.Or(m.Time, time.Now().UnixMilli())
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	c.writer.Producer.Produce(ctx, &kgo.Record{Topic: m.Topic, Key: []byte("manifest"), Value: text}, c.writer.Acknowledged)
	return c.writer.Flush(ctx)
}

func (a Application) removeTopics(ctx context.Context, topics []string) error {
	if err := retry(ctx, func() error { return remove(ctx, a.admin, topics) }); err != nil {
		return fmt.Errorf("cannot delete a topic: %w", err)
	}
	return nil
}

// A backup is the one that this run makes.
type backup struct {
	manifest string
	copier   *copier
	parts    []backupPart
}

type backupPart struct {
	original *Topic
	shelf    *shelf
	copy     *Topic // the starts of its extents say how far it has come
}

func (s *Scaling) backsUp() bool {
	return s.Begins() && s.move.factor() == 1 && !s.request.NoBackup
}

// createBackup creates the topics of a new backup.
func (s *Scaling) createBackup(ctx context.Context, m mode) (*backup, error) {
	b := &backup{manifest: journal.ForBackup.Topic(s.name, rand.Text())}
	replicas := int16(s.details[s.wanted.Inputs[0].Topic].Partitions.NumReplicas())
	for _, topics := range [][]Topic{s.topics, s.kept} {
		for i := range topics {
			t := &topics[i]
			part := backupPart{original: t, shelf: newShelf(b.manifest, len(b.parts), t.before())}
			part.copy = part.shelf.filling(t.Name, t, make([]logread.Extent, t.before()), func(r *kgo.Record) bool {
				if t.repartition {
					r.Headers = append(slices.Clip(r.Headers), kgo.RecordHeader{Key: offsetHeader, Value: binary.AppendVarint(nil, r.Offset)})
				}
				return true
			})
			part.copy.purged = t.settings.deleted
			if err := s.createShelf(ctx, part.shelf, t, m); err != nil {
				return nil, withoutBackup(err)
			}
			b.parts, replicas = append(b.parts, part), t.replicas
		}
	}
	return b, withoutBackup(s.createManifest(ctx, b.manifest, replicas, m))
}

func withoutBackup(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w. That topic is part of the backup for streams undo --rewind, which --no-backup leaves out", err)
}

// planBackup checks a later call of beginBackup, and measures the kept changelogs, which nothing else reads.
func (s *Scaling) planBackup(ctx context.Context) error {
	s.keptBytes = 0
	if !s.backsUp() {
		return nil
	}
	if _, err := s.createBackup(ctx, onlyValidate); err != nil {
		return err
	}
	for i := range s.kept {
		t := &s.kept[i]
		if t.repartition {
			continue
		}
		logs, err := logread.CommittedExtents(ctx, s.client, t.Name, t.before())
		for p := 0; p < len(logs) && err == nil; p++ {
			err = t.eachPage(ctx, s.client, int32(p), logs[p], func(records []*kgo.Record, next int64) error {
				for _, r := range records {
					s.keptBytes += logread.SizeOf(r)
				}
				s.request.Observer.Progress("Measuring a kept store", next, logs[p].End)
				return nil
			})
		}
		if err != nil {
			return withoutBackup(fmt.Errorf("cannot read %s: %w", t.Name, err))
		}
	}
	return nil
}

// beginBackup deletes the backups of earlier runs at the factor 1, which never reached their cutover, and begins that of this run.
func (s *Scaling) beginBackup(ctx context.Context) (err error) {
	if s.move.factor() != 1 {
		return nil
	}
	// An operator without DELETE can still scale. A rewind takes the latest backup.
	if err := s.removeTopics(ctx, journal.ForBackup.Topics(s.name, s.details)); err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err
	}
	if !s.backsUp() {
		return nil
	}
	b, err := s.createBackup(ctx, execute)
	if err != nil {
		return err
	}
	b.copier, err = newCopier(s.client, "", s.stepBytes)
	if err == nil {
		s.backup = b
	}
	return err
}

func (s *Scaling) closeBackup() {
	if s.backup != nil {
		s.backup.copier.close()
		s.backup = nil
	}
}

// backUp copies the records that the application has committed since the last call.
func (s *Scaling) backUp(ctx context.Context) error {
	if s.backup == nil {
		return nil
	}
	var done, total int64
	for _, part := range s.backup.parts {
		t := part.original
		logs, err := logread.CommittedExtents(ctx, s.client, t.Name, t.before())
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", t.Name, err)
		}
		for p, log := range logs {
			e := &part.copy.extents[p]
			if log.End < e.End {
				return errLostRecords(t)
			}
			e.Start, e.End = max(e.Start, log.Start), log.End
			if t.repartition {
				e.Start = max(e.Start, min(s.move.committed(t.Name, int32(p)), log.End))
			}
			total += e.End - e.Start
		}
	}
	s.backup.copier.progress = func(offsets int64) error {
		done += offsets
		s.request.Observer.Progress("Backing up", done, total)
		return nil
	}
	for _, part := range s.backup.parts {
		if err := s.backup.copier.copy(ctx, part.copy); err != nil {
			return withoutBackup(err)
		}
	}
	return nil
}

// sealBackup writes the manifest. It returns [scale.ErrWaiting] while the application may still write to one of its topics.
func (s *Scaling) sealBackup(ctx context.Context) error {
	if s.backup == nil {
		return nil
	}
	m := &journal.Manifest{Topic: s.backup.manifest}
	for _, part := range s.backup.parts {
		t := part.original
		logs, err := logread.StableExtents(ctx, s.client, t.Name, t.before())
		switch {
		case errors.Is(err, logread.ErrOpenTransaction):
			return fmt.Errorf("%w: a transaction in %s is open", scale.ErrWaiting, t.Name)
		case err != nil:
			return err
		case logread.Remaining(logs, logread.Ends(part.copy.extents)) > 0:
			return fmt.Errorf("%w: %s is still written to", scale.ErrWaiting, t.Name)
		}
		m.Parts = append(m.Parts, journal.Part{
			Topic: t.Name, Role: t.role(), ID: view.IDText(t.id), Partitions: t.before(), Sources: []journal.Source{part.shelf.source()},
			Ends: logread.Ends(logs), Oldest: part.shelf.oldest,
		})
	}
	for _, in := range s.wanted.Inputs {
		logs, err := logread.CommittedExtents(ctx, s.client, in.Topic, in.Partitions)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", in.Topic, err)
		}
		for p := range in.Partitions {
			// A task without a valid offset begins at the log start: auto.offset.reset=latest would skip all that has arrived since.
			m.Offsets = append(m.Offsets, journal.Offset{
				Topic: in.Topic, Partition: p, At: max(s.move.committed(in.Topic, p), logs[p].Start), Metadata: s.move.Committed[in.Topic][p].Metadata,
				ID: view.IDText(in.ID), End: logs[p].End,
			})
		}
	}
	return s.backup.copier.writeManifest(ctx, m)
}

func (t *Topic) role() journal.Role {
	if t.repartition {
		return journal.Repartition
	}
	return journal.Changelog
}

// BackupReport describes the backup that a scaling makes.
type BackupReport struct {
	Topics string `json:"topics"` // a pattern of their names
	// Bytes are those of the changelogs and of the unread repartition records, uncompressed and for one replica.
	Bytes  int64  `json:"bytes"`
	Delete string `json:"delete_command"`
}

// reportBackup returns nil if the scaling makes no backup.
func (s *Scaling) reportBackup() *BackupReport {
	if s.move.factor() != 1 || s.request.NoBackup || s.classifier == nil {
		return nil
	}
	r := &BackupReport{Topics: s.name + string(journal.ForBackup) + "*", Bytes: s.keptBytes, Delete: "coordinatord streams end-retention " + s.name}
	for i := range s.topics {
		if found := s.topics[i].evidence; found != nil {
			r.Bytes += found.Bytes
		}
	}
	return r
}

func (a Application) latestBackup(ctx context.Context, details kadm.TopicDetails) (*journal.Manifest, error) {
	return journal.ForBackup.Latest(ctx, a.client, a.name, details, func(*journal.Manifest) bool { return true })
}
