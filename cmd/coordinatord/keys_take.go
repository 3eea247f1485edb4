package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

const (
	// takeRound is how often keys park tells why it waits, if the reason has changed.
	takeRound = 3 * time.Second
	// fewParksLeft is a quarter of the parks for which a topic has lane numbers.
	fewParksLeft = 200
)

// takeGroup has the daemon take a group from Kafka, and reads its parked keys. It returns absent if the daemons are too old for that.
func (a *app) takeGroup(ctx context.Context, c *keyClient, absent error) error {
	told := "the daemon has not responded"
	for {
		round, cancel := context.WithTimeout(ctx, takeRound)
		err := c.change(round, laneconfig.KeyChange{Op: laneconfig.Take}, false)
		cancel()
		switch reason, responded := errors.AsType[configError](err); {
		case err == nil:
			if err := c.refresh(ctx); !errors.Is(err, kerr.GroupIDNotFound) {
				return err
			}
			return nil // it has no offsets yet
		case !responded:
		case errors.Is(err, kerr.InvalidConfig):
			return absent
		case !errors.Is(err, kerr.RebalanceInProgress) && !errors.Is(err, kerr.RequestTimedOut):
			return fmt.Errorf("cannot park the key: %w", reason)
		case reason.Error() != told:
			told = reason.Error()
			fmt.Fprintf(a.stderr, "Waiting, since %s.\n", told)
		}
		if !await.Sleep(ctx, keysPoll) {
			return fmt.Errorf("nothing was parked within --timeout %s, since %s; you can also stop all members, and park the key then", c.flags.timeout, told)
		}
	}
}

func (a *app) warnOfFewParks(c *keyClient) {
	for _, topic := range slices.Sorted(maps.Keys(c.state.ParksLeft)) {
		if left := c.state.ParksLeft[topic]; left < fewParksLeft {
			a.warnf("topic %s has lane numbers for at most %d further parked keys; those of ended parks are not used again", printable(topic), left)
		}
	}
}
