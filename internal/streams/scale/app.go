package scale

import (
	"slices"
	"strings"
)

// App is the replicated record of an application. It outlives the group, as the changelogs do. A stored record is never changed, only
// replaced, so any goroutine may read it.
type App struct {
	Name string `json:"name"` // application.id, and the name of the group
	// Sequence rises with each change. It is at least the time of the change in Unix milliseconds, so that it does not recur after a
	// removal or a restore.
	Sequence uint64 `json:"sequence"`
	Phase    Phase  `json:"phase"`
	Since    int64  `json:"since"` // Unix milliseconds when the phase began
	// Factor is the number of tasks for each real partition: 1 before the first switch. Above 1, the group's offsets of the inputs are
	// stored under their names and real ids, by virtual partition, without marks.
	Factor int32 `json:"factor"`
	// Target is the factor to which the changelogs may have been grown: a multiple of Factor. In the phase Open, a higher one is left
	// from an abandoned attempt.
	Target     int32       `json:"target"`
	Inputs     []Input     `json:"inputs"`               // ascending by name; empty only in the phase None
	Changelogs []Changelog `json:"changelogs,omitempty"` // ascending by name; none is also an input
	// ClientIDs are prefixes of the client.id that the application sets. Its default client ids are always in the scope.
	ClientIDs []string `json:"client_ids,omitempty"`
	// SparesDefaults says that no prefix covers the default client ids of an application with a longer name. The leader sets it, unless
	// the application's own client ids have that form.
	SparesDefaults bool `json:"spares_defaults,omitempty"`
	// AcceptsLate says that an operator has accepted windows behind a repartition topic, also for later releases. It is never cleared.
	AcceptsLate bool `json:"accepts_late,omitempty"`
	// Refused is a changelog with windows that was not created for a classic group's leader. The daemons' leader sets it, and clears it
	// once the group has tasks again.
	Refused string `json:"refused,omitempty"`
	// Parted says that a scaling has kept a sub-topology, so that repartition topics no longer follow their writers. The leader sets it.
	Parted bool `json:"parted,omitempty"`
	// Releases has the traits of the releases that may run.
	Releases Releases `json:"releases,omitzero"`
	// Note is the command's own text, for a later run. The daemon does not read it.
	Note string `json:"note,omitempty"`
}

// Changelog is the changelog of a store. It grows in Kafka.
type Changelog struct {
	Topic      string   `json:"topic"`
	ID         [16]byte `json:"id"`
	Partitions int32    `json:"partitions"` // at factor 1, or at Base
	// Base and Kept are those of an [Input].
	Base int32 `json:"base,omitempty"`
	Kept int32 `json:"kept,omitempty"`
	// Grown is the size to which an abandoned attempt may have grown a changelog that is now kept; otherwise 0.
	Grown int32 `json:"grown,omitempty"`
	// Ends are the log end offsets at the cutover, of all partitions at the old factor. They are set in the phases Cut and Copied, unless it is kept.
	Ends []int64 `json:"ends,omitempty"`
}

// Scaled reports whether the application, which may be nil, has more tasks than partitions.
func (a *App) Scaled() bool { return a != nil && a.Factor > 1 }

// Paused reports whether the application, which may be nil, must have no active task.
func (a *App) Paused() bool { return a != nil && a.Phase >= Draining }

// Input returns an input of the application, which may be nil; nil if the topic is none.
func (a *App) Input(topic string) *Input {
	if a == nil {
		return nil
	}
	return find(a.Inputs, topic, inputTopic)
}

// Changelog returns a changelog of the application, which may be nil; nil if the topic is none.
func (a *App) Changelog(topic string) *Changelog {
	if a == nil {
		return nil
	}
	return find(a.Changelogs, topic, changelogTopic)
}

// InternalTopics lists the repartition topics and the changelogs.
func (a *App) InternalTopics() (names []string) {
	for _, in := range a.Inputs {
		if in.Repartition {
			names = append(names, in.Topic)
		}
	}
	for _, c := range a.Changelogs {
		names = append(names, c.Topic)
	}
	return names
}

func inputTopic(in Input) string        { return in.Topic }
func changelogTopic(c Changelog) string { return c.Topic }

func find[T any](sorted []T, name string, nameOf func(T) string) *T {
	i, ok := slices.BinarySearchFunc(sorted, name, func(t T, name string) int { return strings.Compare(nameOf(t), name) })
	if !ok {
		return nil
	}
	return &sorted[i]
}

// Clone returns a copy that shares no memory with the record, strings included.
func (a *App) Clone() *App {
	c := *a
	c.Name = strings.Clone(a.Name)
	c.Refused = strings.Clone(a.Refused)
	c.Note = strings.Clone(a.Note)
	c.Releases.Checked, c.Releases.Unchecked = a.Releases.Checked.clone(), a.Releases.Unchecked.clone()
	c.Releases.RefusedBy = strings.Clone(a.Releases.RefusedBy)
	c.Inputs = slices.Clone(a.Inputs)
	for i, in := range a.Inputs {
		c.Inputs[i].Topic = strings.Clone(in.Topic)
		c.Inputs[i].Levels = slices.Clone(in.Levels)
	}
	c.Changelogs = slices.Clone(a.Changelogs)
	for i, log := range a.Changelogs {
		c.Changelogs[i].Topic = strings.Clone(log.Topic)
		c.Changelogs[i].Ends = slices.Clone(log.Ends)
	}
	c.ClientIDs = slices.Clone(a.ClientIDs)
	for i, prefix := range a.ClientIDs {
		c.ClientIDs[i] = strings.Clone(prefix)
	}
	return &c
}

// Apps is an immutable list of records, by name.
type Apps []*App

// Named returns the record of an application, or nil.
func (as Apps) Named(name string) *App {
	if a := find(as, name, func(a *App) string { return a.Name }); a != nil {
		return *a
	}
	return nil
}

// With returns a new list, in which a replaces the record of its name. The phase None removes that record.
func (as Apps) With(a *App) Apps {
	next := slices.DeleteFunc(slices.Clone(as), func(old *App) bool { return old.Name == a.Name })
	if a.Phase != None {
		next = append(next, a)
		slices.SortFunc(next, func(a, b *App) int { return strings.Compare(a.Name, b.Name) })
	}
	return next
}
