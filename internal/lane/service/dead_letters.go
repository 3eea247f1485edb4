package service

import (
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// deadLetterAge is how old the id and the partition count of a dead-letter topic may be.
const deadLetterAge = 5 * time.Second

// findDeadLetters returns [event.Survey.DeadLetters], and whether Kafka has told.
func (svc *Service) findDeadLetters(ctx context.Context, s *event.Survey) (found []event.TopicSeen, known bool) {
	list := svc.cfg.Directory.TopicList(false)
	if list == nil {
		if list = svc.cfg.Directory.TopicList(true); list == nil {
			return nil, false
		}
	}
	names := slices.DeleteFunc(append(lane.SpringDeadLetters(s.Topic, list.Names), s.DeadLetterNames...), func(name string) bool {
		_, exists := slices.BinarySearch(list.Names, name)
		return !exists || svc.cfg.Directory.Views().Named(name) != nil
	})
	slices.Sort(names)
	stale := func(name string) bool {
		_, _, cached := svc.cfg.Directory.LookupName(name)
		return !cached || !svc.cfg.Directory.FreshName(name, deadLetterAge)
	}
	if slices.ContainsFunc(names, stale) {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		_ = svc.cfg.Directory.RefreshTopics(ctx, names, nil) // after an error the cached topics stay
	}
	for _, name := range slices.Compact(names) {
		if id, partitions, ok := svc.cfg.Directory.LookupName(name); ok && partitions > 0 {
			found = append(found, event.TopicSeen{Name: name, ID: id, Partitions: partitions})
		} else if !svc.cfg.Directory.FreshName(name, deadLetterAge) {
			return nil, false
		}
	}
	return found, true
}
