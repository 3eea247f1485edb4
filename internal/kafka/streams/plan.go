package streams

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// How the topics of an application are called after the store or the operation that they are for.
const (
	changelog   = "-changelog"
	repartition = "-repartition"
)

// Move says what becomes of an application.
type Move struct {
	From, To string // ids of the application, which are those of its group, too
	// Inputs says what takes the place of a topic or view that it has read.
	Inputs map[string]string
	// Sizes maps old partition counts of the application's inputs to new ones. Internal topics with such a count change too; the
	// others have their own tasks and keep their count.
	Sizes     map[int32]int32
	Committed kadm.OffsetResponses // what it has committed under its old id
}

// Topic is a topic of the application, and its copy.
type Topic struct {
	Name, Copy string
	Partitions int32 // of the copy
	Records    int64 // copied

	leftOver bool // an unfinished earlier copy exists
	windowed bool
	before   int32
	replicas int16
	configs  map[string]*string
	from     map[int32]int64 // where the copy begins; from the start where nothing is said
}

// Plan returns what [Copy] would copy, and changes nothing. It fails where Copy could not begin.
func Plan(ctx context.Context, client *kgo.Client, m Move) ([]Topic, error) {
	admin := kadm.NewClient(client)
	unfinished, err := idle(ctx, admin, m)
	if err != nil {
		return nil, err
	}
	details, err := admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("the topics cannot be listed: %w", plain(err))
	}
	others, err := applications(ctx, admin, m.From+"-")
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(m.To, m.From+"-") {
		others = append(others, m.To)
	}
	var topics []Topic
	resized := false
	for _, d := range details.Sorted() {
		if !unfinished && strings.HasPrefix(m.To, m.From+"-") && internal(d.Topic, m.To) {
			return nil, exists(d.Topic) // whose it is cannot be told from its name
		}
		if !internal(d.Topic, m.From) || slices.ContainsFunc(others, func(id string) bool { return internal(d.Topic, id) }) {
			continue
		}
		if reason := foreign(d.Topic); reason != "" {
			return nil, fmt.Errorf("the topic %s cannot be copied: %s", d.Topic, reason)
		}
		name, err := m.rename(d.Topic, int32(len(d.Partitions)))
		if err != nil {
			return nil, err
		}
		t := Topic{
			Name: d.Topic, Copy: name, before: int32(len(d.Partitions)), Partitions: int32(len(d.Partitions)),
			replicas: int16(d.Partitions.NumReplicas()), configs: map[string]*string{}, from: map[int32]int64{},
		}
		if t.leftOver = details.Has(t.Copy); t.leftOver && !unfinished {
			return nil, exists(t.Copy)
		}
		if after, ok := m.Sizes[t.before]; ok {
			t.Partitions, resized = after, true
		}
		if strings.HasSuffix(d.Topic, repartition) {
			for p, o := range m.Committed[d.Topic] {
				t.from[p] = o.At
			}
		}
		topics = append(topics, t)
	}
	switch {
	case len(topics) == 0:
		return nil, fmt.Errorf("it has no changelogs (%s-…%s): an application without state keeps its id, and moves as other groups do", m.From, changelog)
	case !resized:
		return nil, fmt.Errorf("none of its changelogs has as many partitions as its input (%s has %d)", topics[0].Name, topics[0].before)
	}
	return topics, configure(ctx, admin, topics)
}

// idle makes sure that neither id is in use. It reports whether the new id holds an unfinished copy.
func idle(ctx context.Context, admin *kadm.Client, m Move) (unfinished bool, err error) {
	described, err := admin.DescribeGroups(ctx, m.From, m.To)
	if err != nil {
		return false, fmt.Errorf("the groups cannot be asked: %w", plain(err))
	}
	for _, g := range described.Sorted() {
		if len(g.Members) > 0 {
			return false, fmt.Errorf("the application %s runs: stop all its instances, and wait until their sessions have ended", g.Group)
		}
	}
	offsets, err := admin.FetchOffsets(ctx, m.To)
	if err == nil {
		err = offsets.Error()
	}
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("the offsets of %s cannot be read: %w", m.To, plain(err))
	}
	for _, o := range offsets.Sorted() {
		if o.Metadata != mark {
			return false, fmt.Errorf("the group %s has offsets already: take another id", m.To)
		}
		unfinished = true
	}
	return unfinished, nil
}

// internal tells whether an application of this id can have made the topic for itself.
func internal(topic, id string) bool {
	rest, ok := strings.CutPrefix(topic, id+"-")
	return ok && (strings.HasSuffix(rest, changelog) || strings.HasSuffix(rest, repartition))
}

// table follows the input's name in the name of the store that Kafka Streams makes for builder.table(INPUT).
const table = "-STATE-STORE-"

// rename returns how the application will call one of its topics.
func (m *Move) rename(topic string, partitions int32) (string, error) {
	store := strings.TrimPrefix(topic, m.From+"-")
	for from := range m.Committed {
		number, ok := strings.CutPrefix(store, from+table)
		if !ok {
			continue
		}
		if to := m.Inputs[from]; to != "" {
			return m.To + "-" + to + table + number, nil
		}
		if m.Sizes[partitions] != 0 { // it is joined with an input that moves
			return "", fmt.Errorf("the application has a table of %s, which needs a view, too: name that with another --to", from)
		}
	}
	return m.To + "-" + store, nil
}

func exists(topic string) error {
	return fmt.Errorf("the topic %s exists already: take another id, or delete the topics of the application that had this one", topic)
}

// applications returns the Kafka Streams applications whose ids begin so: their topics look like those of the shorter id. Another
// group says nothing about topics, and may well have the name of a store.
func applications(ctx context.Context, admin *kadm.Client, prefix string) (ids []string, err error) {
	groups, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("the groups cannot be listed: %w", plain(err))
	}
	alike := slices.DeleteFunc(groups.Groups(), func(g string) bool { return !strings.HasPrefix(g, prefix) })
	if len(alike) == 0 {
		return nil, nil
	}
	for id, answer := range admin.FetchManyOffsets(ctx, alike...) {
		if answer.Err != nil && !errors.Is(answer.Err, kerr.GroupIDNotFound) {
			return nil, fmt.Errorf("the offsets of %s cannot be read: %w", id, plain(answer.Err))
		}
		if slices.ContainsFunc(answer.Fetched.Sorted(), func(o kadm.OffsetResponse) bool { return streamTime(o.Metadata) }) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// unknownTime is version 1 and the time -1.
const unknownTime = "Af//////////"

// streamTime tells whether Kafka Streams has committed an offset: it notes a version and the time that the partition has come to.
func streamTime(metadata string) bool {
	b, err := base64.StdEncoding.DecodeString(metadata)
	return err == nil && len(b) >= 1+8 && (b[0] == 1 || b[0] == 2)
}

// configure gives the copies the settings of their originals.
func configure(ctx context.Context, admin *kadm.Client, topics []Topic) error {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	all, err := admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return fmt.Errorf("the settings of topics cannot be read: %w", plain(err))
	}
	for i := range topics {
		t := &topics[i]
		found, err := all.On(t.Name, nil)
		if err == nil {
			err = found.Err
		}
		if err != nil {
			return fmt.Errorf("the settings of the topic %s cannot be read: %w", t.Name, err)
		}
		for _, c := range found.Configs {
			if c.Source.String() == "DYNAMIC_TOPIC_CONFIG" {
				t.configs[c.Key] = c.Value
			}
			// Only the changelogs of windows are both compacted and deleted in time.
			if c.Key == "cleanup.policy" && c.Value != nil && strings.HasSuffix(t.Name, changelog) {
				t.windowed = strings.Contains(*c.Value, "delete")
			}
		}
	}
	return nil
}

// plain takes what went wrong out of an error of kadm, which speaks of shards.
func plain(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}
