package journal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
)

// A backup, and an undo, consist of a topic with a manifest and of numbered topics with records. All have the token of the run that wrote
// them in their names, such as shop-scale-backup-k3j2h4g5 and shop-scale-backup-k3j2h4g5-0. So no two runs write to one topic, and the
// topics of a run that has died are simply left over.

// Purpose is the part of such a name that says what its topics are for.
type Purpose string

// The purposes.
const (
	ForBackup Purpose = "-scale-backup-"
	ForUndo   Purpose = "-scale-undo-"
)

const tokenLength = 8

var runSuffix = regexp.MustCompile(`^[a-z2-7]{8}(-[0-9]+)?$`)

// Topic returns the name of a run's manifest. token is a result of rand.Text.
func (p Purpose) Topic(app, token string) string {
	return app + string(p) + strings.ToLower(token[:min(len(token), tokenLength)])
}

// Topics returns the topics of all runs for an application, sorted.
func (p Purpose) Topics(app string, details kadm.TopicDetails) []string {
	return slices.DeleteFunc(details.Names(), func(topic string) bool {
		rest, ok := strings.CutPrefix(topic, app+string(p))
		return !ok || !runSuffix.MatchString(rest)
	})
}

// Latest returns the newest manifest that wanted accepts, or nil. details has all topics.
func (p Purpose) Latest(ctx context.Context, client *kgo.Client, app string, details kadm.TopicDetails, wanted func(*Manifest) bool) (latest *Manifest, _ error) {
	for _, name := range p.Topics(app, details) {
		if len(name) != len(app)+len(p)+tokenLength {
			continue
		}
		text, err := logread.LastValue(ctx, client, name)
		if err != nil {
			return nil, err
		}
		if text == nil { // its run has died, or is at work
			continue
		}
		m, err := ParseManifest(text)
		if err != nil {
			return nil, fmt.Errorf("cannot use %s: %w", name, err)
		}
		m.Topic = name
		if wanted(m) && (latest == nil || m.Time > latest.Time) {
			latest = m
		}
	}
	return latest, nil
}

// ManifestVersion is the only version of a [Manifest].
const ManifestVersion = 1

// A Manifest describes an application on its real partitions: the state, and the offsets that belong to it.
type Manifest struct {
	Topic   string   `json:"-"` // that has the manifest
	Version int      `json:"version"`
	Time    int64    `json:"time_ms"` // Unix milliseconds when it was first written
	Parts   []Part   `json:"parts"`
	Offsets []Offset `json:"offsets"`

	// Rewind says that an undo has its state from a backup.
	Rewind bool `json:"rewind,omitempty"`
	// Replaced says that an undo has written the state and the offsets, so that the application may have run since.
	Replaced bool `json:"replaced,omitempty"`
	// Holds has, by changelog, the delete.retention.ms that stays raised after an undo.
	Holds map[string]*TombstoneHold `json:"holds,omitempty"`
}

// Role says what a topic is to its application.
type Role string

// The roles.
const (
	Changelog   Role = "changelog"
	Repartition Role = "repartition"
	OwnInput    Role = "own-input" // an input that the application writes itself
)

// Part is the content of one of the application's topics.
type Part struct {
	Topic      string   `json:"topic"`
	Role       Role     `json:"role"`
	ID         string   `json:"id"` // of the topic when it was read
	Partitions int32    `json:"partitions"`
	Sources    []Source `json:"sources"` // in the order in which their records are to be written
	// Ends are the log ends of the topic when it was read.
	Ends []int64 `json:"ends"`
	// Oldest is the lowest timestamp in the sources, in Unix milliseconds; 0: they are empty.
	Oldest int64 `json:"oldest_ms,omitempty"`

	// An undo creates the topic with these.
	Replicas int16              `json:"replicas,omitempty"`
	Configs  map[string]*string `json:"configs,omitempty"`
}

// Source is a topic with records of a [Part], each in the partition that it is to have. They lie from offset 0 up to Ends.
type Source struct {
	Topic string  `json:"topic"`
	Ends  []int64 `json:"ends"`
}

// Offset is the position of the application in a real partition.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"p"`
	At        int64  `json:"at"`
	Metadata  string `json:"metadata,omitempty"`
	// A backup also has the topic's id and the partition's log end.
	ID  string `json:"id,omitempty"`
	End int64  `json:"end,omitempty"`
}

// ParseManifest decodes a stored manifest. It fails on a later version, and on numbers that do not fit together.
func ParseManifest(text []byte) (*Manifest, error) {
	m := &Manifest{}
	if err := json.Unmarshal(text, m); err != nil {
		return nil, err
	}
	if m.Version != ManifestVersion {
		return nil, fmt.Errorf("it has the version %d, which this release does not know", m.Version)
	}
	for _, p := range m.Parts {
		misfits := func(s Source) bool { return len(s.Ends) != int(p.Partitions) }
		if p.Partitions < 1 || len(p.Sources) == 0 || slices.ContainsFunc(p.Sources, misfits) || !slices.Contains([]Role{Changelog, Repartition, OwnInput}, p.Role) {
			return nil, fmt.Errorf("its entry for %.250q is invalid", p.Topic)
		}
	}
	if slices.ContainsFunc(m.Offsets, func(o Offset) bool { return o.Partition < 0 || o.At < 0 }) {
		return nil, errors.New("it has a negative offset or partition")
	}
	return m, nil
}

// Part returns the part for a topic, or nil. The manifest may be nil.
func (m *Manifest) Part(topic string) *Part {
	for i := 0; m != nil && i < len(m.Parts); i++ {
		if m.Parts[i].Topic == topic {
			return &m.Parts[i]
		}
	}
	return nil
}

// OffsetsOf returns the offsets in a topic, by partition.
func (m *Manifest) OffsetsOf(topic string) map[int32]Offset {
	offsets := map[int32]Offset{}
	for _, o := range m.Offsets {
		if o.Topic == topic {
			offsets[o.Partition] = o
		}
	}
	return offsets
}
