package migrate

import (
	"context"
	"errors"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

var errRanOnKafka = errors.New("the group has newer commits on Kafka, and takes them once its former members have expired")

// besideUnheard settles a join of a group whose members may be gone. If the group has gone on at Kafka, the newcomer waits until they
// have expired or sent a request: only an empty group takes Kafka's offsets.
func (l *look) besideUnheard(ctx context.Context, g coordinator.Standing) error {
	if !hasBaseline(g.Link) {
		return nil
	}
	onKafka := l.read(ctx, []coordinator.Standing{g})[g.Name]
	own, err := l.linked(ctx, g.Name)
	if err == nil && !onKafka.Guarded && partitionsOf(own.Link).overtaken(own, nil, onKafka.Offsets) {
		return errRanOnKafka
	}
	return err
}
