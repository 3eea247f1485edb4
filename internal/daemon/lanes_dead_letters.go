package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// deadLetterAge is how old the id and the partition count of a dead-letter topic may be.
const deadLetterAge = 5 * time.Second

// findDeadLetters returns [event.Survey.DeadLetters].
func (p *process) findDeadLetters(ctx context.Context, s *event.Survey) (found []event.TopicSeen) {
	list := p.directory.TopicList(false)
	if list == nil {
		if list = p.directory.TopicList(true); list == nil {
			return nil
		}
	}
	names := slices.DeleteFunc(append(lane.SpringDeadLetters(s.Topic, list.Names), s.DeadLetterNames...), func(name string) bool {
		_, exists := slices.BinarySearch(list.Names, name)
		return !exists || p.directory.Views().Named(name) != nil
	})
	slices.Sort(names)
	stale := func(name string) bool {
		_, _, cached := p.directory.LookupName(name)
		return !cached || !p.directory.FreshName(name, deadLetterAge)
	}
	if slices.ContainsFunc(names, stale) {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		_ = p.directory.RefreshTopics(ctx, names, nil) // after an error the cached topics stay
	}
	for _, name := range slices.Compact(names) {
		if id, partitions, ok := p.directory.LookupName(name); ok && partitions > 0 {
			found = append(found, event.TopicSeen{Name: name, ID: id, Partitions: partitions})
		}
	}
	return found
}
