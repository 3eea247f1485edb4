package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
)

// ErrBehind means that Kafka's group has members, which keep the daemon from writing commits that Kafka lacks.
var ErrBehind = errors.New("the group has members on Kafka, which lacks the daemon's offsets: let them catch up, stop them, or delete the daemon's group")

// Return is [Mirror.Sync] for a group whose home may become Kafka. After [ErrInUse] Kafka lacks none of the group's progress: the other
// client may have read only some partitions, or begun at older offsets.
func (m *Mirror) Return(ctx context.Context, group string) error {
	if err := m.Sync(ctx, group); !errors.Is(err, ErrInUse) {
		return err
	}
	own, err := m.linked(ctx, group)
	if err != nil {
		return err
	}
	client := m.Urgent(m.client())
	onKafka := client.read(ctx, group)
	m.Bridge.hideVisitors(coordinator.Standing{Name: group, Link: own.Link}, onKafka, nil, true)
	if onKafka.Err != nil {
		return onKafka.Err
	}
	lacking := unmirrored(own, m.viewsOf(own), onKafka.Offsets)
	lacking.keepPresent(m.topicID)
	switch sender, held := m.guardOf(group); {
	case len(lacking) == 0:
	case held:
		err = client.CommitAs(ctx, group, sender, lacking)
	case onKafka.HasMembers:
		err = ErrBehind
	case onKafka.visited:
		err = ErrVisited
	default:
		err = client.CommitAs(ctx, group, guardmember.Identity{Generation: -1}, lacking)
	}
	if err != nil {
		return err
	}
	return ErrInUse
}

// dropOutdated removes those of Kafka's offsets that the mirror has written, and that the daemon's group has passed since. It also removes
// those that stand for a view, unless the group has used their topic on Kafka. covered is [Bridge.covered].
func dropOutdated(own *coordinator.LinkedGroup, covered Offsets, subscribed []string, onKafka Offsets) {
	stored, linked := ownOffsets(own), partitionsOf(own.Link)
	newer, foreign := unmirrored(own, nil, onKafka), linked.unexplained(onKafka)
	used := slices.Concat(subscribed, foreign.Topics())
	maps.DeleteFunc(onKafka, func(p Partition, _ Offset) bool {
		ofView := covered.has(p) && !stored.has(p) && !slices.Contains(used, p.Topic)
		return !foreign.has(p) && (linked[p].Sent >= 0 && newer.has(p) || ofView)
	})
}

func (o Offsets) has(p Partition) bool {
	_, ok := o[p]
	return ok
}
