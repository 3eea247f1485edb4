package mover

import (
	"context"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// refuseOldVersion refuses a Kafka Streams that is not tested. Some of its faults need a second task, so an application of one partition
// has never met them. The streams protocol is younger than any such version.
func (s *Scaling) refuseOldVersion(ctx context.Context) error {
	if s.move.topology != nil || s.request.AcceptOld {
		return nil
	}
	var seen []scale.Sighting
	err := retry(ctx, func() (err error) {
		seen, err = s.daemon.Versions(ctx, s.name)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot ask the daemons for its version: %w", err)
	}
	present := scale.Present(seen, s.members)
	s.unversioned = len(present) == 0
	if i := slices.IndexFunc(present, scale.Sighting.Old); i >= 0 {
		return missingFlag("--accept-old-version", "%s has Kafka Streams %s, and scalings are tested from %s on. Older versions have faults that show only with "+
			"several tasks: a left join of streams can report joined records as unjoined too (KAFKA-14862). Upgrade it, or add --accept-old-version",
			present[i].ClientID, present[i].Version, scale.OldestVersion)
	}
	return nil
}

func (s *Scaling) versionWarnings() []string {
	if !s.unversioned {
		return nil
	}
	return []string{"No daemon has seen this application run since its own start, so nothing shows that it has Kafka Streams " + scale.OldestVersion +
		" or later. Older versions can give wrong results with several tasks."}
}
