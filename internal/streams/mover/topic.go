package mover

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Kind is part of declarations and reports.
type Kind = layout.Kind

// The kinds, which package layout explains.
const (
	KeyValue         = layout.KeyValue
	Window           = layout.Window
	Session          = layout.Session
	Keep             = layout.Keep
	Program          = layout.Program
	SuppressedWindow = layout.SuppressedWindow
	OuterJoin        = layout.OuterJoin
	Subscriptions    = layout.Subscriptions
)

// Topic is an internal topic of the application, and its copy.
type Topic struct {
	Name, Copy string // the same for a scaling in place
	Refusal    error  // why it cannot be divided
	Kind       Kind
	Partitions int32 // the partition count of the copy
	Records    int64 // copied
	Tombstones int64 // written
	// Retention is retention.ms of the original, and CopyRetention that of the copy, which is longer if the records are old. -1: no
	// record is deleted for its age.
	Retention, CopyRetention int64

	stem        string // the store or operation
	repartition bool
	ambiguous   bool                  // its name also fits another application
	subtopology *topology.Subtopology // whose tasks have the store or read the topic; nil: not known
	meeting     []string              // the topics whose keys must agree with those of a store; nil: not known
	size        int32                 // of the copy if its records are divided by key; 0: the move does not concern the topic
	pinning     layout.Pinning        // by which they are divided
	leftOver    bool                  // an unfinished earlier copy exists
	replicas    int16
	settings    settings
	extents     []logread.Extent      // to be copied, by partition
	evidence    *evidence.Examination // of the extents
	sources     evidence.Samples      // of the topics that the tasks of a store may read
	written     []int64               // the offset after the last record that was read back, by partition of the copy

	// These are for a [copier].
	placing       func(*kgo.Record) (int32, bool) // replaces the placement by Kind; may be nil
	purged        bool                            // records that Kafka deletes before they are read are not needed
	buffered      bool                            // it is known to be a buffer of suppress()
	transactional bool                            // the copy is written in transactions

	join      *join // of which it is a part; may be nil
	responses int32 // the partitions that its subscriptions name under a new id; 0: no value changes

	id       [16]byte
	factor   int32                  // tasks for each partition: above 1 for a repartition topic of a scaled application
	ordered  bool                   // see [scale.Input.Ordered]
	scaling  *journal.Progress      // of its latest scaling in place; may be nil
	scaledAs Kind                   // by which a scaling in place has divided it; "": none has
	provenAs Kind                   // by records that the application may purge; "": it is not
	fixed    bool                   // a repartition topic whose size forbids a scaling in place
	obsolete func(*kgo.Record) bool // the records that are no part of the state; may be nil
	own      *ownKeys               // nil without a program
}

func (t *Topic) before() int32 { return int32(len(t.extents)) }

func (t *Topic) tasks() int32 { return t.before() * t.factor }

func (t *Topic) inPlace() bool { return t.Name == t.Copy }

// view returns the topic as its tasks read it.
func (t *Topic) view() *view.View {
	return &view.View{Name: t.Name, Topic: t.Name, Partitions: t.before(), Factor: t.factor, KeylessFirst: t.ordered}
}
