package protocol

import "github.com/coordinatord/coordinatord/internal/group/image"

// Topic is the metadata of a Kafka topic.
type Topic struct {
	Name       string
	ID         image.TopicID // zero: a broker older than topic ids (KIP-516), or a name that was learned without its id
	Partitions int32         // its partitions are 0 up to, but not including, this number
}

// Lookup reads cached topic metadata; it never blocks.
type Lookup interface {
	ByName(name string) (Topic, bool)
	ByID(id image.TopicID) (Topic, bool)
}

// DeletedLookup is a [Lookup] that also knows of deletions. With a plain Lookup no topic is treated as deleted.
type DeletedLookup interface {
	Lookup
	// Deleted reports whether Kafka has deleted the topic with this id. Groups may still keep offsets for it.
	Deleted(id image.TopicID) bool
}

// noTopicID is the id of no topic.
var noTopicID image.TopicID

func byID(metadata Lookup, id image.TopicID) (Topic, bool) {
	if id == noTopicID {
		return Topic{}, false // topics of brokers without ids all have it
	}
	return metadata.ByID(id)
}

func isDeleted(metadata Lookup, id image.TopicID) bool {
	d, ok := metadata.(DeletedLookup)
	return ok && d.Deleted(id)
}
