package scale

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Input is a source topic or a repartition topic. It keeps its partitions, and is shown with one for each task.
type Input struct {
	Topic       string   `json:"topic"`
	ID          [16]byte `json:"id"`
	Partitions  int32    `json:"partitions"` // in Kafka
	Repartition bool     `json:"repartition,omitempty"`
	// Base is the part of the application's factor that does not divide the topic, or 0: the scalings before the application created it
	// with a partition for each task, and those that have kept it.
	Base int32 `json:"base,omitempty"`
	// Kept, unless 0, is the topic's factor whatever that of the application is.
	Kept int32 `json:"kept,omitempty"`
	// Ordered says that records without a key go to the first task of their real partition. Otherwise they are spread by their offsets.
	// It cannot change while the topic is divided: the tasks stand at different offsets, and such records would fall between them.
	Ordered bool `json:"ordered,omitempty"`
	// Growths counts how often the application has followed a growth of the topic.
	Growths int32 `json:"growths,omitempty"`
	// Retired says that the last members did not read the topic. It keeps its factor and offsets for a rollback of their release.
	Retired bool `json:"retired,omitempty"`
	// Levels are the real partitions whose tasks have not followed a growth yet, ascending.
	Levels []Level `json:"levels,omitempty"`
}

// Equal reports whether all fields are the same but Retired, which no client notices.
func (in Input) Equal(other Input) bool {
	return in.Topic == other.Topic && in.ID == other.ID && in.Partitions == other.Partitions && in.Repartition == other.Repartition &&
		in.Base == other.Base && in.Kept == other.Kept && in.Ordered == other.Ordered && in.Growths == other.Growths && slices.Equal(in.Levels, other.Levels)
}

// Factor returns the tasks for each real partition, at a factor of the application.
func (in Input) Factor(factor int32) int32 { return ownFactor(factor, in.Base, in.Kept) }

// Tasks returns the number of virtual partitions, at a factor of the application.
func (in Input) Tasks(factor int32) int32 { return in.Partitions * in.Factor(factor) }

// Levelling reports whether the input has [Input.Levels].
func (in Input) Levelling() bool { return len(in.Levels) > 0 }

// Fits reports whether the tasks may read the input while its topic has this id and size.
func (in Input) Fits(id [16]byte, partitions int32) bool {
	return id == in.ID && partitions <= in.Partitions
}

// ReplacedWhole reports whether a topic of this id and size has replaced a repartition topic, and needs no factor. After a reset Kafka
// Streams creates it with a partition for each task.
func (in Input) ReplacedWhole(id [16]byte, partitions int32) bool {
	return in.Repartition && id != in.ID && partitions != in.Partitions
}

// SizeToCreate returns the real partitions with which the application, which may be nil, creates an internal topic for so many tasks.
// After a reset a topic of a foreign-key join is divided as before, since a partitioner of TableJoined finds the partitions of its
// table, but not the tasks.
func (a *App) SizeToCreate(topic string, tasks int32) int32 {
	if in := a.Divided(topic); in != nil && in.Repartition && in.Tasks(a.Factor) == tasks && fkjoin.IsRepartitionTopic(topic) {
		return in.Partitions
	}
	return tasks
}

// Virtual returns the virtual partitions of real ones at a factor of the application, each once. A partition that the input does not have
// has none.
func (in Input) Virtual(partitions []int32, factor int32) (virtual []int32) {
	for _, partition := range slices.Compact(slices.Sorted(slices.Values(partitions))) {
		for bucket := int32(0); bucket < in.Factor(factor) && partition >= 0 && partition < in.Partitions; bucket++ {
			virtual = append(virtual, partition+bucket*in.Partitions)
		}
	}
	return virtual
}

// WithoutRetired returns a copy of the record with only the inputs that the application still reads.
func (a *App) WithoutRetired() *App {
	read := a.Clone()
	read.Inputs = slices.DeleteFunc(read.Inputs, func(in Input) bool { return in.Retired })
	return read
}

// HasOrdered reports whether an input of the application has [Input.Ordered]. A source that a release adds then gets it too.
func (a *App) HasOrdered() bool {
	return slices.ContainsFunc(a.Inputs, func(in Input) bool { return in.Ordered })
}

// Orders returns the [Input.Ordered] with which a topic enters the next scaling of the application, which may be nil.
func (a *App) Orders(topic string, id [16]byte, wanted bool) bool {
	if in := a.Divided(topic); in != nil && in.ID == id {
		return in.Ordered
	}
	return wanted
}

// Divided returns an input whose partitions the tasks of the application, which may be nil, share; nil if the topic is none.
func (a *App) Divided(topic string) *Input {
	if in := a.Input(topic); in != nil && in.Factor(a.Factor) > 1 {
		return in
	}
	return nil
}

// ReadsWhole reports whether a topic is a repartition topic or a kept source of the application, with a real partition for each task.
func (a *App) ReadsWhole(topic string) bool {
	return a != nil && (IsRepartitionTopic(a.Name, topic) || a.Scaled() && a.Input(topic) != nil) && a.Divided(topic) == nil
}

// BaseOf returns the [Input.Base] with which a topic enters the next scaling of the application, which may be nil.
func (a *App) BaseOf(topic string, id [16]byte) int32 {
	switch in := a.Input(topic); {
	case in != nil && in.ID == id:
		return in.Keeping(false, a.Factor).Base
	case a.Scaled() && a.ReadsWhole(topic), a.Scaled() && IsRepartitionTopic(a.Name, topic):
		return a.Factor
	}
	return 0
}

// View returns the view that the application, which may be nil, reads in place of a topic; nil if it reads the topic. The view has the
// topic's name and id.
func (a *App) View(topic string) *view.View {
	in := a.Divided(topic)
	if in == nil {
		return nil
	}
	return &view.View{
		Name: in.Topic, ID: in.ID, Topic: in.Topic, TopicID: in.ID, Partitions: in.Partitions, Factor: in.Factor(a.Factor),
		FormerCounts: in.formerCounts(), KeylessFirst: in.Ordered,
	}
}
