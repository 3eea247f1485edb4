package worker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

func init() {
	engine.FromConfig = func(config any, deadLetter func(context.Context, *kgo.Record, engine.Info, error) error) (*engine.Engine, error) {
		cfg := config.(Config)
		// The kit has no brokers.
		cfg.Brokers, cfg.Group = []string{"workertest"}, "workertest"
		if cfg.Topics == nil {
			cfg.Topics = []string{"workertest"}
		}
		c, err := New(cfg)
		if err != nil {
			return nil, err
		}
		var write func(context.Context, *kgo.Record, Info, error) error
		if deadLetter != nil {
			write = func(ctx context.Context, r *kgo.Record, i Info, err error) error {
				if cfg.ExactlyOnce {
					if err := (&deadLetters{topic: cfg.DeadLetterTopic, exact: true}).write(ctx, r, i, err); err != nil {
						return err
					}
				}
				return deadLetter(ctx, r, engine.Info(i), err)
			}
		}
		return engine.New(c.cfg.engine(false, c.limit, write)), nil
	}
}
