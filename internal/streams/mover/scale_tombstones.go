package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// An instance with a disk from before a scaling learns only from tombstones that entries have moved. It resumes the changelog at its
// checkpoint, which compaction leaves valid, so it cannot tell that it has missed some. Only the operator knows when no such disk is left.

const day = 24 * time.Hour

// The values of delete.retention.ms for a scaled changelog.
const (
	DefaultTombstoneRetention = 365 * day // hosted services allow less than two years
	MinTombstoneRetention     = day
)

// tombstoneRetention returns the least milliseconds for a changelog.
func (s *Scaling) tombstoneRetention(t *Topic) int64 {
	if p := s.journal.Store(t.Name); s.pastCutover() && p != nil && p.Tombstones != nil {
		return p.Tombstones.Raised
	}
	if t.isBuffer() { // no disk has it, and each start reads the tombstones of all its past windows
		return MinTombstoneRetention.Milliseconds()
	}
	return cmp.Or(s.request.TombstoneRetention.Milliseconds(), s.earlierTombstoneRetention(), DefaultTombstoneRetention.Milliseconds())
}

// earlierTombstoneRetention returns the milliseconds to which earlier runs have raised the changelogs; 0: there were none, or
// [Application.EndRetention] has ended that.
func (s *Scaling) earlierTombstoneRetention() (millis int64) {
	for _, t := range s.stores() {
		present := t.settings.deleteRetention
		if p := s.journal.Store(t.Name); p.Held(present) != nil && p.Tombstones != nil && !t.isBuffer() {
			millis = min(cmp.Or(millis, present), present)
		}
	}
	return millis
}

// nextHold returns the hold for a copy that begins now. It keeps the original of an earlier hold.
func (s *Scaling) nextHold(t *Topic, now time.Time) *journal.TombstoneHold {
	next := &journal.TombstoneHold{Raised: s.tombstoneRetention(t), Since: now.UnixMilli()}
	if old := s.journal.Store(t.Name).Held(t.settings.deleteRetention); old != nil {
		next.Original, next.Raised = old.Original, min(old.Raised, next.Raised)
	} else if own := t.settings.own[deleteRetentionConfig]; own != nil {
		next.Original = *own
	}
	return next
}

// dropHold gives the copy under a new id the original retention, since that id has no old disks.
func (t *Topic) dropHold() {
	switch hold := t.scaling.Held(t.settings.deleteRetention); {
	case hold == nil:
	case hold.Original == "":
		delete(t.settings.own, deleteRetentionConfig)
	default:
		t.settings.own[deleteRetentionConfig] = &hold.Original
	}
}

// RaisedRetention is a changelog whose delete.retention.ms a scaling has raised.
type RaisedRetention struct {
	Changelog string `json:"changelog"`
	Present   int64  `json:"present_ms"`
	Original  string `json:"original_ms"` // "": the broker's default
}

// Retained is what Kafka keeps for old disks and for a rewind.
type Retained struct {
	Changelogs []RaisedRetention `json:"changelogs"`
	// Topics are those of the backup, and the manifest of an undo.
	Topics []string `json:"topics"`
}

// Retained checks a call of [Application.EndRetention], and returns what that would end.
func (a Application) Retained(ctx context.Context) (Retained, error) {
	return a.endRetention(ctx, onlyValidate)
}

// EndRetention gives the changelogs the delete.retention.ms that they had before they were scaled, and deletes the backup. It returns what
// it has ended, and fails during a scaling or an undo.
func (a Application) EndRetention(ctx context.Context) (Retained, error) {
	return a.endRetention(ctx, execute)
}

func (a Application) endRetention(ctx context.Context, m mode) (r Retained, _ error) {
	s, err := a.look(ctx)
	if err = cmp.Or(err, a.refuseHidden(ctx)); err != nil {
		return r, err
	}
	undone, err := a.lastUndo(ctx, s.details)
	switch {
	case err != nil:
		return r, err
	case s.App == nil && s.journal == nil && undone == nil:
		return r, errors.New("it is not scaled")
	case s.App != nil && s.App.Phase != scale.Open:
		return r, errUnfinished(s.App)
	}
	stores := map[string]*journal.Progress{}
	if undone != nil {
		for name, hold := range undone.Holds {
			stores[name] = &journal.Progress{Tombstones: hold}
		}
	}
	if s.journal != nil {
		maps.Copy(stores, s.journal.Stores)
	}
	maps.DeleteFunc(stores, func(name string, _ *journal.Progress) bool { return !s.details.Has(name) })
	r.Changelogs, err = a.lowerRetention(ctx, stores, m)
	r.Topics = append([]string{}, journal.ForBackup.Topics(a.name, s.details)...)
	if undone != nil {
		r.Topics = append(r.Topics, journal.ForUndo.Topics(a.name, s.details)...)
	}
	if err != nil || m == onlyValidate {
		return r, err
	}
	return r, a.removeTopics(ctx, r.Topics)
}

func (a Application) lowerRetention(ctx context.Context, stores map[string]*journal.Progress, m mode) ([]RaisedRetention, error) {
	raised := []RaisedRetention{}
	var topics []Topic
	for _, name := range slices.Sorted(maps.Keys(stores)) {
		topics = append(topics, Topic{Name: name})
	}
	if topics == nil {
		return raised, nil
	}
	if err := retry(ctx, func() error { return configure(ctx, a.admin, topics) }); err != nil {
		return nil, err
	}
	for i := range topics {
		t := &topics[i]
		hold, own := stores[t.Name].Held(t.settings.deleteRetention), t.settings.own[deleteRetentionConfig]
		if hold == nil || own == nil || *own == hold.Original {
			continue
		}
		change := kadm.AlterConfig{Name: deleteRetentionConfig, Value: &hold.Original}
		if hold.Original == "" {
			change = kadm.AlterConfig{Name: deleteRetentionConfig, Op: kadm.DeleteConfig}
		}
		if err := a.alter(ctx, t.Name, []kadm.AlterConfig{change}, m); err != nil {
			return nil, fmt.Errorf("cannot set %s of %s: %w", deleteRetentionConfig, t.Name, err)
		}
		raised = append(raised, RaisedRetention{t.Name, t.settings.deleteRetention, hold.Original})
	}
	return raised, nil
}

func (s *Scaling) tombstoneWarning() string {
	var retention int64
	for _, t := range s.stores() {
		retention = max(retention, s.tombstoneRetention(t), t.settings.deleteRetention)
	}
	return fmt.Sprintf("The changelogs keep tombstones for %d days (%s), and grow with each deleted key. Once every state directory has caught up after the scaling "+
		"or is wiped, run: coordinatord streams end-retention %s", retention/day.Milliseconds(), deleteRetentionConfig, s.name)
}
