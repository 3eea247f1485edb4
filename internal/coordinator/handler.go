package coordinator

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/raftstore"
)

// The log calls the methods of this file. Each goes through the inbox, so the calls take effect in their order.
var _ raftstore.Handler = (*Loop)(nil)

// Apply takes a committed batch. It only enqueues.
func (l *Loop) Apply(b Batch) { l.push(input{batch: &b}) }

// Failed reports that commands of this node were not committed or, with unknown, that their outcome is unknown. In that case they may
// still arrive through Apply, after their clients have got a retriable error.
func (l *Loop) Failed(refs []uint64, err error, unknown bool) {
	code := l.code(err)
	l.do(func(now time.Time) { l.core.Failed(now, refs, code, unknown) })
}

// Lead reports that this node is the leader, and that all earlier committed entries have been passed to Apply.
func (l *Loop) Lead(term uint64) {
	l.do(func(now time.Time) {
		l.core.Lead(now, term)
		l.leading.Store(true)
		l.txns.due = true
		l.core.assigned.signalChange()
		s := l.core.m.Stats()
		l.cfg.Logger.Info("leading", zap.Uint64("term", term), zap.Uint64("index", l.core.index),
			zap.Int("groups", s.Groups), zap.Int("members", s.Members), zap.Int("offsets", s.Offsets))
	})
}

// Resign reports that this node is no longer the leader. leader is the new leader's id, 0 if it is not known.
func (l *Loop) Resign(leader uint64) {
	l.do(func(now time.Time) {
		if !l.core.leading {
			return
		}
		l.leading.Store(false)
		l.descriptions.clear()
		l.txns.Resign()
		l.core.Resign(now)
		l.cfg.Logger.Info("no longer leading", zap.Uint64("leader", leader), zap.Uint64("index", l.core.index))
	})
}

// Collect returns the values of the materialised copy that changed since the last Collect or Load, and the index of the last
// batch that they include. After Close it returns nothing and index 0.
func (l *Loop) Collect() (index uint64, changes []raftstore.Change) {
	err := l.call(func(time.Time) {
		index = l.core.index
		l.core.m.TakeDirty(func(key image.Key, rec image.Record) {
			k := image.AppendKey(make([]byte, 0, 1+len(key.Name)), key)
			if rec == nil {
				changes = append(changes, raftstore.Change{Key: k})
				return
			}
			l.core.scratch = image.AppendRecord(l.core.scratch[:0], rec)
			changes = append(changes, raftstore.Change{Key: k, Value: append([]byte(nil), l.core.scratch...)})
		})
	})
	if err != nil {
		return 0, nil
	}
	return index, changes
}

// Load replaces the whole state by the values that next yields. On an error the old state stays.
func (l *Loop) Load(index uint64, next func() (key, value []byte, ok bool, err error)) error {
	m := group.New(l.cfg.Group)
	var dec image.Decoder
	for {
		k, v, ok, err := next()
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if err := load(m, &dec, k, v); err != nil {
			return err
		}
	}
	m.TakeDirty(func(image.Key, image.Record) {})
	return l.call(func(now time.Time) {
		if l.core.leading {
			l.txns.Resign()
			l.core.Resign(now)
		}
		if l.configure != nil {
			m.Configure(l.configure)
		}
		l.core.m, l.core.index = m, index
		l.core.topics.Load(m)
		l.core.lanes.publish(lane.NewTables(m.Image().LaneTables()))
		l.core.apps.publish(m.Image().Apps())
		l.core.assigned.load(m)
		l.core.homes.load(m.Image())
		l.core.known.load(m.Image())
	})
}

// load applies one value of the materialised copy.
func load(m *group.Machine, dec *image.Decoder, k, v []byte) error {
	key, err := image.DecodeKey(k)
	if err != nil {
		return err
	}
	rec, err := dec.Decode(v)
	if err != nil {
		return fmt.Errorf("value of %q: %w", key.Name, err)
	}
	stored, ok := rec.(image.Stored)
	if !ok {
		return fmt.Errorf("coordinator: the key %q holds a record of type %T", key.Name, rec)
	}
	if own := stored.StoredKey(); own != key {
		return fmt.Errorf("coordinator: the key %q of kind %d holds the %T of %q", key.Name, key.Kind, rec, own.Name)
	}
	if out := m.Apply(rec); out.Code != image.None || out.Stale {
		return fmt.Errorf("coordinator: cannot restore the value of %q (code %d, stale %t)", key.Name, out.Code, out.Stale)
	}
	return nil
}
